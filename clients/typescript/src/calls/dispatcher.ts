import { isOtherHistory } from '../errors.js'
import { type Attempt, type Call, isWrite, jsonOf, type Owner, type Reply, targetOf } from './call.js'
import { Exchange } from './exchange.js'
import { Failures } from './failures.js'
import { hedged } from './hedge.js'
import { claimsOf } from './jwt.js'
import { Nodes } from './nodes.js'
import { isRetryable, isSuccess, lacksKey, retryAfter } from './policy.js'
import { Session } from './session.js'
import { type ClientStatus, Status } from './status.js'
import { backoff, now, sleep, within } from './time.js'
import { type CurrentToken, SignedOut, type TokenProvider, Tokens } from './tokens.js'

export interface ClientOptions {
  /** The URLs of the nodes, or that of a load balancer. The client starts with the first. */
  nodes: string | readonly string[]
  /** A token or JWT, or a callback that renews it. The client caches what the callback returns. */
  token?: string | TokenProvider
  /** In place of `token`, for an app whose user can change: a callback that the client asks before each request. */
  currentToken?: CurrentToken
  /** Is called when `status` changes. */
  onStatus?: (status: ClientStatus) => void
  /** For how many milliseconds a call is retried. The default is 15,000. */
  timeout?: number
  /** After how many milliseconds the client leaves a silent node for one that responds. The default is 1,500. */
  silenceTimeout?: number
  /** Replaces the global `fetch`. */
  fetch?: typeof fetch
}

/** How long a node may wait for a leader or a commit, in milliseconds. */
const MAXIMUM_WAIT = 5000

/** How long the first attempt may be idle at a node that is not silent, in milliseconds. */
const FIRST_IDLE_TIMEOUT = 10_000

/** `fetch` does not report the progress of an upload. So a body gets time for this many bytes a millisecond. */
const SLOWEST_UPLOAD = 8

/** After an attempt of so many milliseconds, the next failure counts as the first. */
const LONG_ATTEMPT = 1000

const isBrowser = 'location' in globalThis && 'isSecureContext' in globalThis

const hasNoNetwork = () => isBrowser && !navigator.onLine

/** Tries a call at one node after another, until it succeeds, is rejected for good, or times out. */
export class Dispatcher {
  readonly nodes: Nodes
  readonly tokens: Tokens
  readonly status: Status
  readonly session = new Session()
  readonly timeout: number
  readonly #silenceTimeout: number
  readonly #fetch: typeof fetch

  constructor(options: ClientOptions) {
    const { nodes, timeout = 15_000, silenceTimeout = 1500, fetch: send } = options
    if (!(timeout > 0 && silenceTimeout > 0)) throw new RangeError('A timeout is a positive number of milliseconds.')

    this.#silenceTimeout = silenceTimeout

    // A browser's fetch fails if it is called as a method of another object.
    this.#fetch = (target, init) => (send ?? fetch)(target, init)
    this.nodes = new Nodes([nodes].flat(), silenceTimeout, this.#fetch)
    this.tokens = new Tokens(options.token, options.currentToken)
    this.status = new Status(this.nodes.all.length, options.onStatus)
    this.timeout = timeout
  }

  async json<T>(call: Call): Promise<T> {
    return jsonOf(await this.send(call), call) as T
  }

  /** Returns a successful response. With `streams`, the caller reads and closes the `stream` of a 200. */
  async send(call: Call, streams = false): Promise<Reply & { node: string }> {
    const timeout = call.timeout ?? this.timeout
    const startedAt = now()
    const failures = new Failures(call)
    let deadline = startedAt + timeout
    let rejected: string | undefined
    let hasAskedForNewer = false
    const owner = call.owner ?? {}
    for (let failed = 0; ;) {
      const token = await this.#token(call, rejected, deadline, failures)
      this.#claim(owner, token, failures)
      const [node, session, sentAt] = [this.nodes.current, this.session.token, now()]
      const headers = headersOf(call, {
        Authorization: token && `Bearer ${token}`,
        'Raft-Session': call.followsSession ? session : undefined,
        // The node times out before the client does, so that its reason arrives.
        'Raft-Wait': call.waits ? undefined : `${Math.ceil(Math.min((deadline - sentAt) * 0.8, MAXIMUM_WAIT))}ms`,
        'Idempotency-Repeat': repeatOf(call, failures.isOpen ? sentAt - startedAt : undefined),
      })

      // Each attempt may take longer than the one before, so that a slow response arrives too.
      const idleTimeout = FIRST_IDLE_TIMEOUT + (call.waits ?? sentAt - startedAt)
      const attempt = await this.#attempt(call, node, headers, Math.min(idleTimeout, deadline - sentAt), streams)
      const reply = attempt.kind === 'reply' ? attempt.reply : undefined
      if (reply) this.#observe(call, reply, session)
      if (reply && isSuccess(reply)) return { ...reply, node, stream: this.#whileSignedIn(reply.stream, owner) }

      failures.add(node, attempt)
      if (call.signal?.aborted) throw failures.aborted()
      if (!reply || (reply.status >= 500 && reply.status !== 507)) this.status.fail(node)
      if (now() - sentAt >= LONG_ATTEMPT) [failed, rejected] = [0, undefined]
      if (reply?.status === 401 && rejected === undefined && token !== undefined) {
        rejected = token
        if (await this.#token(call, rejected, deadline, failures) !== token) continue
      }
      rejected = undefined
      if (reply?.status === 401) this.status.set('signed-out')

      // The callback may have a JWT with new claims, or one that is signed with the provider's new key.
      if (reply && (reply.status === 403 || lacksKey(reply)) && token !== undefined && !hasAskedForNewer) {
        hasAskedForNewer = true
        const newer = await within(this.tokens.getNewer(token, lacksKey(reply)), (deadline - now()) / 2, call.signal)
        if (newer !== undefined && newer !== token) continue
      }
      if (call.followsSession && isOtherHistory(reply?.problem) && this.session.token !== session) continue
      if (reply && !isRetryable(call, reply)) throw failures.rejected(reply)

      // Each node counts a caller's limit for itself. A client that moved on would evade it.
      if (reply?.status !== 429) this.nodes.leave(node)

      // Another node may be fine. So only a response, or a whole round without one, is a reason to pause.
      const round = Math.floor(failed++ / this.nodes.all.length)
      const isPaused = reply !== undefined || failed % this.nodes.all.length === 0
      const pause = isPaused ? (reply ? retryAfter(reply) : 0) + backoff(round) : 0
      if (reply?.status === 429 && call.outlastsLimits) deadline = now() + pause + timeout
      if (now() + pause >= deadline) throw failures.timedOut()
      if (pause > 0) await sleep(pause, call.signal)
    }
  }

  /** The token for the next attempt. It throws if there is to be no attempt. */
  async #token(call: Call, rejected: string | undefined, deadline: number, failures: Failures) {
    const found = await within(this.tokens.get(rejected).then(token => ({ token })), deadline - now(), call.signal)
      .catch((cause: unknown) => {
        this.status.set(cause instanceof SignedOut ? 'signed-out' : hasNoNetwork() ? 'offline' : 'no-token')
        throw failures.withoutToken(cause)
      })
    if (call.signal?.aborted) throw failures.aborted()
    if (!found) throw failures.withoutToken(new Error('it did not return in time'))
    if (!(now() < deadline)) throw failures.timedOut()
    return found.token
  }

  /** What one user has begun never continues as another. A retry would also miss the stored outcome of its write. */
  #claim(owner: Owner, token: string | undefined, failures: Failures): void {
    const { user = owner.user } = claimsOf(token)
    if (user !== (owner.user ?? user) && (this.tokens.tracksUser || failures.isOpen)) {
      throw failures.withoutToken(new SignedOut('the user who began this has signed out'))
    }
    owner.user = user
  }

  /** A node keeps a feed open until its JWT expires, so the client ends it when its user has gone. */
  #whileSignedIn(stream: Reply['stream'], owner: Owner): Reply['stream'] {
    const isSignedIn = () => this.tokens.get().then(
      token => (claimsOf(token).user ?? owner.user) === owner.user,
      (failure: unknown) => !(failure instanceof SignedOut),
    )
    return stream && {
      close: () => stream.close(),
      read: async () => {
        const chunk = await stream.read()
        if (this.tokens.tracksUser && !await isSignedIn()) return undefined
        if (chunk && this.status.value === 'offline') this.status.set('online')
        return chunk
      },
    }
  }

