// Signs a page in by OpenID Connect's code flow with PKCE. Your app's own library for that does as well.
import { UserManager } from 'oidc-client-ts'

/** Returns the user, the callback for the client, and a sign-out. Without a sign-in it leaves for the provider. */
export async function signIn ({ issuer, clientId }) {
  const auth = new UserManager({
    authority: issuer,
    client_id: clientId,
    redirect_uri: `${location.origin}/`,
    scope: 'openid rows',
    prompt: 'login',
    automaticSilentRenew: false
  })
  if (new URLSearchParams(location.search).has('code')) {
    history.replaceState(null, '', (await auth.signinRedirectCallback()).state)
  }
  const signedIn = await auth.getUser() ?? await auth.signinRedirect({ state: location.href })

  /** The library caches the JWT. The client says when that has expired, or a node has rejected it. */
  async function currentToken ({ rejected }) {
    const user = await auth.getUser()
    if (!user || user.access_token !== rejected) return user?.access_token
    const renewed = await auth.signinSilent()
      .catch(error => error.error === 'invalid_grant' ? auth.removeUser() : Promise.reject(error))
    return renewed?.access_token
  }
  return { user: signedIn.profile.sub, currentToken, signOut: () => auth.removeUser() }
}
