import { type Call, randomId, segment } from './calls/call.js'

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
  durability?: 'quorum' | 'all' | 'leader'
}

export const duration = (milliseconds: number | undefined) =>
  milliseconds === undefined ? undefined : `${Math.ceil(milliseconds)}ms`

export function read(path: string, options: ReadOptions, query?: Call['query']): Call {
  const { timeout, signal, consistency, maxStaleness } = options
  const headers = { 'Raft-Consistency': consistency, 'Raft-Max-Staleness': duration(maxStaleness) }
  return { method: 'GET', path, query, headers, timeout, signal, followsSession: consistency === 'session' }
}

export function write(method: string, path: string, options: WriteOptions, rest: Partial<Call> = {}): Call {
  const { timeout, signal, idempotencyKey, lock, durability } = options
  const headers = {
    'Idempotency-Key': idempotencyKey ?? randomId(),
    'Raft-Durability': durability,
    'Raft-Fence': lock && `${segment(lock.name)};${lock.fence}`,
    'Raft-Session': lock?.session,
    ...rest.headers,
  }
  return { method, path, timeout, signal, hasCallersKey: idempotencyKey !== undefined, ...rest, headers }
}
