interface Waiter {
  group: unknown
  /** Resolves to whether the work has succeeded. */
  run(isAlone: boolean): Promise<boolean>
}

/**
 * Orders the runs of a callback that caches. The first in line runs alone, and fills the cache. If it succeeds, the
 * others run together, so their wait does not grow with their number. Without `overlaps`, they follow one by one.
 */
export class Turns {
  #waiting: Waiter[] = []
  #isBusy = false

  constructor(readonly overlaps: boolean) {}

  /**
   * Runs `work` in its caller's asynchronous context, which `then` keeps.
   * @param group If given, the work runs beside others only after work of the same group has run alone.
   */
  take<T>(group: unknown, work: (isAlone: boolean) => Promise<T>): Promise<T> {
    let start: (isAlone: boolean) => void
    const result = new Promise<boolean>(resolve => start = resolve).then(work)
    this.#waiting.push({
      group,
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
      if (this.overlaps) await Promise.all(followers.map(waiter => waiter.run(false)))
      else for (const waiter of followers) await waiter.run(false)
    }
    this.#isBusy = false
  }
}
