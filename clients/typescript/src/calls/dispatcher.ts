import { parseJson } from '../arguments/numbers.js'
import { hasCode, isOtherHistory } from '../errors.js'
import type { Schemas } from '../schemas.js'
import { Balancer, type Reader, type ReadFrom, SURVEY_TIMEOUT } from './balancer.js'
import { type Attempt, type Call, isWrite, jsonOf, type Reply, targetOf } from './call.js'
import { type Certificates, fetchOf } from './connections.js'
import { Exchange } from './exchange.js'
import { Failures } from './failures.js'
import { hedged, hedgeWrite, suitsHedging } from './hedge.js'
import { Nodes, PROBE_PATH } from './nodes.js'
import { OtherUser, Owner } from './owner.js'
import { isNodeFailure, isRetryable, isSuccess, lacksKey, leavesOpen, retryAfter, showsData } from './policy.js'
import { incarnationOf, Session, withOtherSites } from './session.js'
import { type ClientStatus, Status } from './status.js'
import { backoff, now, sleep, within } from './time.js'
import { type CurrentToken, SignedOut, type TokenProvider, Tokens } from './tokens.js'

export interface ClientOptions {
  /** The URLs of the nodes, or that of a load balancer. The client starts with the first. */
  nodes: string | readonly string[]
  /** Which nodes serve gets, lists, counts and feeds. By default it is the one that takes the writes. */
  readFrom?: ReadFrom
  /** A token or JWT, or a callback that renews it. The client caches what the callback returns. */
  token?: string | TokenProvider
  /** In place of `token`, for an app whose user can change: a callback that the client asks before each request. */
  currentToken?: CurrentToken
  /**
   * Lets runs of `currentToken` overlap in a server, which is faster. By default there is one at a time. Set it only if
   * the callback refreshes the token just when `rejected` is set.
   */
  overlapCurrentToken?: boolean
  /**
   * Lets concurrent calls in a server share one run of `currentToken`, as in a browser. Never set it if the token
   * depends on the caller: a call would then use another caller's token.
   */
  shareCurrentToken?: boolean
  /** Is called when `status` changes. */
  onStatus?: (status: ClientStatus) => void
  /** For how many milliseconds a call is retried. The default is 15,000. */
  timeout?: number
  /** After how many milliseconds the client leaves a silent node for one that responds. The default is 1,500. */
  silenceTimeout?: number
  /**
   * Whether to send copies of a late write if the only URL is a load balancer. Only one cluster can apply them.
   * The first write may cost an extra request.
   */
  hedgeWrites?: boolean
  /** In Node.js, the CA certificates to trust in place of the system's: the content of PEM files such as `ca.crt`. */
  ca?: Certificates
  /** Replaces the global `fetch`. */
  fetch?: typeof fetch
  /** @internal */
  view?: { of: Dispatcher, session: Session }
}

/** What the attempts of a hedged write share. Once one may be applied, they all go to the cluster `boundTo`. */
interface Hedging { startedAt: number, boundTo?: string }

/** How long a node may wait for a leader or a commit, in milliseconds. */
const MAXIMUM_WAIT = 5000

