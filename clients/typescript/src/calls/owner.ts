import { claimsOf } from './jwt.js'
import { type Run, SignedOut, type Tokens } from './tokens.js'

const GONE = 'the user who began this has signed out'

/** Somebody is signed in, but not the owner. */
export class OtherUser extends SignedOut {}

/** The property of a lock that has its owner. A spread keeps it, and JSON leaves it out. */
export const HOLDER = Symbol('holder')

/**
 * The user who began a call, a list, a feed, a worker, a lease, a lock or a replication. Create it when that work
 * begins. All its requests take their tokens from here, so none is sent as another user.
 */
export class Owner {
  readonly #tokens: Tokens
  #user: string | undefined
  #token: string | undefined
  #signOuts: number

  /** Whether `currentToken` has said that nobody is signed in, since it gave the last token. */
  #wasAbsent = false

  /** If the callback was busy at the beginning, the user may change before it is asked again. */
  #earlier: Run | undefined

  /** @param user The user, if an earlier run has recorded it. */
  constructor(tokens: Tokens, user?: string) {
    this.#tokens = tokens
    this.#user = user
    this.#signOuts = tokens.signOuts
    this.#earlier = tokens.run
  }

  /** The owner of a lock that the client with these tokens has acquired. Any other client has its own user. */
  static holding(lock: object | undefined, tokens: Tokens): Owner | undefined {
    const holder = (lock as { [HOLDER]?: Owner } | undefined)?.[HOLDER]
    return holder && holder.#tokens === tokens ? holder : undefined
  }

  /** The issuer and subject, once a JWT has shown them. */
  get user(): string | undefined {
    return this.#user
  }

  /** The token of the last request, with which to take that request back after a sign-out. */
  get lastToken(): string | undefined {
    return this.#token
  }

  /** The user's current token. It throws `SignedOut` while that user is not signed in. */
  async token(rejected?: string, deadline?: number): Promise<string | undefined> {
    const tokens = this.#tokens
    const token = await tokens.get(rejected, deadline).catch((failure: unknown) => {
      this.#wasAbsent ||= failure instanceof SignedOut && this.#token !== undefined
      throw this.#signOuts === tokens.signOuts ? failure : new SignedOut(GONE)
    })

    // A token that is no JWT names no user. It may be replaced, as in a rotation, but not across a sign-out.
    const hasSignedOut = this.#wasAbsent || this.#signOuts !== tokens.signOuts
    if (hasSignedOut && this.#user === undefined && token !== this.#token) throw new OtherUser(GONE)
    const { user } = claimsOf(token)
    if (this.#earlier) {
      const earlier = await tokens.userDuring(this.#earlier, user)
      this.#user ??= earlier
      this.#earlier = undefined
    }
    if (user !== this.#user && (this.#user ?? this.#token) !== undefined) throw new OtherUser(GONE)
    this.#user = user
    this.#token = token
    if (hasSignedOut) [this.#signOuts, this.#wasAbsent] = [tokens.signOuts, false]
    return token
  }

  /** Why the app may not be shown a response now; nothing if it may. */
  async findObstacle(deadline?: number): Promise<{ cause: unknown } | undefined> {
    if (this.#tokens.isCached(this.#token)) return undefined
    return this.token(undefined, deadline).then(() => undefined, (cause: unknown) => ({ cause }))
  }
}
