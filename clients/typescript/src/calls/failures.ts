import { type ErrorCode, RaftClusterError } from '../errors.js'
import type { Outcome, Problem } from '../schemas.js'
import { type Attempt, type Call, isWrite, type Reply } from './call.js'
import { leavesOpen, settles } from './policy.js'
import { SignedOut } from './tokens.js'

/** The failed attempts of one call. It alone decides the outcome that the caller gets. */
export class Failures {
  readonly #call: Call
  readonly #reasons = new Map<string, string>()
  readonly #failedHandshakes = new Set<string>()
  #reply: Reply | undefined
  #applied: Problem | undefined
  #cause: unknown

  /** Whether an attempt may have been applied. */
  isOpen = false

  constructor(call: Call) {
    this.#call = call
  }

  add(node: string, attempt: Attempt): void {
    this.isOpen ||= leavesOpen(this.#call, attempt)
    if (attempt.kind === 'not-sent' && attempt.isHandshake) this.#failedHandshakes.add(node)
    else this.#failedHandshakes.delete(node)
    if (attempt.kind !== 'reply') {
      this.#cause = attempt.cause
      this.#reasons.set(node, reasonOf(attempt.cause))
      return
    }
    const { problem } = attempt.reply
    this.#reply = attempt.reply
    this.#reasons.set(node, describe(attempt.reply))
    if (problem?.outcome === 'applied') this.#applied = problem
  }

  /** The error for a final rejection, which was added before. */
  rejected(reply: Reply): RaftClusterError {
    const outcome = settles(reply) ? 'not-applied' : undefined
    return this.#error(reply.problem?.code ?? 'bad-response', describe(reply), this.#cause, outcome)
  }

  timedOut(): RaftClusterError {
    const code = this.#reply?.problem?.code ?? 'unavailable'
    return this.#error(code, `no attempt succeeded in time${this.#listReasons()}`, this.#cause)
  }

  /** Throws if TLS has failed with each of these nodes, because no retry repairs a certificate or a URL. */
  checkHandshakes(nodes: readonly string[]): void {
    if (!nodes.every(node => this.#failedHandshakes.has(node))) return
    const advice = 'Check the URLs, and pass the cluster\'s CA certificate as the option ca'
    throw this.#error('handshake-failed', `the TLS handshake failed${this.#listReasons()}. ${advice}`, this.#cause)
  }

  aborted(): RaftClusterError {
    return this.#error('aborted', 'the call was aborted', this.#call.signal?.reason)
  }

  withoutToken(cause: unknown): RaftClusterError {
    if (cause instanceof SignedOut) return this.#error('signed-out', cause.message, undefined)
    return this.#error('no-token', `the token callback failed: ${reasonOf(cause)}`, cause)
  }

  /** The call has succeeded, but its response is not for whoever uses the app now. */
  withheld({ message }: SignedOut): RaftClusterError {
    return new RaftClusterError('signed-out', isWrite(this.#call) ? 'applied' : 'not-applied', message, {})
  }

  #listReasons(): string {
    return [...this.#reasons].map(([node, reason]) => `; ${node}: ${reason}`).join('')
  }

  #error(code: ErrorCode, message: string, cause: unknown, settled?: Outcome): RaftClusterError {
    // No later failure changes that a write is applied.
    const applied = this.#applied
    if (applied) return new RaftClusterError(applied.code, 'applied', applied.detail, { problem: applied })
    const outcome = settled ?? (this.isOpen ? 'unknown' : 'not-applied')
    const { problem, status } = this.#reply ?? {}
    return new RaftClusterError(code, outcome, message, { problem, status, cause })
  }
}

const describe = ({ status, problem }: Reply) => problem ? `${problem.code}: ${problem.detail}` : `status ${status}`

/** The innermost message: "connect ECONNREFUSED" says more than "fetch failed". */
function reasonOf(failure: unknown): string {
  if (!(failure instanceof Error)) return String(failure)
  return (failure.cause instanceof Error && reasonOf(failure.cause)) || failure.message
}
