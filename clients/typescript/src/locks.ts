/// <reference lib="esnext.disposable" preserve="true" />
import {
  type Checks,
  isList,
  number,
  optionsFrom,
  orNull,
  rejectSurplus,
  signal,
  text,
  texts,
} from './arguments/options.js'
import { type Call, jsonOf, randomId, type Reply, segment } from './calls/call.js'
import { Dispatcher } from './calls/dispatcher.js'
import { HOLDER, Owner } from './calls/owner.js'
import { Session } from './calls/session.js'
import { now, onAbort, sleep } from './calls/time.js'
import { hasCode, RaftClusterError } from './errors.js'
import { disposerOf, keepAlive, type OwnedOptions, renew } from './leases.js'
import { type CallOptions, duration, type Fence, WRITE, write } from './options.js'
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

const LOCK: Checks<LockOptions> = {
  ttl: number,
  wait: orNull(number),
  guardTable: text,
  signal,
  guard: (value, argument) => (isList(value) ? texts : text)(value, argument),
}

export const lockOptionsFrom = (given: LockOptions, call: string) => optionsFrom(given, LOCK, call, 'ttl')

/** A lock that is held. Pass it as `lock` to each write that it protects. `await using` releases it. */
export interface Lock extends Fence, AsyncDisposable {
  readonly lease: number
  /** Aborts when the lock may have expired, was taken away, or is not renewed because its user has signed out. */
  readonly lost: AbortSignal
  release(options?: CallOptions): Promise<void>
}

/** The longest wait of one request, in milliseconds. */
const MAXIMUM_WAIT = 30 * 60_000

/** Behind a load balancer no probe finds a silent node. So a wait there is sent again after about this time. */
const UNWATCHED_WAIT = 20_000

export async function acquire(
  dispatcher: Dispatcher,
  name: string,
  options: LockOptions,
  user = new Owner(dispatcher.tokens),
): Promise<Lock> {
  const { ttl = 10_000, wait = Infinity, guard, guardTable, signal } = lockOptionsFrom(options, 'lock')
  const path = `/v1/locks/${segment(name, 'name')}`
  const [owner, startedAt] = [randomId(), now()]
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
      const grant = { name, fence, lease, session: reply.headers.get('Raft-Session') ?? undefined, [HOLDER]: user }

      // A waiter can't know when its lease began, so it renews the lease first.
      const renewGrant = (renewal: CallOptions) => renew(dispatcher, grant, { ...renewal, owner: user })
      const renewedAt = now() - startedAt < ttl / 3 ? startedAt : await renewGrant({ signal })
      if (renewedAt === undefined) continue
      const { lost, stop } = keepAlive('lock', renewGrant, ttl, renewedAt)
      const end = async (...given: [CallOptions?]) => {
        rejectSurplus(given, 1, 'release')
        const checked = optionsFrom(given[0], WRITE, 'release')
        stop()
        return release(dispatcher, path, owner, { ...checked, owner: user })
      }
      return { ...grant, lost, release: end, [Symbol.asyncDispose]: disposerOf(end, lost) }
    }
  } catch (error) {
    // The owner may be in the queue, or hold the lock. If this release fails too, its TTL ends that.
    if (isGrantWithheld(error) && user.lastToken) {
      // Only the token that got the grant can give it back, because its user has signed out.
      const former = new Dispatcher(dispatcher.optionsOfView(user.lastToken, new Session()))
      release(former, path, owner, {}).catch(() => undefined)
    } else if (!hasCode(error, 'held')) {
      release(dispatcher, path, owner, { owner: user }).catch(() => undefined)
    }
    throw asUndone(error, signal)
  }
}

const isGrantWithheld = (error: unknown) => hasCode(error, 'signed-out') && error.outcome === 'applied'

/** The error of a wait that was ended. Its outcome is known, because the caller releases whatever it may have got. */
export function asUndone(error: unknown, signal: AbortSignal | undefined): unknown {
  if (isGrantWithheld(error)) {
    return new RaftClusterError('signed-out', 'not-applied', 'the user who waited for the lock has signed out', {})
  }
  return hasCode(error, 'outcome-unknown') && signal?.aborted
    ? new RaftClusterError('aborted', 'not-applied', 'the wait for the lock was aborted', { cause: signal.reason })
    : error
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

async function release(dispatcher: Dispatcher, path: string, owner: string, options: OwnedOptions): Promise<void> {
  try {
    await dispatcher.send(write('DELETE', path, options, { query: { owner }, owner: options.owner }))
  } catch (error) {
    // This owner no longer holds the lock, which is what the caller wants.
    if (!hasCode(error, 'absent', 'held', 'conflict')) throw error
  }
}
