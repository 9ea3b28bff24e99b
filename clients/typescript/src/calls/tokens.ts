import { sleep, within } from './time.js'

/**
 * Returns a token. The client calls it for the first request, before a JWT expires, and when a node rejects the token.
 * `rejected` is the token that a node has rejected, which a cache must not return again.
 */
export type TokenProvider = (request: { rejected?: string }) => string | Promise<string>

/** The part of a JWT's lifetime after which it is renewed. */
const RENEWAL = 2 / 3

/** The pause in milliseconds after a renewal that failed or returned the same token. */
const RENEWAL_PAUSE = 1000

/** After so many milliseconds a provider that hangs is called again. */
const RENEWAL_TIMEOUT = 30_000

/** The current token. All calls share one renewal. It uses the wall clock, which also runs while a laptop sleeps. */
export class Tokens {
  readonly #provider: TokenProvider | undefined
  #token: string | undefined
  #renewAt = Infinity
  #expiresAt = Infinity
  #renewal: { rejected: string | undefined, token: Promise<string> } | undefined

  constructor(source: string | TokenProvider | undefined) {
    if (typeof source === 'function') this.#provider = source
    else if (source !== undefined) this.#token = checked(source)
  }

  async get(rejected?: string): Promise<string | undefined> {
    const provider = this.#provider
    if (!provider) return this.#token
    const isUsable = this.#token !== undefined && this.#token !== rejected && Date.now() < this.#expiresAt
    if (isUsable && Date.now() < this.#renewAt) return this.#token

    const renewal = this.#renewal ??= {
      rejected, token: this.#renew(provider, rejected).finally(() => this.#renewal = undefined),
    }
    if (isUsable) {
      // A provider that is slow or down delays no call while the token lasts.
      renewal.token.catch(() => undefined)
      return this.#token
    }

    // A renewal that did not know of the rejection may have taken the token from a cache.
    const token = await renewal.token
    return token === rejected && renewal.rejected !== rejected ? this.get(rejected) : token
  }

  /** Renews the token when that is due. Returns when it has been replaced, or when the signal aborts. */
  async untilReplaced(signal: AbortSignal): Promise<void> {
    const first = await this.get().catch(() => this.#token)
    for (;;) {
      await this.#renewal?.token.catch(() => undefined)
      if (this.#token !== first) return
      await sleep(this.#renewAt - Date.now(), signal)
      if (signal.aborted) return
      await this.get().catch(() => undefined)
    }
  }

  async #renew(provider: TokenProvider, rejected: string | undefined): Promise<string> {
    const startedAt = Date.now()
    this.#renewAt = startedAt + RENEWAL_PAUSE
    const token = await within(Promise.resolve(provider({ rejected })).then(checked), RENEWAL_TIMEOUT)
    if (token === undefined) throw new Error('it did not return in time')
    if (token !== this.#token) {
      const lifetime = lifetimeOf(token)
      this.#token = token
      this.#renewAt = startedAt + lifetime * RENEWAL
      this.#expiresAt = startedAt + lifetime
    }
    return token
  }
}

function checked(token: unknown): string {
  if (typeof token === 'string' && /^[ -~]+$/.test(token)) return token
  throw new TypeError('A token is a string of printable ASCII characters.')
}

/** A JWT's lifetime in milliseconds, by its issuer's clock if it has `iat`. Other tokens last until a rejection. */
function lifetimeOf(token: string): number {
  try {
    const payload = atob((token.split('.')[1] ?? '').replaceAll('-', '+').replaceAll('_', '/'))
    const { exp = Infinity, iat = Date.now() / 1000 } = JSON.parse(payload) as { exp?: number, iat?: number }
    return exp > iat ? (exp - iat) * 1000 : Infinity
  } catch {
    return Infinity
  }
}
