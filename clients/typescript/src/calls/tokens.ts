import { type Claims, claimsOf, NodeClock } from './jwt.js'
import { now, sleep, within } from './time.js'
import { Turns } from './turns.js'

/**
 * Returns a token. The client calls it for the first request, before a JWT expires, and when a node rejects the token.
 * `rejected` is the token that a node has rejected, which a cache must not return again.
 */
export type TokenProvider = (request: { rejected?: string }) => string | Promise<string>

/**
 * Returns the token of the user who is signed in now, or nothing if nobody is. The client calls it before each request,
 * so it must cache, as sign-in libraries do. `rejected` is a token that has expired or that a node has rejected.
 */
export type CurrentToken
  = (request: { rejected?: string }) => string | null | undefined | Promise<string | null | undefined>

/** The app's callback says that nobody is signed in. */
export class SignedOut extends Error {}

/** The part of a JWT's lifetime that is left when it is renewed. */
const RENEWAL = 1 / 3

/** The pause in milliseconds after a renewal that failed or returned the same token. */
const RENEWAL_PAUSE = 1000

/** After so many milliseconds a provider that hangs is called again. */
const RENEWAL_TIMEOUT = 30_000

interface Renewal {
  rejected: string | undefined
  token: Promise<string>
  hasStarted?: true
}

/** A run of `currentToken` that is in progress. Neither promise fails. */
export interface Run {
  token: Promise<string | undefined>
  /** Asks once more, in the asynchronous context of the caller that began the run. */
  repeat(): Promise<string | undefined>
}

/**
 * The current token. Only one callback at a time is asked to replace a token, because a refresh token may work once.
 * Calls share the result of `token`. They share that of `currentToken` only on a device, or on request: in a server it
 * may depend on who asks.
 */
export class Tokens {
  readonly clock = new NodeClock()
  readonly #provider: CurrentToken | undefined
  readonly #caches: boolean
  readonly #sharesRuns: boolean
  #turns: Turns
  #token: string | undefined
  #claims: Claims = {}
  #lifetime = 0
  #askedAt = -Infinity
  #doubtedAt = -Infinity
  #signOuts = 0
  #renewal: Renewal | undefined
  #run: Run | undefined

  /** Whether `currentToken` has named different users to different callers at one time. */
  #dependsOnCaller = false

  constructor(
    source: string | TokenProvider | undefined,
    current: CurrentToken | undefined,
    runs: { overlapCurrentToken?: boolean, shareCurrentToken?: boolean } = {},
  ) {
    if (source !== undefined && current) throw new RangeError('A client takes token or currentToken, not both.')
    this.#caches = !current
    this.#turns = new Turns(runs.overlapCurrentToken === true)
    this.#sharesRuns = runs.shareCurrentToken === true || isOnDevice()
    if (typeof source === 'string') this.#token = checked(source)
    else this.#provider = source ?? current
  }

  /** Whether every caller gets this token, so that the user who had it is known to be there without asking. */
  isCached(token: string | undefined): boolean {
    return this.#caches && token === this.#token
  }

  /** How often the app has called `forgetToken`. */
  get signOuts(): number {
    return this.#signOuts
  }

  get run(): Run | undefined {
    return this.#run
  }

