import { jsonFrom } from './arguments/values.js'
import { type Call, type Query, randomId, segment } from './calls/call.js'
import type { Session } from './calls/session.js'

/** How fresh a read is. `session` sees everything that this client has written or read. */
export type Consistency = 'linearizable' | 'session' | 'bounded' | 'local'

export interface CallOptions {
  /** For how many milliseconds the call is retried. The default is the client's. */
  timeout?: number
  /** Ends the call with the code `aborted`, or with `outcome-unknown` if a write has left. */
  signal?: AbortSignal
}

export interface ReadOptions extends CallOptions {
  consistency?: Consistency
  /** With `bounded`: how stale the response may be, in milliseconds. */
  maxStaleness?: number
  /** A node that can't reach that level in time rejects the read, rather than ask the leader or fewer replicas. */
  noFallback?: boolean
  /** Is called for each response that covers less than that level, with `some-replicas` or `this-site`. */
  onPartial?: (covers: string) => void
  /** The session that the read belongs to. By default it is the client's own. */
  session?: Session
}

/** A grant of a lock. A `Lock` is one. */
export interface Fence {
  readonly name: string
  readonly fence: number
  /** The session token of the grant, which a restored cluster rejects. */
  readonly session?: string
}

export interface WriteOptions extends CallOptions {
  /** A key of your own, for a write that another process may retry. By default each call has a random one. */
  idempotencyKey?: string
  /** The write happens only while this grant lasts. */
  lock?: Fence
  /** With `leader`, a put, patch, delete or transaction returns before its result is known. Others use `quorum`. */
  durability?: 'quorum' | 'all' | 'leader'
  /** The session that the write belongs to. By default it is the client's own. */
  session?: Session
}

export const duration = (milliseconds: number | undefined) =>
  milliseconds === undefined ? undefined : `${Math.ceil(milliseconds)}ms`

export const JSON_TYPE = { 'Content-Type': 'application/json' }

export const json = (value: unknown, argument: string) => ({ body: jsonFrom(value, argument), headers: JSON_TYPE })

export const lifetimeOf = ({ ttl, lease }: { ttl?: number, lease?: number }): Query => ({ ttl: duration(ttl), lease })

export const conditionOf = (ifRevision: number | undefined) => ({
  'If-Match': ifRevision === undefined || ifRevision === 0 ? undefined : `"${ifRevision}"`,
  'If-None-Match': ifRevision === 0 ? '*' : undefined,
})

const mayBeShared = (path: string) => /^\/v1\/(tables\/|txn|batch|conflicts)/.test(path)

export function read(path: string, options: ReadOptions, query?: Call['query']): Call {
  const { timeout, signal, consistency, maxStaleness, session, onPartial } = options
  const headers = {
    'Raft-Consistency': consistency,
    'Raft-Max-Staleness': duration(maxStaleness),
    'Raft-Fallback': options.noFallback ? 'fail' : undefined,
  }
  const followsSession = consistency === 'session'
  const waitsForSites = consistency !== 'local' && mayBeShared(path)
  return { method: 'GET', path, query, headers, timeout, signal, session, followsSession, waitsForSites, onPartial }
}

export const readRows: typeof read = (...args) => ({ ...read(...args), readsRows: true })

/** For a call that needs the write's result, which the durability `leader` does not wait for. */
export const writeForResult: typeof write = (method, path, options, rest) =>
  write(method, path, options.durability === 'leader' ? { ...options, durability: 'quorum' } : options, rest)

export function write(method: string, path: string, options: WriteOptions, rest: Partial<Call> = {}): Call {
  const { timeout, signal, idempotencyKey, lock, durability, session } = options
  const headers = {
    'Idempotency-Key': idempotencyKey ?? randomId(),
    'Raft-Durability': durability,
    'Raft-Fence': lock && `${segment(lock.name, 'options.lock.name')};${lock.fence}`,
    'Raft-Session': lock?.session,
    ...rest.headers,
  }
  const hasCallersKey = idempotencyKey !== undefined
  return { method, path, timeout, signal, session, waitsForSites: mayBeShared(path), hasCallersKey, ...rest, headers }
}