/** A body gets the time to be replicated at this many bytes a millisecond, because a retry would queue behind it. */
const SLOWEST_REPLICATION = 32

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
  readonly balancer: Balancer | undefined
  readonly tokens: Tokens
  readonly status: Status
  readonly session: Session
  readonly timeout: number
  readonly #isView: boolean
  readonly #silenceTimeout: number
  readonly #hedgesWrites: boolean
  readonly #fetch: typeof fetch

  /** The nodes whose last response has shown that they repeat a request's `no-store`. */
  readonly #repeatNoStore: Set<string>

  /** A user who may not list the members stops all views from asking, but not the client itself. */
  readonly #mayList: { client: boolean, view: boolean }

  constructor(options: ClientOptions) {
    const { nodes, readFrom, timeout = 15_000, silenceTimeout = 1500, fetch: send, ca, view } = options
    if (!(timeout > 0 && silenceTimeout > 0)) throw new RangeError('A timeout must be more than 0 milliseconds.')

    this.#silenceTimeout = silenceTimeout
    this.#hedgesWrites = view ? view.of.#hedgesWrites : options.hedgeWrites === true
    this.#fetch = fetchOf([nodes].flat(), send, ca)
    this.nodes = view?.of.nodes ?? new Nodes([nodes].flat(), silenceTimeout, this.#fetch)
    this.#repeatNoStore = view ? view.of.#repeatNoStore : new Set()
    this.balancer = readFrom ? new Balancer(readFrom, this.nodes.all, this.#fetch) : view?.of.balancer
    this.#mayList = view ? view.of.#mayList : { client: true, view: true }
    this.#isView = view !== undefined
    this.session = view?.session ?? new Session()
    this.tokens = new Tokens(options.token, options.currentToken, options)
    this.status = new Status(this.nodes.all.length, options.onStatus)
    this.timeout = timeout
  }

  /** The options of a client that shares only its knowledge of the nodes with this one. */
  optionsOfView(token: string | TokenProvider, session: Session): ClientOptions {
    const shared = { nodes: this.nodes.all, timeout: this.timeout, silenceTimeout: this.#silenceTimeout }
    return { ...shared, fetch: this.#fetch, token, view: { of: this, session } }
  }

  /** The body of a successful response. A wait that ends without a result has none. */
  async json<T>(call: Call): Promise<T> {
    const reply = await this.send(call)
    return (reply.status === 204 ? undefined : jsonOf(reply, call, parseJson)) as T
  }

  /** Returns a successful response. With `streams`, the caller reads and closes the `stream` of a 200. */
  async send(call: Call, streams = false): Promise<Reply & { node: string }> {
    const timeout = call.timeout ?? this.timeout
    const startedAt = now()
    const failures = new Failures(call)
    let deadline = startedAt + timeout
    let rejected: string | undefined
    let hasAskedForNewer = false
    const holder = Owner.holding(call.lock, this.tokens)
    const owner = call.owner ?? holder ?? new Owner(this.tokens)
    if (holder && holder !== owner) await this.#token(call, holder, undefined, deadline, failures)
    const session = call.session ?? this.session
    const isUsersSession = call.session !== undefined || this.#isView
    const maximumWait = MAXIMUM_WAIT + 1000 * Math.floor((call.body?.length ?? 0) / SLOWEST_REPLICATION / 1000)
    const balancer = call.readsRows ? this.balancer : undefined
    const hedging: Hedging = { startedAt }
    for (let failed = 0; ;) {
      if (balancer) await balancer.refresh(() => this.#listMembers(), deadline - now(), call.signal)
      const token = await this.#token(call, owner, rejected, deadline, failures)
      const reader = balancer?.choose()
      const [node, held, sentAt] = [reader?.url ?? this.nodes.current, session.token, now()]
      const ofOtherSites = call.waitsForSites ? session.tokenOfOtherSites(!isUsersSession) : undefined
      const grant = call.headers?.['Raft-Session']

      // A node rejects a fence beside the token of another site, so that needs the grant's token before it.
      const isFenced = grant !== undefined || call.headers?.['Raft-Fence'] !== undefined
      const sendsSession = call.followsSession === true || (ofOtherSites !== undefined && !isFenced)
      const headers = headersOf(call, {
        Authorization: token && `Bearer ${token}`,
        'Raft-Session': sendsSession ? held : undefined,
        'Raft-Wait': call.waits === undefined ? raftWait(deadline - sentAt, maximumWait) : undefined,
        'Idempotency-Repeat': repeatOf(call, failures.isOpen ? sentAt - startedAt : undefined),
      })
      if (grant) headers.set('Raft-Session', withOtherSites(grant, ofOtherSites))
      else if (isFenced && isUsersSession && ofOtherSites) headers.set('Raft-Session', ofOtherSites)

      // Each attempt may take longer than the one before, so that a slow response arrives too.
      const idleTimeout = this.#firstIdleTimeout(call, node) + (call.waits ?? sentAt - startedAt)
      const limit = Math.min(idleTimeout, deadline - sentAt)
      const sending = this.#hedgesWrites && suitsHedging(call) && !this.nodes.hasAlternative(node)
        ? this.#hedgeWrite(call, node, headers, limit, hedging)
        : this.#attempt(call, node, headers, limit, streams)
      const attempt = await (reader ? this.#track(reader, sending, headers) : sending)
      const reply = attempt.kind === 'reply' ? attempt.reply : undefined
      const isSessionRejected = sendsSession && isOtherHistory(reply?.problem)
      if (isSessionRejected && session.token === held) session.restart(reply?.headers.get('Raft-Session'))
      if (reply) this.#observe(call, node, reply, held)
      if (reply && isSuccess(reply)) {
        const check = reply.stream ? undefined : owner.findObstacle(deadline)
        const obstacle = check && await within(check, deadline - now(), call.signal)
        if (obstacle?.cause instanceof SignedOut) throw failures.withheld(obstacle.cause)
        return { ...reply, node, stream: this.#whileSignedIn(reply.stream, owner) }
      }

      failures.add(node, attempt)
      if (call.signal?.aborted) throw failures.aborted()
      if ((!reply || isNodeFailure(reply)) && this.nodes.all.includes(node)) this.status.fail(node)
      failures.checkHandshakes(this.nodes.all)
      if (now() - sentAt >= LONG_ATTEMPT) [failed, rejected] = [0, undefined]
      if (reply?.status === 401 && rejected === undefined && token !== undefined) {
        rejected = token
        if (await this.#token(call, owner, rejected, deadline, failures) !== token) continue
      }
      rejected = undefined
      if (reply?.status === 401) this.status.set('signed-out')

      // The callback may have a JWT with new claims, or one that is signed with the provider's new key.
      if (reply && (reply.status === 403 || lacksKey(reply)) && token !== undefined && !hasAskedForNewer) {
        hasAskedForNewer = true
        const newer = await within(this.tokens.getNewer(token, lacksKey(reply)), (deadline - now()) / 2, call.signal)
        if (newer !== undefined && newer !== token) continue
      }
      if (isSessionRejected && session.token !== held) continue
      if (reply && !isRetryable(call, reply)) throw failures.rejected(reply)

      // Each node counts a caller's limit for itself. A client that moved on would evade it.
      if (reply?.status !== 429) this.leave(node)

      // Another node may be fine. So only a response, or a whole round without one, is a reason to pause.
      const round = Math.floor(failed++ / this.nodes.all.length)
      const isPaused = reply !== undefined || failed % this.nodes.all.length === 0
      const pause = isPaused ? (reply ? retryAfter(reply) : 0) + backoff(round) : 0
      if (reply?.status === 429 && call.outlastsLimits) deadline = now() + pause + timeout
      if (now() + pause >= deadline) throw failures.timedOut()
      if (pause > 0) await sleep(pause, call.signal)
    }
  }

  leave(node: string): void {
    this.nodes.leave(node)
    this.balancer?.avoid(node)
  }

  /** Probes have no witness for a client's only URL, but a read can go to a node that the balancer has found. */
  #firstIdleTimeout(call: Call, node: string): number {
    const hasOtherReaders = call.readsRows && (this.balancer?.count ?? 0) > 1
    return hasOtherReaders && !this.nodes.hasAlternative(node) ? this.#silenceTimeout : FIRST_IDLE_TIMEOUT
  }

  /** Counts a read at its node, and discards the response of another cluster. */
  async #track(reader: Reader, sending: Promise<Attempt>, sent: Headers): Promise<Attempt> {
    reader.reads++
    const attempt = await sending.finally(() => reader.reads--)
    if (attempt.kind !== 'reply') return attempt
    if (this.balancer?.accepts(reader.url, attempt.reply.headers, sent.get('Raft-Session'))) return attempt
    attempt.reply.stream?.close()
    return { kind: 'lost', cause: new Error('it does not respond as a member of this cluster') }
  }

  async #listMembers() {
    const caller = this.#isView ? 'view' : 'client'
    if (!this.#mayList[caller]) return undefined
    const call = { method: 'GET', path: '/v1/cluster', timeout: SURVEY_TIMEOUT, session: new Session() }
    try {
      const reply = await this.send(call)
      return { view: jsonOf(reply, call) as Schemas['Cluster'], headers: reply.headers }
    } catch (error) {
      this.#mayList[caller] = !hasCode(error, 'forbidden')
      throw error
    }
  }

  /** The token for the next attempt. It throws if there is to be no attempt. */
  async #token(call: Call, owner: Owner, rejected: string | undefined, deadline: number, failures: Failures) {
    const asked = owner.token(rejected, deadline).then(token => ({ token }))
    const found = await within(asked, deadline - now(), call.signal).catch((cause: unknown) => {
      // The status is about whoever is signed in now.
      if (!(cause instanceof SignedOut)) this.status.set(hasNoNetwork() ? 'offline' : 'no-token')
      else if (!(cause instanceof OtherUser)) this.status.set('signed-out')
      throw failures.withoutToken(cause)
    })
    if (call.signal?.aborted) throw failures.aborted()
    if (!found) throw failures.withoutToken(new Error('it did not return in time'))
    if (!(now() < deadline)) throw failures.timedOut()
    return found.token
  }

  /** A node keeps a feed open until its JWT expires, so the client ends it unless its user is known to be there. */
  #whileSignedIn(stream: Reply['stream'], owner: Owner): Reply['stream'] {
    return stream && {
      close: () => stream.close(),
      read: async () => {
        const chunk = await stream.read()
        if (await owner.findObstacle()) return undefined
        if (chunk && this.status.value === 'offline') this.status.set('online')
        return chunk
      },
    }
  }

  /**
   * Binds a write and its copies to one cluster, because a balancer may lead to several, which don't share idempotency
   * keys. Other clusters reject `Raft-Hedge`. The write is then sent without copies.
   */
  async #hedgeWrite(call: Call, node: string, headers: Headers, limit: number, hedging: Hedging): Promise<Attempt> {
    const [endsAt, interval] = [now() + limit, this.#silenceTimeout / 2]
    if (!this.nodes.incarnation) {
      const probe = { method: 'GET', path: PROBE_PATH, signal: call.signal }
      const probed = await this.#attempt(probe, node, new Headers(), limit / 2, false)
      if (probed.kind === 'reply') this.nodes.incarnation = incarnationOf(probed.reply.headers)
    }

    const send = async (one: Call, isCopy: boolean, boundTo?: string): Promise<Attempt> => {
      const [marked, left] = [new Headers(headers), endsAt - now()]
      if (left <= 0 || one.signal?.aborted) return { kind: 'not-sent', cause: new Error('no time was left to try it') }
      if (boundTo) marked.set('Raft-Hedge', boundTo)
      if (isCopy) {
        // A leaderless table rejects a hedge, which could make a slow original fail.
        marked.set('Idempotency-Repeat', `${repeatOf(call, now() - hedging.startedAt) ?? 'true'}; hedge`)
      }
      marked.set('Raft-Wait', raftWait(left, MAXIMUM_WAIT))
      return this.#attempt(one, node, marked, left, false)
    }
    const cluster = hedging.boundTo ?? this.nodes.incarnation
    if (!cluster) return send(call, false)

    // A copy without time for its response would make the outcome unknown.
    const mayCopy = () => endsAt - now() > interval && this.nodes.isBalancer(node)
    const attempt = await hedgeWrite(call, (one, isCopy) => send(one, isCopy, cluster), interval, mayCopy)
    if (leavesOpen(call, attempt)) hedging.boundTo = cluster
    const isMisdirected = attempt.kind === 'reply' && attempt.reply.problem?.field?.toLowerCase() === 'raft-hedge'
    return isMisdirected && !hedging.boundTo ? send(call, false) : attempt
  }

  #attempt(call: Call, node: string, headers: Headers, idleTimeout: number, streams: boolean): Promise<Attempt> {
    const { method, body } = call
    const url = node + targetOf(call)
    const exchange = new Exchange(this.nodes, node, idleTimeout + (body?.length ?? 0) / SLOWEST_UPLOAD, call.signal)

    // A browser's cache would store private rows, and make equal requests wait for each other. The mode `no-store`
    // would bypass its cache of preflights too, so a request to another origin says the same in a header.
    const hasPreflight = isBrowser && new URL(node).origin !== location.origin
    if (hasPreflight) headers.set('Cache-Control', 'no-cache, no-store')
    const isHeaderEnough = hasPreflight && (isWrite(call) || this.#repeatNoStore.has(node))
    const init = { method, headers, body: body as BodyInit, cache: isHeaderEnough ? 'default' : 'no-store' } as const
    const send = (signal: AbortSignal) => this.#fetch(url, { ...init, signal })

    // A single URL may be a load balancer, where probes can't find the silent node.
    const isHedged = !this.nodes.hasAlternative(node) && !isWrite(call) && (!call.waits || call.hasProgress)
    const mayCopy = () => !call.waits || this.nodes.isBalancer(node)
    return exchange.run(isHedged ? hedged(send, this.#silenceTimeout, mayCopy) : send, streams, call.hasProgress)
  }

  #observe(call: Call, node: string, reply: Reply, sent: string | undefined): void {
    // A proxy may remove the request's header, and the browser would then store the rows.
    if (reply.headers.get('Cache-Control')?.includes('no-store')) this.#repeatNoStore.add(node)
    else this.#repeatNoStore.delete(node)

    if (reply.headers.has('Raft-Slow')) {
      this.nodes.leaveSlow(node)
      this.balancer?.avoid(node)
    }
    if (this.#hedgesWrites) this.nodes.incarnation = incarnationOf(reply.headers) ?? this.nodes.incarnation
    this.tokens.clock.observe(reply.headers)
    if (reply.status !== 401 && !isNodeFailure(reply)) this.status.set('online')
    const consistency = call.headers?.['Raft-Consistency']
    const isReadOfRows = !call.waits && consistency !== 'local' && consistency !== 'bounded'
    const isResult = isSuccess(reply) || reply.problem?.code === 'absent'
    const isFresh = isResult && isReadOfRows && !reply.headers.has('Raft-Replayed')
    const session = call.session ?? this.session
    session.observe(reply.headers, isFresh && session.token === sent, showsData(reply))
    const covers = reply.headers.get('Raft-Covers')
    if (isResult && covers) call.onPartial?.(covers)
  }
}

/** The node times out before the client does, so that its reason arrives. */
const raftWait = (left: number, maximum: number) => `${Math.ceil(Math.min(left * 0.8, maximum))}ms`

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
