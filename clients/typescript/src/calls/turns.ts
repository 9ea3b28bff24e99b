import { now, within } from './time.js'

interface Waiter {
  group: unknown
  overlapsAt: number
  /** Resolves to whether the work has succeeded. */
  run(isAlone: boolean): Promise<boolean>
}

/**
 * Orders the runs of a callback that caches. The first in line runs alone, and fills the cache. If it succeeds, the
 * others follow one by one. Once one of them can wait no longer, the rest run together, so that a slow callback does
 * not time their calls out.
 */
export class Turns {
  #waiting: Waiter[] = []
  #isBusy = false

  /**
   * Runs `work` in its caller's asynchronous context, which `then` keeps.
   * @param group If given, the work runs beside others only after work of the same group has run alone.
   * @param patience After so many milliseconds, the work may run beside others.
   */
  take<T>(group: unknown, patience: number, work: (isAlone: boolean) => Promise<T>): Promise<T> {
    let start: (isAlone: boolean) => void
    const result = new Promise<boolean>(resolve => start = resolve).then(work)
    this.#waiting.push({
      group,
      overlapsAt: now() + patience,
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
      if (!await first.run(true)) continue
      const follows = ({ group }: Waiter) => group === undefined || group === first.group
      const followers = this.#waiting.filter(follows)
      this.#waiting = this.#waiting.filter(waiter => !follows(waiter))
      await runInTurn(followers)
    }
    this.#isBusy = false
  }
}

async function runInTurn(waiters: Waiter[]): Promise<void> {
  const overlapsAt = waiters.reduce((earliest, waiter) => Math.min(earliest, waiter.overlapsAt), Infinity)
  const runs = []
  let isPatient = true
  for (const waiter of waiters) {
    const run = waiter.run(false)
    runs.push(run)
    isPatient &&= now() < overlapsAt && await within(run, overlapsAt - now()) !== undefined
  }
  await Promise.all(runs)
}
