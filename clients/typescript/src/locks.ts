import { LOCK, optionsFrom, WRITE } from './arguments/options.js'
import { type Call, jsonOf, randomId, type Reply, segment } from './calls/call.js'
import type { Dispatcher } from './calls/dispatcher.js'
import { Owner } from './calls/owner.js'
import { after, now, onAbort, sleep } from './calls/time.js'
import { hasCode, isOtherHistory, RaftClusterError } from './errors.js'
import { type CallOptions, duration, type Fence, write } from './options.js'
import type { Schemas } from './schemas.js'

export interface LockOptions {
  /** For how many milliseconds the lock lasts after its last renewal. The default is 10,000. */
  ttl?: number
  /** For how many milliseconds to wait for the lock. By default the wait has no end. */
  wait?: number
  /** Key prefixes that only this lock's holder may write. A guard outlives the release. */
  guard?: readonly string[]
  /** The table of those prefixes. The default is `kv`. */
  guardTable?: string
  /** Ends the wait, and leaves the queue. It does not release a lock that was granted. */
  signal?: AbortSignal
}

/** A lock that is held. Pass it as `lock` to each write that it protects. */
export interface Lock extends Fence {
  readonly lease: number
  /** Aborts when the lock may have expired, was taken away, or is not renewed because its user has signed out. */
  readonly lost: AbortSignal
  release(options?: CallOptions): Promise<void>
}

/** The longest wait of one request, in milliseconds. */
const MAXIMUM_WAIT = 30 * 60_000

/** Behind a load balancer no probe finds a silent node. So a wait there is sent again after about this time. */
const UNWATCHED_WAIT = 20_000

export async function acquire(dispatcher: Dispatcher, name: string, options: LockOptions): Promise<Lock> {
  const { ttl = 10_000, wait = Infinity, guard, guardTable, signal } = optionsFrom(options, LOCK, 'lock')
  const path = `/v1/locks/${segment(name, 'name')}`
  const [owner, startedAt] = [randomId(), now()]
  const user = new Owner(dispatcher.tokens)
  const left = () => Math.max(0, Math.min(startedAt + wait - now(), MAXIMUM_WAIT))

  // The owner's name makes a retry safe, and keeps its place in the queue on any node.
  const fixed = { owner, ttl: duration(ttl), guard, 'guard-table': guardTable }
  const query = () => ({ ...fixed, wait: duration(left() || undefined) })
  const waits = dispatcher.nodes.all.length > 1 ? MAXIMUM_WAIT : UNWATCHED_WAIT
  try {
    for (let isFirst = true; ; isFirst = false) {
      if (!isFirst) await sleep(100, signal)
      const call = { method: 'PUT', path, query, signal, waits, owner: user }
      const reply = await waitInQueue(dispatcher, call, left).catch((error: unknown) => {
        // A node ends a wait early when it stops, or no longer leads.
        if (!hasCode(error, 'held') || left() === 0) throw error
      })
      if (!reply) continue
      const { fence, lease } = jsonOf(reply, call) as Schemas['LockHeld']
      const grant = { name, fence, lease, session: reply.headers.get('Raft-Session') ?? undefined }

      // A waiter can't know when its lease began, so it renews the lease first.
      const renewGrant = (renewal: CallOptions) => renew(dispatcher, grant, { ...renewal, owner: user })
      const renewedAt = now() - startedAt < ttl / 3 ? startedAt : await renewGrant({ signal })
      if (renewedAt === undefined) continue
      const { lost, stop } = keepAlive(renewGrant, ttl, renewedAt)
      return {
        ...grant,
        lost,
        async release(releaseOptions) {
          stop()
          return release(dispatcher, path, owner, { ...optionsFrom(releaseOptions, WRITE, 'release'), owner: user })
        },
      }
    }
  } catch (error) {
    // The owner may be in the queue, or hold the lock. If this release fails too, its TTL ends that.
    if (!hasCode(error, 'held')) release(dispatcher, path, owner, { owner: user }).catch(() => undefined)
    throw hasCode(error, 'outcome-unknown') && signal?.aborted
      ? new RaftClusterError('aborted', 'not-applied', 'the wait for the lock was aborted', { cause: signal.reason })
      : error
  }
}

/**
 * A node grants nothing to a request whose token has expired. So the request is sent again with each new token. A node
 * keeps an owner's place for a second after its request has ended.
 */
async function waitInQueue(dispatcher: Dispatcher, call: Call, left: () => number): Promise<Reply> {
  for (;;) {
    const attempt = new AbortController()
    const unlink = onAbort(call.signal, () => attempt.abort(call.signal?.reason))
    void dispatcher.tokens.untilReplaced(attempt.signal).then(() => attempt.abort())
    try {
      return await dispatcher.send({ ...call, signal: attempt.signal, timeout: left() + dispatcher.timeout })
    } catch (error) {
      if (!attempt.signal.aborted || call.signal?.aborted) throw error
    } finally {
      unlink()
      attempt.abort()
    }
  }
}

type Grant = Pick<Lock, 'lease' | 'session'>
type OwnedOptions = CallOptions & Pick<Call, 'owner'>

/** Returns the earliest time from which the lease now counts, or nothing if it has ended. */
async function renew(dispatcher: Dispatcher, { lease, session }: Grant, options: OwnedOptions) {
  const startedAt = now()
  const call: Call = { method: 'PUT', path: `/v1/leases/${lease}`, headers: { 'Raft-Session': session }, ...options }
  try {
    await dispatcher.send(call)
    return startedAt
  } catch (error) {
    const problem = error instanceof RaftClusterError ? error.problem : undefined
    if (problem?.status === 404 || isOtherHistory(problem)) return undefined
    throw error
  }
}

/** Renews a lease after each third of its TTL. The client counts from before its request, so it is never late. */
function keepAlive(renewGrant: (options: CallOptions) => Promise<number | undefined>, ttl: number, grantedAt: number) {
  const [lost, ended] = [new AbortController(), new AbortController()]
  const { signal } = ended
  const left = (since: number) => since + ttl - now()
  function lose() {
    if (signal.aborted) return
    stop()
    lost.abort(new Error('The lock is lost.'))
  }
  function stop() {
    ended.abort()
    cancelExpiry()
  }
  let cancelExpiry = after(left(grantedAt), lose)

  async function run() {
    for (let pause = left(grantedAt) - ttl * 2 / 3; !signal.aborted;) {
      await sleep(pause, signal)
      try {
        // A short timeout keeps the start of the successful call close to the renewal.
        const renewedAt = await renewGrant({ signal, timeout: ttl / 3 })
        if (renewedAt === undefined) lose()
        if (renewedAt === undefined || ended.signal.aborted) return
        cancelExpiry()
        cancelExpiry = after(left(renewedAt), lose)
        pause = left(renewedAt) - ttl * 2 / 3
      } catch (error) {
        if (hasCode(error, 'signed-out')) lose()
        pause = ttl / 20
      }
    }
  }
  void run()
  return { lost: lost.signal, stop }
}

async function release(dispatcher: Dispatcher, path: string, owner: string, options: OwnedOptions): Promise<void> {
  try {
    await dispatcher.send(write('DELETE', path, options, { query: { owner }, owner: options.owner }))
  } catch (error) {
    // This owner no longer holds the lock, which is what the caller wants.
    if (!hasCode(error, 'absent', 'held', 'conflict')) throw error
  }
}
