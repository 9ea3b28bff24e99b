/** What the client needs to know of a token. Times are milliseconds since 1970. A token that is no JWT has none. */
export interface Claims {
  /** Its issuer and subject. */
  user?: string
  issuedAt?: number
  expiresAt?: number
}

export function claimsOf(token: string | undefined): Claims {
  try {
    const payload = atob((token?.split('.')[1] ?? '').replaceAll('-', '+').replaceAll('_', '/'))
    const { iss, sub, iat, exp } = JSON.parse(payload) as Record<string, unknown>
    const timeOf = (seconds: unknown) => typeof seconds === 'number' ? seconds * 1000 : undefined
    const user = sub === undefined ? undefined : JSON.stringify([iss, sub])
    return { user, issuedAt: timeOf(iat), expiresAt: timeOf(exp) }
  } catch {
    return {}
  }
}

/** The header `Date` has whole seconds and takes time to arrive, so a smaller difference in milliseconds is none. */
const DATE_PRECISION = 2500

/** The time by which nodes judge a JWT. It is based on the wall clock, which also runs while a laptop sleeps. */
export class NodeClock {
  #offset = 0
  #isMeasured = false

  now(): number {
    return Date.now() + this.#offset
  }

  observe(headers: Headers): void {
    const offset = Date.parse(headers.get('Date') ?? '') - Date.now()
    if (Number.isNaN(offset)) return
    this.#offset = Math.abs(offset) < DATE_PRECISION ? 0 : offset
    this.#isMeasured = true
  }

  /** Until a node has responded, a JWT that was just issued tells the time. */
  assume(time: number | undefined): void {
    if (!this.#isMeasured && time !== undefined) this.#offset = time - Date.now()
  }
}
