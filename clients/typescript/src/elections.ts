/// <reference lib="esnext.disposable" preserve="true" />
/* eslint-disable prefer-rest-params -- Rest parameters would change the public types. */
import { optionsFrom, rejectSurplus, signal } from './arguments/options.js'
import { textFrom } from './arguments/values.js'
import { revisionOf, segment, textOf } from './calls/call.js'
import type { Dispatcher } from './calls/dispatcher.js'
import { Owner } from './calls/owner.js'
import { backoff, sleep } from './calls/time.js'
import { hasCode, isOtherHistory, RaftClusterError, unlessAbsent } from './errors.js'
import { follow } from './feed.js'
import { acquire, asUndone, type LockOptions, lockOptionsFrom } from './locks.js'
import { CALL, type CallOptions, type Fence, READ, type ReadOptions, readRows, TEXT_TYPE, write } from './options.js'

/** An election that was won. Pass it as `lock` to each write that only the leader may make. `await using` resigns. */
export interface Leadership extends Fence, AsyncDisposable {
  /** Aborts when another candidate may have been elected, or the leader's user has signed out. */
  readonly lost: AbortSignal
  /** Publishes a new value. It fails if the leadership has ended. */
  proclaim(value: string, options?: CallOptions): Promise<void>
  resign(options?: CallOptions): Promise<void>
}

export interface ElectedLeader {
  value: string
  /** The revision at which the leader published that value. */
  revision: number
}

type ObserveOptions = Pick<CallOptions, 'signal'>

/** The leader is who holds the lock with the election's name. Its value is the row `elections/NAME` of `kv`. */
export class Elections {
  readonly #dispatcher: Dispatcher

  /** @internal */
  constructor(dispatcher: Dispatcher) {
    this.#dispatcher = dispatcher
  }

  /** Waits until this caller is elected, and publishes `value`. It fails with `held` if the wait ends first. */
  async campaign(name: string, value: string, options: LockOptions = {}): Promise<Leadership> {
    rejectSurplus(arguments, 3, 'elections.campaign')
    const [dispatcher, path, first] = [this.#dispatcher, pathOf(name), textFrom(value, 'value')]
    const owner = new Owner(dispatcher.tokens)
    options = lockOptionsFrom(options, 'elections.campaign')
    for (;;) {
      const lock = await acquire(dispatcher, name, options, owner)
      // eslint-disable-next-line @typescript-eslint/unbound-method -- It does not use `this`.
      const { lease, release: resign, ...held } = lock

      // The lease removes the value when the leadership ends, and the fence rejects a write of a former leader.
      async function proclaim(next: string, given: CallOptions = {}) {
        rejectSurplus(arguments, 2, 'proclaim')
        const content = { body: textFrom(next, 'value'), headers: TEXT_TYPE, query: { lease }, owner }
        await dispatcher.send(write('PUT', path, { ...optionsFrom(given, CALL, 'proclaim'), lock }, content))
      }
      try {
        await proclaim(first, { signal: options.signal })
        return { ...held, proclaim, resign }
      } catch (error) {
        const wasLost = lock.lost.aborted || hasCode(error, 'lease-absent')
        await lock[Symbol.asyncDispose]()
        if (!wasLost) throw asUndone(error, options.signal)
      }
    }
  }

  /** The current leader, or `undefined` if there is none. */
  async getLeader(name: string, options: ReadOptions = {}): Promise<ElectedLeader | undefined> {
    rejectSurplus(arguments, 2, 'elections.getLeader')
    return this.#read(name, optionsFrom(options, READ, 'elections.getLeader'))
  }

  /**
   * Yields the current leader and then each change, also across outages. It may skip a leader that is soon replaced.
   * `signal` ends it without an error.
   */
  async* observe(name: string, options: ObserveOptions = {}): AsyncGenerator<ElectedLeader | undefined, void> {
    rejectSurplus(arguments, 2, 'elections.observe')
    options = optionsFrom(options, { signal }, 'elections.observe')
    const [prefix, owner] = [keyOf(name), new Owner(this.#dispatcher.tokens)]
    let last: string | undefined
    for (let failures = 0; !options.signal?.aborted; failures++) {
      try {
        // The feed only says when to read, because its first rows may be stale.
        for await (const { cursor } of follow(this.#dispatcher, { ...options, table: 'kv', prefix, from: 0 }, owner)) {
          if (!cursor) continue
          const leader = await this.#read(name, { ...options, timeout: Infinity }, owner)
          const shown = JSON.stringify(leader ?? null)
          if (shown !== last) yield leader
          last = shown
          failures = 0
        }
      } catch (error) {
        const isRestored = error instanceof RaftClusterError && isOtherHistory(error.problem)
        const isCertificateOld = last !== undefined && hasCode(error, 'handshake-failed')
        if (!isRestored && !isCertificateOld && !hasCode(error, 'aborted', 'compacted', 'no-token')) throw error
        await sleep(backoff(failures), options.signal)
      }
    }
  }

  async #read(name: string, options: ReadOptions, owner?: Owner): Promise<ElectedLeader | undefined> {
    const reply = await unlessAbsent(this.#dispatcher.send({ ...readRows(pathOf(name), options), owner }))
    return reply && { value: textOf(reply), revision: revisionOf(reply) }
  }
}

function keyOf(name: string): string {
  // It must also be the name of a lock.
  segment(name, 'name')
  return `elections/${name}`
}

const pathOf = (name: string) => `/v1/kv/${encodeURIComponent(keyOf(name))}`