  /**
   * The user of work that began during a run, and whose own run has named `user`. If the two runs differ, either the
   * user has changed meanwhile, or they had different callers. Repeating the first run tells which.
   */
  async userDuring(run: Run, user: string | undefined): Promise<string | undefined> {
    const earlier = claimsOf(await run.token).user
    if (earlier === undefined || earlier === user || this.#dependsOnCaller) return user
    const repeated = claimsOf(await run.repeat()).user
    if (repeated === earlier) this.#dependsOnCaller = true
    return repeated === user ? earlier : user
  }

  /** @param deadline When the caller stops waiting, so that its turn at `currentToken` can be skipped. */
  async get(rejected?: string, deadline = Infinity): Promise<string | undefined> {
    if (!this.#provider) return this.#token
    if (!this.#caches && !this.#sharesRuns) return this.#getOwn(rejected, deadline)
    const isUsable = this.#token !== undefined && this.#token !== rejected && this.#left() > 0
    if (this.#caches && isUsable) {
      // A provider that is slow or down delays no call while the token lasts.
      if (this.#untilRenewal() <= 0) this.#join(undefined).token.catch(() => undefined)
      return this.#token
    }

    // A renewal that did not know of the rejection may have taken the token from a cache.
    const renewal = this.#join(rejected)
    const token = await renewal.token
    return token === rejected && renewal.rejected !== rejected ? this.get(rejected) : token
  }

  /** Asks for a token that may do better than one that is still valid. It asks once a second, and never fails. */
  async getNewer(token: string, isRejected: boolean): Promise<string | undefined> {
    if (!this.#provider || (!this.#caches && !isRejected)) return token
    if (!this.#caches) return this.get(token).catch(() => token)
    const isDue = this.#token === token && Math.abs(Date.now() - this.#doubtedAt) >= RENEWAL_PAUSE
    if (isDue) this.#doubtedAt = Date.now()
    await (isDue ? this.#join(isRejected ? token : undefined) : this.#renewal)?.token.catch(() => undefined)
    return this.#token
  }

  /** Drops the token, and the result of a renewal in progress. */
  forget(): void {
    if (!this.#provider) return
    this.#signOuts++
    this.#turns = new Turns(this.#turns.overlaps)
    this.#token = this.#renewal = undefined
  }

  /** Renews the token when that is due. Returns when it has been replaced, or when the signal aborts. */
  async untilReplaced(signal: AbortSignal): Promise<void> {
    if (!this.#caches) return this.#untilCurrentIsReplaced(signal)
    const first = await this.get().catch(() => this.#token)
    for (;;) {
      await this.#renewal?.token.catch(() => undefined)
      if (this.#token !== first) return
      await sleep(this.#untilRenewal(), signal)
      if (signal.aborted) return
      await this.get().catch(() => undefined)
    }
  }

  /** The fields of this class may be about another caller's token. */
  async #untilCurrentIsReplaced(signal: AbortSignal): Promise<void> {
    const first = await this.get().catch(() => undefined)
    const { issuedAt = this.clock.now(), expiresAt = Infinity } = claimsOf(first)
    const dueAt = issuedAt + (expiresAt - issuedAt) * (1 - RENEWAL)
    do await sleep(first === undefined ? RENEWAL_PAUSE : Math.max(dueAt - this.clock.now(), RENEWAL_PAUSE), signal)
    while (!signal.aborted && await this.get().catch(() => first) === first)
  }

  #left(): number {
    return (this.#claims.expiresAt ?? Infinity) - this.clock.now()
  }

  #untilRenewal(): number {
    return Math.max(this.#left() - this.#lifetime * RENEWAL, RENEWAL_PAUSE - Math.abs(Date.now() - this.#askedAt))
  }

  /** Runs the callback for this caller only. Callers that need the same token replaced form a group. */
  async #getOwn(rejected: string | undefined, deadline: number, group: unknown = rejected): Promise<string> {
    const { token, isStale } = await this.#turns.take(group, async isAlone => {
      if (now() > deadline) throw new Error('it did not return in time')
      if (isAlone) return { token: await this.#renewOnce(rejected), isStale: false }
      const signOuts = this.#signOuts
      const token = await this.#ask(undefined)
      return { token, isStale: token === rejected || this.#hasExpired(token) || signOuts !== this.#signOuts }
    })

    // If its group's turn has not helped, the caller needs one alone.
    return isStale ? this.#getOwn(rejected, deadline, group === undefined ? token : Symbol()) : token
  }

  /** Shares a run. A run of `currentToken` that has started may name an earlier user, so callers share the next. */
  #join(rejected: string | undefined): Renewal {
    const last = this.#renewal
    if (last && (this.#caches || !last.hasStarted)) return last
    const start = () => {
      renewal.hasStarted = true
      return this.#caches ? this.#renew(rejected) : this.#renewOnce(rejected)
    }
    const end = () => {
      if (this.#renewal === renewal) this.#renewal = undefined
    }
    const token = (last?.token ?? Promise.resolve()).then(start, start).finally(end)
    const renewal: Renewal = { rejected, token }
    return this.#renewal = renewal
  }

  /** An earlier turn may have replaced the rejected token already. */
  async #renewOnce(rejected: string | undefined): Promise<string> {
    if (rejected === (this.#token ?? rejected)) return this.#renew(rejected)
    const token = await this.#renew(undefined)
    return token === rejected ? this.#renew(rejected) : token
  }

  #hasExpired(token: string): boolean {
    return (claimsOf(token).expiresAt ?? Infinity) <= this.clock.now()
  }

  async #renew(rejected: string | undefined): Promise<string> {
    const signOuts = this.#signOuts
    this.#askedAt = Date.now()
    let token = await this.#ask(rejected)
    if (token !== rejected && this.#hasExpired(token)) {
      // Either a cache has returned an expired JWT, or the device's clock is ahead. A second JWT tells which.
      const expired = token
      token = await this.#ask(expired)
      const { issuedAt, expiresAt = Infinity } = claimsOf(token)
      if (token !== expired && expiresAt <= this.clock.now()) this.clock.assume(issuedAt)
    }
    if (signOuts !== this.#signOuts) return checked(await this.get())
    if (token !== this.#token) {
      this.#token = token
      const { issuedAt = this.clock.now(), expiresAt = issuedAt } = this.#claims = claimsOf(token)
      if (issuedAt > this.clock.now()) this.clock.assume(issuedAt)
      this.#lifetime = expiresAt - issuedAt
      this.#askedAt = this.#left() > this.#lifetime * RENEWAL ? -Infinity : this.#askedAt
    }
    return token
  }

  async #ask(rejected: string | undefined): Promise<string> {
    const asked = Promise.resolve(this.#provider?.({ rejected })).then(token => ({ token }))
    const answer = within(asked, RENEWAL_TIMEOUT)
    const run = this.#run = this.#caches ? undefined : this.#runOf(answer.then(found => found?.token ?? undefined))
    const found = await answer.finally(() => {
      if (this.#run === run) this.#run = undefined
    })
    if (!found) throw new Error('it did not return in time')
    if (!this.#caches && !found.token) throw new SignedOut('nobody is signed in')
    return checked(found.token)
  }

  #runOf(token: Promise<string | undefined>): Run {
    let start: () => void
    const repeated = new Promise<void>(resolve => start = resolve).then(() => this.get()).catch(() => undefined)
    return {
      token: token.catch(() => undefined),
      repeat() {
        start()
        return repeated
      },
    }
  }
}

/** Whether this is a browser or React Native, where no asynchronous context tells one caller from another. */
function isOnDevice(): boolean {
  const host = globalThis as { process?: { versions?: { node?: string } }, navigator?: { product?: string } }
  const isServer = host.process?.versions?.node !== undefined || 'Deno' in host
  return !isServer && ['Gecko', 'ReactNative'].includes(host.navigator?.product ?? '')
}

function checked(token: unknown): string {
  if (typeof token === 'string' && /^[ -~]+$/.test(token)) return token
  throw new TypeError('A token must be a string of printable ASCII characters.')
}
