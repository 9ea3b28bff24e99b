// For test.js: a signed-in user without a page, who tries rows by each protocol that a node speaks.
import { createHash, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { connect } from 'node:http2'
import { buffer } from 'node:stream/consumers'
import { RaftCluster } from 'raftcluster'
import WebSocket from 'ws'
import { CLIENT_ID } from '../local/provider.js'

/** Goes through the provider's pages as a browser would. Returns a function that gives a current JWT. */
export async function signIn ({ issuer, origin, cluster }, name) {
  const client = { client_id: CLIENT_ID, redirect_uri: `${origin}/` }
  const verifier = randomUUID() + randomUUID()
  const challenge = createHash('sha256').update(verifier).digest('base64url')
  const query = { ...client, response_type: 'code', scope: 'openid rows', code_challenge_method: 'S256' }
  const cookies = []
  let url = new URL(`/auth?${new URLSearchParams({ ...query, code_challenge: challenge })}`, issuer)
  while (url.origin === issuer) {
    const form = url.pathname.startsWith('/interaction/') && { method: 'POST', body: `name=${name}` }
    const { headers } = await fetch(url, { ...form, redirect: 'manual', headers: { cookie: cookies.join('; ') } })
    cookies.unshift(...headers.getSetCookie().map(cookie => cookie.split(';')[0]))
    url = new URL(headers.get('location'), issuer)
  }

  let grant = { grant_type: 'authorization_code', code: url.searchParams.get('code'), code_verifier: verifier }
  async function token () {
    const body = new URLSearchParams({ ...client, ...grant })
    const tokens = await (await fetch(`${issuer}/token`, { method: 'POST', body })).json()
    grant = { grant_type: 'refresh_token', refresh_token: tokens.refresh_token }
    return tokens.access_token
  }
  const renewing = new RaftCluster({ nodes: cluster.urls, token })
  return () => renewing.token()
}

/** One request over an HTTP/2 session. */
export async function send (session, method, path, headers, body) {
  const stream = session.request({ ':method': method, ':path': path, ...headers }, { endStream: !body })
  if (body) stream.end(body)
  let trailers
  stream.on('trailers', received => { trailers = received })
  const [head] = await once(stream, 'response')
  const text = (await buffer(stream)).toString()
  return { status: head[':status'], headers: { ...head, ...trailers }, text }
}

const STATUSES = { 200: 'allowed', 201: 'allowed', 204: 'allowed', 403: 'forbidden' }
const GRPC_STATUSES = { 0: 'allowed', 7: 'forbidden' }
const base64 = text => Buffer.from(text).toString('base64')

/** By name, functions that try the private rows of `owner`. Each returns "allowed", "forbidden" or what else came. */
export function protocolsOf (url, ca, token, owner) {
  const session = connect(url, { ca })
  const [prefix, key] = [`users/${owner}/`, `users/${owner}/probe`]
  const http = (method, path, body, verdict = () => 'allowed') => async () => {
    const headers = { authorization: `Bearer ${await token()}`, accept: 'application/json' }
    const type = body && { 'content-type': 'application/json' }
    const { status, text } = await send(session, method, path, { ...headers, ...type }, JSON.stringify(body))
    return STATUSES[status] === 'allowed' ? verdict(text) : STATUSES[status] ?? `${status} ${text}`
  }
  const unlessItemSays = text => text.includes('"forbidden"') ? 'forbidden' : 'allowed'
  const row = { table: 'notes', key: `${key}-${randomUUID()}`, base: null, value: {} }

  const protocols = {
    put: http('PUT', `/v1/kv/${key}`, 1),
    get: http('GET', `/v1/kv/${key}`),
    list: http('GET', `/v1/tables/notes/rows?prefix=${prefix}`),
    feed: http('GET', `/v1/changes?table=notes&prefix=${prefix}&from=0&wait=1ms`),
    transaction: http('POST', '/v1/txn', { then: [{ op: 'range', table: 'notes', prefix }] }),
    condition: http('POST', '/v1/txn', { if: [{ key, exists: true }], then: [] }),
    batch: http('POST', '/v1/batch', { items: [{ op: 'put', key, value: '2' }] }, unlessItemSays),
    upload: http('POST', '/v1/uploads', { writes: [{ id: '1', rows: [row] }] }, unlessItemSays),
    'etcd\'s gateway': http('POST', '/v3/kv/range', { key: base64(key) }),

    async 'etcd\'s gRPC' () {
      const message = Buffer.concat([Buffer.of(0, 0, 0, 0, key.length + 2, 0x0a, key.length), Buffer.from(key)])
      const metadata = { 'content-type': 'application/grpc', te: 'trailers', token: await token() }
      const { headers } = await send(session, 'POST', '/etcdserverpb.KV/Range', metadata, message)
      return GRPC_STATUSES[headers['grpc-status']] ?? headers['grpc-message']
    },

    async document () {
      const address = `${url.replace('http', 'ws')}/v1/documents/notes/${prefix}notes`
      const socket = new WebSocket(address, ['raftcluster', `bearer.${await token()}`], { ca })
      const closed = once(socket, 'close').then(([code]) => code === 4403 ? 'forbidden' : `closed with ${code}`)
      return Promise.race([closed, once(socket, 'message').then(() => 'allowed')]).finally(() => socket.terminate())
    }
  }
  return { protocols, close: () => session.close() }
}
