// An OpenID Connect provider on this machine, in place of your own. It accepts any name, and asks for no password.
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import Provider from 'oidc-provider'

export const AUDIENCE = 'raft'
export const CLIENT_ID = 'sample'
const RESOURCE = 'urn:raftcluster'
const DAY = 86_400

const form = `<!doctype html><html lang="en"><meta charset="utf-8"><title>Sign in</title><link rel="icon" href="data:,">
<body style="font: 16px system-ui; margin: 4rem auto; width: 20rem"><h1>Sign in</h1>
<form method="post"><label>Name <input name="name" required pattern="[a-z]+" placeholder="ada" autofocus></label>
<button>Sign in</button></form><p>Any name in lower case will do. "guest" is in no team.</p>`

/** `lifetime` is that of an access token, in seconds. */
export async function startProvider ({ origin, lifetime }) {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const issuer = `http://127.0.0.1:${server.address().port}`
  const key = generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' })
  const provider = new Provider(issuer, {
    clients: [{
      client_id: CLIENT_ID,
      token_endpoint_auth_method: 'none',
      grant_types: ['authorization_code', 'refresh_token'],
      redirect_uris: [`${origin}/`]
    }],
    jwks: { keys: [key] },
    cookies: { keys: [randomUUID()] },
    ttl: { AccessToken: lifetime, IdToken: DAY, RefreshToken: DAY, Grant: DAY, Session: DAY, Interaction: DAY },
    features: {
      devInteractions: { enabled: false },
      resourceIndicators: {
        defaultResource: () => RESOURCE,
        useGrantedResource: () => true,
        getResourceServerInfo: () => ({ scope: 'rows', audience: AUDIENCE, accessTokenFormat: 'jwt' })
      }
    },
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub }) }),
    extraTokenClaims: (_, { accountId }) => ({ groups: accountId === 'guest' ? [] : ['writers'] }),
    clientBasedCORS: (_, caller) => caller === origin,
    issueRefreshToken: () => true,

    // Each tab of one browser may be another user.
    expiresWithSession: () => false
  })

  async function interact (request, response) {
    if (request.method !== 'POST') return response.writeHead(200, { 'content-type': 'text/html' }).end(form)
    const accountId = new URLSearchParams(await text(request)).get('name')
    const grant = new provider.Grant({ accountId, clientId: CLIENT_ID })
    grant.addOIDCScope('openid')
    grant.addResourceScope(RESOURCE, 'rows')
    const result = { login: { accountId }, consent: { grantId: await grant.save() } }
    await provider.interactionFinished(request, response, result)
  }

  const serve = provider.callback()
  server.on('request', (request, response) => request.url.startsWith('/interaction/')
    ? interact(request, response).catch(error => response.writeHead(400).end(error.message))
    : serve(request, response))
  return { issuer, server }
}
