interface Waiter {
  group: unknown
  /** Resolves to whether the work has succeeded. */
  run(isAlone: boolean): Promise<boolean>
}

/** Queues the runs of a callback that caches a token, because any of them may spend a refresh token. */
export class Turns {
  #waiting: Waiter[] = []
  #isBusy = false

  /** @param overlaps Whether those that have waited for a run then run together. */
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
      if (await first.run(true) && this.overlaps) await this.#runTogether(first.group)
    }
    this.#isBusy = false
  }

  async #runTogether(servedGroup: unknown): Promise<void> {
    const follows = ({ group }: Waiter) => group === undefined || group === servedGroup
    const followers = this.#waiting.filter(follows)
    this.#waiting = this.#waiting.filter(waiter => !follows(waiter))
    await Promise.all(followers.map(waiter => waiter.run(false)))
  }
}
