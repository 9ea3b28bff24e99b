import { now } from './time.js'

/** The milliseconds that taking turns is expected to add to a wait at most. It ends after twice as many. */
const MAXIMUM_DELAY = 250

/** The part of its remaining time that a caller can spare for one wait. A call has up to five. */
const SPARE_TIME = 1 / 8

/** The usual duration is the shortest of so many runs, so that the slow run of a refresh does not count. */
const TIMED_RUNS = 5

interface Waiter {
  group: unknown
  maximumDelay: number
  /** Resolves to whether the work has succeeded. */
  run(isAlone: boolean): Promise<boolean>
}

/**
 * Orders the runs of a callback that caches. The first in line runs alone, and fills the cache. If it succeeds, the
 * others follow one by one, because the cache can expire at any of them. If that would take too long, they run
 * together.
 */
export class Turns {
  #waiting: Waiter[] = []
  #isBusy = false
  #durations: number[] = []

  /** @param overlaps Whether the others always run together, or never. */
  constructor(readonly overlaps: boolean | undefined) {}

  /**
   * Runs `work` in its caller's asynchronous context, which `then` keeps.
   * @param group If given, the work runs beside others only after work of the same group has run alone.
   */
  take<T>(group: unknown, deadline: number, work: (isAlone: boolean) => Promise<T>): Promise<T> {
    let start: (isAlone: boolean) => void
    const result = new Promise<boolean>(resolve => start = resolve).then(work)
    this.#waiting.push({
      group,
      maximumDelay: Math.min(MAXIMUM_DELAY, (deadline - now()) * SPARE_TIME),
      run(isAlone) {
        start(isAlone)
        return result.then(() => true, () => false)
      },
    })
    if (!this.#isBusy) void this.#drain()
    return result
  }

  async #drain(): Promise<void> {
    this.#isBusy = true
    for (let first = this.#waiting.shift(); first; first = this.#waiting.shift()) {
      if (!await this.#time(first, true)) continue
      const follows = ({ group }: Waiter) => group === undefined || group === first.group
      const followers = this.#waiting.filter(follows)
      this.#waiting = this.#waiting.filter(waiter => !follows(waiter))
      await this.#follow(followers)
    }
    this.#isBusy = false
  }

  async #follow(waiters: Waiter[]): Promise<void> {
    const maximumDelay = waiters.reduce((least, waiter) => Math.min(least, waiter.maximumDelay), Infinity)
    const start = now()
    // The longest run may be a refresh, for which all callers must wait anyway.
    let longest = 0
    for (const [index, waiter] of waiters.entries()) {
      const isSlow = this.#usualDuration() * waiters.length > maximumDelay || now() - start - longest > 2 * maximumDelay
      if (this.overlaps ?? isSlow) {
        await Promise.all(waiters.slice(index).map(other => other.run(false)))
        return
      }
      await this.#time(waiter, false)
      longest = Math.max(longest, this.#durations.at(-1) ?? 0)
    }
  }

  async #time(waiter: Waiter, isAlone: boolean): Promise<boolean> {
    const start = now()
    const hasSucceeded = await waiter.run(isAlone)
    if (hasSucceeded) this.#durations = [...this.#durations, now() - start].slice(-TIMED_RUNS)
    return hasSucceeded
  }

  /** The first run tells nothing, because it fills the cache. */
  #usualDuration(): number {
    return this.#durations.length > 1 ? Math.min(...this.#durations) : 0
  }
}
