import {
  callback,
  type Check,
  type Checks,
  flag,
  id,
  number,
  orNull,
  signal,
  such,
  text,
} from './arguments/options.js'
import { isObject, jsonFrom, textFrom, wrongType } from './arguments/values.js'
import { type Call, type Query, randomId, segment } from './calls/call.js'
import type { Session } from './calls/session.js'
import { now } from './calls/time.js'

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

export interface RowWriteOptions extends WriteOptions {
  /** Writes only if the row is at this revision, or with 0 only if it is absent. Else `precondition-failed`. */
  ifRevision?: number
}

export interface PutOptions extends RowWriteOptions {
  /** The row is deleted after so many milliseconds. */
  ttl?: number
  /** The row is deleted when this lease ends, such as that of a lock. */
  lease?: number
}

export const session = orNull(such('a Session', value => typeof (value as Partial<Session>).observe === 'function'))

const lock: Check = (value, argument) => {
  if (!isObject(value) || !('fence' in value)) throw wrongType(argument, 'a lock', value)
  textFrom((value as Fence).name, `${argument}.name`)
  id(value.fence, `${argument}.fence`)
  return value
}

export const CALL: Checks<CallOptions> = { timeout: orNull(number), signal }

export const READ: Checks<ReadOptions> = {
  ...CALL,
  consistency: text,
  maxStaleness: orNull(number),
  noFallback: flag,
  onPartial: callback,
  session,
}

export const WRITE: Checks<WriteOptions> = { ...CALL, idempotencyKey: text, lock, durability: text, session }
export const ROW_WRITE: Checks<RowWriteOptions> = { ...WRITE, ifRevision: id }
export const LIFETIME: Checks<Pick<PutOptions, 'ttl' | 'lease'>> = { ttl: number, lease: id }
export const PUT: Checks<PutOptions> = { ...ROW_WRITE, ...LIFETIME }

export const duration = (milliseconds: number | undefined) =>
  milliseconds === undefined ? undefined : `${Math.ceil(milliseconds)}ms`

const UNITS: Record<string, number> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 }
const PART = /(\d*\.?\d+) *(ms(?:ec)?|milliseconds?|s(?:ec|econd)?s?|m(?:in|inute)?s?|h(?:r|our)?s?|d(?:ay)?s?) */gi

/** Reads a duration of the HTTP API, such as `30s` or `1m30s`. */
export function millisecondsOf(time: string): number {
  if (time === '' || time.replace(PART, '') !== '') {
    throw new RangeError(`A duration must be a number and a unit, such as 500ms or 30s: ${time}`)
  }
  const unitOf = (word: string) => UNITS[/^(ms|mil)/.test(word) ? 'ms' : word.charAt(0)] ?? NaN
  return [...time.toLowerCase().matchAll(PART)]
    .reduce((sum, [, count, word = '']) => sum + Number(count) * unitOf(word), 0)
}

/** A retry asks the node to wait at least so many milliseconds, because a write needs some to commit. */
const MINIMUM_WAIT = 1000

/** For a call that asks the node to wait. That time adds to the timeout, and a retry waits only for what is left. */
export function waiting(wait: number, timeout: number, query: Query = {}): Partial<Call> {
  const endsAt = now() + wait
  const left = () => Math.max(endsAt - now(), Math.min(wait, MINIMUM_WAIT))
  return { query: () => ({ ...query, wait: duration(left()) }), waits: wait, timeout: wait + timeout }
}

export const JSON_TYPE = { 'Content-Type': 'application/json' }
export const TEXT_TYPE = { 'Content-Type': 'text/plain; charset=utf-8' }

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
  const [waitsForSites, hasCallersKey] = [mayBeShared(path), idempotencyKey !== undefined]
  return { method, path, timeout, signal, session, lock, waitsForSites, hasCallersKey, ...rest, headers }
}
