import type { Outcome, Problem } from './schemas.js'

/** A node's problem code, or one of the client's own. */
export type ErrorCode
  = Problem['code'] | 'outcome-unknown' | 'unavailable' | 'aborted' | 'no-token' | 'signed-out' | 'bad-response'
    | 'index-failed' | 'handshake-failed'

interface Details {
  problem?: Problem
  status?: number
  cause?: unknown
}

/** A call did not succeed. Check `outcome` before you conclude that a write did not happen. */
export class RaftClusterError extends Error {
  override readonly name = 'RaftClusterError'

  /** It is `outcome-unknown` whenever the outcome is unknown, so no other code hides a write that may be applied. */
  readonly code: ErrorCode

  readonly outcome: Outcome

  /** The last rejection by a node. With an unknown outcome, it describes only the attempt that it rejected. */
  readonly problem: Problem | undefined

  /** The HTTP status of that rejection, or of a proxy's. */
  readonly status: number | undefined

  constructor(code: ErrorCode, outcome: Outcome, message: string, details: Details) {
    super(outcome === 'unknown' ? `The write may have been applied: ${message}` : message, { cause: details.cause })
    this.code = outcome === 'unknown' ? 'outcome-unknown' : code
    this.outcome = outcome
    this.problem = details.problem
    this.status = details.status ?? details.problem?.status
  }
}

/** Whether a call failed with one of these codes. */
export const hasCode = (error: unknown, ...codes: ErrorCode[]): error is RaftClusterError =>
  error instanceof RaftClusterError && codes.includes(error.code)

/** The result of a call, or nothing if there is no such row. */
export async function unlessAbsent<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call
  } catch (error) {
    if (hasCode(error, 'absent')) return undefined
    throw error
  }
}

/** Whether the cluster was restored or created again since it issued the request's session token. */
export const isOtherHistory = (problem: Problem | undefined) =>
  problem?.status === 400 && problem.field === 'Raft-Session'
