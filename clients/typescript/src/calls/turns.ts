import { claimsOf } from './jwt.js'
import { now } from './time.js'

/** The most milliseconds that a caller waits for a turn of its own. */
const MAXIMUM_DELAY = 2000

/** The same for all calls under one signal together, because it may hide a short timeout. */
const MAXIMUM_DELAY_WITH_SIGNAL = 250

/** What each of them may still wait afterwards, which is enough for a callback that returns at once. */
const MINIMUM_DELAY = 2

/** A signal that has been used for so many milliseconds, as for a shutdown, hides no short timeout. */
const LASTING_SIGNAL = 60_000

/** The part of its remaining time that a caller can spare for one wait. A call has up to five. */
const SPARE_TIME = 1 / 8

/** The usual duration is the shortest of so many runs, so that the slow run of a refresh does not count. */
const TIMED_RUNS = 5

/** A wait of so many milliseconds gets a warning. */
const NOTICEABLE_DELAY = 500

/** So does a loss of this share of the calls' time, over so many requests and so many milliseconds of turns. */
const NOTICEABLE_SHARE = 1 / 5
const MEASURED_REQUESTS = 20
const MEASURED_TURNS = 1000

const SLOW_WARNING = 'currentToken is slow, so calls wait for their turns, or its runs overlap and several may '
  + 'refresh the token. If all callers have the same token, set shareCurrentToken. Otherwise set overlapCurrentToken.'

const firstUses = new WeakMap<AbortSignal, number>()

/** What ends a caller's wait. */
export interface WaitLimit {
  deadline: number
  signal?: AbortSignal | undefined
}

interface Waiter {
  group: unknown
  dueAt: number
  /** Resolves to the token, or to nothing if the work has failed. */
  run(isAlone: boolean): Promise<string | undefined>
}

/**
 * Orders the runs of a callback that caches a token. They take turns, the most urgent first, because any of them may
 * refresh it. Those that wait run together in two cases:
 * - Two successive runs return different tokens. The token has just been refreshed, or each caller has its own.
 * - Turns would make a caller risk its timeout.
 *
 * This heuristic and its constants are frozen. More turns would slow some programs down, and fewer would make others
 * reuse a refresh token. A program that it does not suit sets `shareCurrentToken` or `overlapCurrentToken`.
 */
export class Turns {
  #waiting: Waiter[] = []
  #isBusy = false
  #durations: number[] = []
  #lastToken: string | undefined
  #hasWarned = false

  /** In milliseconds: the turns that made others wait, the sum of those waits, and the calls' time apart from them. */
  #cost = { turns: 0, waits: 0, work: 0, requests: 0 }

  /** @param overlaps Whether those that wait always run together, or never. */
  constructor(readonly overlaps: boolean | undefined) {}

  /**
   * Runs `work` in its caller's asynchronous context, which `then` keeps.
   * @param group If given, the work runs beside others only after work of the same group has run alone.
   */
  take<T extends { token: string }>(group: unknown, limit: WaitLimit, work: (isAlone: boolean) => Promise<T>) {
    let start: (isAlone: boolean) => void
    const result = new Promise<boolean>(resolve => start = resolve).then(work)
    const dueAt = now() + Math.min(maximumDelayOf(limit.signal), (limit.deadline - now()) * SPARE_TIME)
    let place = this.#waiting.length
    while (dueAt < (this.#waiting[place - 1]?.dueAt ?? -Infinity)) place--
    this.#waiting.splice(place, 0, {
      group,
      dueAt,
      run(isAlone) {
        start(isAlone)
        return result.then(({ token }) => token, () => undefined)
      },
    })
    if (!this.#isBusy) void this.#drain()
    return result
  }

  /** Compares the time of requests with what turns have added to it. A short burst of calls gets no warning. */
  countRequest(milliseconds: number): void {
    const cost = this.#cost
    cost.work += milliseconds
    if (++cost.requests < MEASURED_REQUESTS || cost.turns < MEASURED_TURNS) return
    if (cost.waits > (cost.waits + cost.work) * NOTICEABLE_SHARE) this.#warn()
    this.#cost = { turns: 0, waits: 0, work: 0, requests: 0 }
  }

  async #drain(): Promise<void> {
    this.#isBusy = true
    let previous: string | undefined
    let servesManyUsers = false
    for (let first = this.#waiting.shift(); first; first = this.#waiting.shift()) {
      const start = now()
      const token = await first.run(true)
      if (token === undefined) continue
      this.#durations = [...this.#durations, now() - start].slice(-TIMED_RUNS)
      const isLate = this.#isLate(0) || this.#isLate(this.#waiting.length - 1)
      const hasChanged = token !== (previous ?? token)
      servesManyUsers ||= hasChanged && claimsOf(token).user !== claimsOf(previous).user
      const isSlow = isLate || this.#waitAt(this.#waiting.length) > NOTICEABLE_DELAY
      const couldShare = token === this.#lastToken && !servesManyUsers
      if (isSlow && couldShare && this.#waiting.length > 1) this.#warn()
      this.#countTurn(couldShare ? this.#waiting.length : 0)
      if (this.overlaps ?? (isLate || hasChanged || servesManyUsers)) await this.#runTogether(first.group)
      previous = this.#lastToken = token
    }
    this.#isBusy = false
  }

  /** It counts the usual duration, because callers would wait for a refresh anyway. */
  #countTurn(waiters: number): void {
    const duration = this.#waitAt(1)
    this.#cost.work += duration
    this.#cost.waits += duration * waiters
    if (waiters > 0) this.#cost.turns += duration
  }

  /** Only the application knows whether its callers may share a run. */
  #warn(): void {
    if (this.#hasWarned || this.overlaps !== undefined) return
    this.#hasWarned = true
    console.warn(`RaftCluster: ${SLOW_WARNING}`)
  }

  async #runTogether(servedGroup: unknown): Promise<void> {
    const follows = ({ group }: Waiter) => group === undefined || group === servedGroup
    const followers = this.#waiting.filter(follows)
    this.#waiting = this.#waiting.filter(waiter => !follows(waiter))
    await Promise.all(followers.map(waiter => waiter.run(false)))
  }

  /** Whether the waiter at this place would get its turn too late. */
  #isLate(place: number): boolean {
    return now() + this.#waitAt(place) > (this.#waiting[place]?.dueAt ?? Infinity)
  }

  #waitAt(place: number): number {
    // The first run tells nothing, because it fills the cache.
    const usualDuration = this.#durations.length > 1 ? Math.min(...this.#durations) : 0
    return place * usualDuration
  }
}

function maximumDelayOf(signal: AbortSignal | undefined): number {
  if (!signal) return MAXIMUM_DELAY
  const firstUse = firstUses.get(signal) ?? now()
  firstUses.set(signal, firstUse)
  const age = now() - firstUse
  return age >= LASTING_SIGNAL ? MAXIMUM_DELAY : Math.max(MINIMUM_DELAY, MAXIMUM_DELAY_WITH_SIGNAL - age)
}
