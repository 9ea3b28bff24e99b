import { claimsOf } from './jwt.js'
import { type Run, SignedOut, type Tokens } from './tokens.js'
import type { WaitLimit } from './turns.js'

const GONE = 'the user who began this has signed out'

/** Somebody is signed in, but not the owner. */
export class OtherUser extends SignedOut {}

/**
 * The user who began a call, a list, a feed, a lock or a replication. Create it when that work begins. All its requests
 * take their tokens from here, so none is sent as another user.
 */
export class Owner {
  readonly #tokens: Tokens
  #user: string | undefined
  #token: string | undefined
  #signOuts: number

  /** If the callback was busy at the beginning, the user may change before it is asked again. */
  #earlier: Run | undefined

  /** @param user The user, if an earlier run has recorded it. */
  constructor(tokens: Tokens, user?: string) {
    this.#tokens = tokens
    this.#user = user
    this.#signOuts = tokens.signOuts
    this.#earlier = tokens.run
  }

  /** The issuer and subject, once a JWT has shown them. */
  get user(): string | undefined {
    return this.#user
  }

  /**
   * The user's current token. It throws `SignedOut` while that user is not signed in.
   * @param isRetry An attempt may have been applied. Another subject would miss the stored outcome of that write.
   */
  async token(rejected?: string, isRetry = false, limit?: WaitLimit): Promise<string | undefined> {
    const tokens = this.#tokens
    const token = await tokens.get(rejected, limit).catch((failure: unknown) => {
      throw this.#signOuts === tokens.signOuts ? failure : new SignedOut(GONE)
    })
    const wasForgotten = this.#signOuts !== tokens.signOuts
    if (wasForgotten && this.#user === undefined && token !== this.#token) throw new OtherUser(GONE)
    if (this.#earlier) {
      const earlier = await tokens.userDuring(this.#earlier, claimsOf(token).user)
      this.#user ??= earlier
      this.#earlier = undefined
    }
    const { user = this.#user } = claimsOf(token)
    if (user !== (this.#user ?? user) && (tokens.tracksUser || isRetry)) throw new OtherUser(GONE)
    this.#user = user
    this.#token = token
    if (wasForgotten) this.#signOuts = tokens.signOuts
    return token
  }

  /** Why the app may not be shown a response now; nothing if it may. */
  async findObstacle(limit?: WaitLimit): Promise<{ cause: unknown } | undefined> {
    if (!this.#tokens.tracksUser) return undefined
    return this.token(undefined, false, limit).then(() => undefined, (cause: unknown) => ({ cause }))
  }
}
