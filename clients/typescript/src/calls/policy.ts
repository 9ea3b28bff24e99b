// What an attempt means for its call. Nothing here waits or sends.
import { type Attempt, type Call, isWrite, type Reply } from './call.js'

/** The log decides these after it has looked up the idempotency key. */
const DECIDED_BY_LOG = [
  'precondition-failed',
  'fenced',
  'conflict',
  'lease-full',
  'held',
  'absent',
  'lease-absent',
  'unique-violation',
]

/**
 * The caller of a lock says how long it waits. A full disk does not clear while a caller waits. A table without a
 * leader keeps no idempotency keys, so it would take the retry of its timeout for a new write.
 */
const NEVER_RETRIED = ['held', 'disk-full', 'copies-timeout']

export const isSuccess = ({ status }: Reply) => (status >= 200 && status < 300) || status === 304

/** Whether a response may tell something about rows, as a failed condition does. */
export const showsData = ({ status }: Reply) => ![400, 401, 403, 429, 503].includes(status)

/** A node whose disk is full, or whose index is being built, serves other calls. */
export const isNodeFailure = ({ status, problem }: Reply) =>
  status >= 500 && status !== 507 && problem?.code !== 'index-not-ready'

/** Whether another attempt may help after a response that is no success. */
export function isRetryable(call: Call, { status, problem }: Reply): boolean {
  if (!problem) return status === 429 || status >= 500
  if (isWrite(call) && NEVER_RETRIED.includes(problem.code)) return false

  // A site has taken over by force, and can't know what became of an attempt at the lost one.
  if (problem.outcome === 'unknown' && problem.field === 'Idempotency-Repeat') return false
  return problem.retryable || problem.outcome === 'unknown' || (!isWrite(call) && status === 500)
}

/** Whether a failed attempt may have been applied, or may be later. A proxy's 5xx vouches for nothing. */
export function leavesOpen(call: Call, attempt: Attempt): boolean {
  if (!isWrite(call) || attempt.kind === 'not-sent') return false
  if (attempt.kind === 'lost') return true
  const { status, problem } = attempt.reply
  return problem ? problem.outcome === 'unknown' : status >= 500
}

/**
 * Whether a rejected retry says what became of the earlier attempts. A rejection of the request itself does not, such
 * as 401, 403 or 429, because the node never looked up its key.
 */
export function settles({ headers, problem }: Reply): boolean {
  if (!problem || problem.outcome === 'unknown') return false
  return headers.has('Raft-Replayed') || (DECIDED_BY_LOG.includes(problem.code) && problem.field !== 'Raft-Resolve')
}

/** Whether a node lacks the key of the JWT, and can't tell yet whether that is new or withdrawn. */
export const lacksKey = ({ problem }: Reply) =>
  problem?.code === 'not-caught-up' && problem.detail.includes('the JWT\'s key is unknown')

/** The pause that a response asks for, in milliseconds. A proxy may send a date. */
export function retryAfter({ headers }: Reply): number {
  const text = headers.get('Retry-After') ?? '0'
  return Math.max(0, /^\d+$/.test(text) ? Number(text) * 1000 : Date.parse(text) - Date.now() || 0)
}