  #attempt(call: Call, node: string, headers: Headers, idleTimeout: number, streams: boolean): Promise<Attempt> {
    const { method, body } = call
    const url = node + targetOf(call)
    const exchange = new Exchange(this.nodes, node, idleTimeout + (body?.length ?? 0) / SLOWEST_UPLOAD, call.signal)

    // A browser's cache would store private rows, and make equal requests wait for each other. The mode `no-store`
    // would bypass its cache of preflights too, so a request to another origin says the same in a header.
    const hasPreflight = isBrowser && new URL(node).origin !== location.origin
    if (hasPreflight) headers.set('Cache-Control', 'no-cache, no-store')
    const init = { method, headers, body: body as BodyInit, cache: hasPreflight ? 'default' : 'no-store' } as const
    const send = (signal: AbortSignal) => this.#fetch(url, { ...init, signal })

    // A single URL may be a load balancer, where probes can't find the silent node.
    const isHedged = this.nodes.all.length === 1 && !isWrite(call) && !call.waits
    return exchange.run(isHedged ? hedged(send, this.#silenceTimeout) : send, streams, call.hasProgress)
  }

  #observe(call: Call, reply: Reply, sent: string | undefined): void {
    this.tokens.clock.observe(reply.headers)
    if (reply.status !== 401 && (reply.status < 500 || reply.status === 507)) this.status.set('online')
    if (call.followsSession && isOtherHistory(reply.problem) && this.session.token === sent) {
      this.session.token = undefined
    }
    const consistency = call.headers?.['Raft-Consistency']
    const isReadOfRows = !call.waits && consistency !== 'local' && consistency !== 'bounded'
    const isFresh = isSuccess(reply) && isReadOfRows && !reply.headers.has('Raft-Replayed')
    this.session.observe(reply.headers, isFresh && this.session.token === sent)
  }
}

function headersOf(call: Call, common: Record<string, string | undefined>): Headers {
  const headers = new Headers()
  for (const [name, value] of [...Object.entries(common), ...Object.entries(call.headers ?? {})]) {
    if (value !== undefined) headers.set(name, value)
  }
  return headers
}

/**
 * A table without a leader keeps no idempotency keys. This header stops a retry there from adding to a sum twice, or
 * from replacing a later write.
 * @param age The milliseconds since the first attempt, if an earlier attempt may have been applied.
 */
function repeatOf(call: Call, age: number | undefined): string | undefined {
  if (!isWrite(call) || !call.headers?.['Idempotency-Key']) return undefined
  if (age !== undefined) return `true; age=${Math.ceil(age)}; same-key`
  if (call.hasCallersKey || (call.method !== 'PATCH' && call.method !== 'POST')) return undefined

  // A browser sends a request again by itself when a connection breaks.
  return isBrowser ? 'maybe' : 'false'
}
