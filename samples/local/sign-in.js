// Signs a page in by OpenID Connect's code flow with PKCE. Your app's own library for that does as well.
import * as oauth from 'oauth4webapi'

/** Returns the user, and the callback that renews the user's JWT. Without a sign-in it leaves for the provider. */
export async function signIn ({ issuer, clientId }) {
  const options = { [oauth.allowInsecureRequests]: new URL(issuer).hostname === '127.0.0.1' }
  const discovered = await oauth.discoveryRequest(new URL(issuer), options)
  const server = await oauth.processDiscoveryResponse(new URL(issuer), discovered)
  const client = { client_id: clientId }
  const redirectUri = `${location.origin}/`

  async function leave () {
    const [verifier, state] = [oauth.generateRandomCodeVerifier(), oauth.generateRandomState()]
    sessionStorage.clear()
    sessionStorage.flow = JSON.stringify({ verifier, state, page: location.href })
    location.assign(`${server.authorization_endpoint}?${new URLSearchParams({
      ...client,
      redirect_uri: redirectUri,
      response_type: 'code',
      scope: 'openid rows',
      prompt: 'login',
      state,
      code_challenge: await oauth.calculatePKCECodeChallenge(verifier),
      code_challenge_method: 'S256'
    })}`)
    return new Promise(() => {})
  }

  if (sessionStorage.flow && new URLSearchParams(location.search).has('code')) {
    const { verifier, state, page } = JSON.parse(sessionStorage.flow)
    const grant = oauth.validateAuthResponse(server, client, new URL(location.href), state)
    history.replaceState(null, '', page)
    const response = await oauth.authorizationCodeGrantRequest(
      server, client, oauth.None(), grant, redirectUri, verifier, options)
    const tokens = await oauth.processAuthorizationCodeResponse(server, client, response)
    sessionStorage.removeItem('flow')
    sessionStorage.user = oauth.getValidatedIdTokenClaims(tokens).sub
    sessionStorage.refreshToken = tokens.refresh_token
  }
  if (!sessionStorage.refreshToken) await leave()

  async function token () {
    const response = await oauth.refreshTokenGrantRequest(
      server, client, oauth.None(), sessionStorage.refreshToken, options)
    const tokens = await oauth.processRefreshTokenResponse(server, client, response)
      .catch(error => error.error === 'invalid_grant' ? leave() : Promise.reject(error))
    sessionStorage.refreshToken = tokens.refresh_token ?? sessionStorage.refreshToken
    return tokens.access_token
  }
  return { user: sessionStorage.user, token }
}
