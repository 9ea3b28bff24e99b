import type { Schemas } from '../schemas.js'
import { baseOf, PROBE_PATH } from './nodes.js'
import { historyOf } from './session.js'
import { after, now, within } from './time.js'

/**
 * Which nodes serve gets, lists, counts and feeds. While no such node is ready, the client reads where it writes.
 * - `leader`: the leader.
 * - `nearest`: the ready members whose round trip is within 15 ms of the quickest, also those that `nodes` lacks.
 * - `listed`: all ready nodes of `nodes`.
 */
export type ReadFrom = 'leader' | 'nearest' | 'listed'

/** Asks a listed node for its view of the cluster. */
export type ListMembers = () => Promise<{ view: Schemas['Cluster'], headers: Headers } | undefined>

export interface Reader {
  readonly url: string
  id: string
  reads: number
  roundTrips: number[]
  probedAt: number
}

/** In milliseconds. */
const LATENCY_WINDOW = 15
const SURVEY_INTERVAL = 10_000
const DEGRADED_INTERVAL = 2000
const LIST_INTERVAL = 30_000
const PROOF_LIFETIME = 60_000
const WAIT_FOR_EQUALS = 60
const MAXIMUM_FIRST_WAIT = 1000
export const SURVEY_TIMEOUT = 3000

/**
 * Spreads reads over the nodes that a survey has found ready. Reads start the surveys, so an idle client sends nothing.
 * An advertised address may lead anywhere, as 127.0.0.1 does outside a container. So it gets a read, and with that a
 * token, only after a probe without credentials has shown the cluster of the listed nodes.
 */
export class Balancer {
  readonly #from: ReadFrom
  readonly #listed: readonly string[]
  readonly #fetch: typeof fetch
  readonly #ready = new Map<string, Reader>()
  #eligible: Reader[] = []
  #members: string[] = []
  #history: string | undefined

  /** The clusters that the listed nodes have shown in this survey. */
  readonly #shown = new Set<string>()
  #hasLostNode = false
  #listedAt = -Infinity

  /** It is `Infinity` during a survey. */
  #surveyedAt = -Infinity
  #onResult: (() => void) | undefined
  readonly #firstResult = new Promise<void>(resolve => this.#onResult = resolve)

  constructor(from: ReadFrom, listed: readonly string[], send: typeof fetch) {
    if (!['leader', 'nearest', 'listed'].includes(from)) {
      throw new RangeError(`readFrom must be leader, nearest or listed, not ${from}.`)
    }
    this.#from = from
    this.#listed = listed
    this.#fetch = send
  }

  get count(): number {
    return this.#eligible.length
  }

  /** Starts a survey if one is due. Only a client's first reads wait, until the near nodes have responded. */
  async refresh(list: ListMembers, timeout: number, signal: AbortSignal | undefined): Promise<void> {
    const isDegraded = this.#hasLostNode || this.count === 0
    if (now() - this.#surveyedAt >= (isDegraded ? DEGRADED_INTERVAL : SURVEY_INTERVAL)) {
      void this.#survey(list, isDegraded)
    }
    if (this.#onResult) await within(this.#firstResult, Math.min(timeout / 4, MAXIMUM_FIRST_WAIT), signal)
  }

  /** The less busy of two random nodes. */
  choose(): Reader | undefined {
    const oldest = now() - PROOF_LIFETIME
    const nodes = this.#eligible.filter(node => node.probedAt > oldest || this.#listed.includes(node.url))
    const draw = () => nodes.splice(Math.floor(Math.random() * nodes.length), 1)[0]
    const [first, second] = [draw(), draw()]
    return first && second && second.reads < first.reads ? second : first
  }

  /** Sends no reads to a node until it has passed another probe. */
  avoid(url: string): void {
    if (!this.#ready.delete(url)) return
    this.#hasLostNode = true
    this.#select()
  }

  /** Whether a response may be used, because it is not that of another cluster which has taken the address over. */
  accepts(url: string, headers: Headers, sentSession: string | null): boolean {
    if (!this.#hasRole(headers)) this.avoid(url)

    // An error may have no token, or repeat the request's, which may be another site's.
    return this.#isOwn(url, headers) || [null, sentSession].includes(headers.get('Raft-Session'))
  }

  #isOwn(url: string, headers: Headers): boolean {
    return this.#listed.includes(url) || (this.#history !== undefined && historyOf(headers) === this.#history)
  }

  #hasRole(headers: Headers): boolean {
    return this.#from !== 'leader' || headers.get('Raft-Node') === headers.get('Raft-Leader')
  }

  async #survey(list: ListMembers, isDegraded: boolean): Promise<void> {
    this.#surveyedAt = Infinity
    if (this.#from !== 'listed' && (isDegraded || now() - this.#listedAt >= LIST_INTERVAL)) {
      // The known nodes serve if this fails. The reads themselves report what is wrong.
      await this.#list(list).catch(() => undefined)
    }
    const urls = new Set([...this.#listed, ...this.#members])
    for (const url of this.#ready.keys()) if (!urls.has(url)) this.avoid(url)
    this.#hasLostNode = false
    this.#shown.clear()
    await Promise.all([...urls].map(url => this.#measure(url)))
    if (this.#history !== undefined && this.#shown.size > 0 && !this.#shown.has(this.#history)) {
      // The listed nodes now lead to another cluster, which may not let this token list its members.
      for (const url of this.#members.splice(0)) if (!this.#listed.includes(url)) this.avoid(url)
      this.#history = undefined
    }
    this.#surveyedAt = now()
    this.#endFirstWait()
  }

  async #list(list: ListMembers): Promise<void> {
    const { view, headers } = await list() ?? {}
    if (!view || !headers) return
    const scheme = this.#listed.every(url => url.startsWith('https:')) ? /^https:\/\//i : /^https?:\/\//i
    this.#members = view.members
      .filter(({ id, url }) => scheme.test(url) && (this.#from === 'nearest' || id === view.leader?.id))
      .map(({ url }) => baseOf(url))
    this.#history = historyOf(headers)
    this.#listedAt = now()
  }

  async #measure(url: string): Promise<void> {
    // The first probe may have had to connect.
    const first = await this.#probe(url)
    const second = first && await this.#probe(url)
    if (!first || !second) {
      this.avoid(url)
      return
    }

    // One slow survey may be a pause of either process, so it takes two to make a node far.
    const known = this.#ready.get(url)
    const roundTrips = [...known?.roundTrips.slice(-2) ?? [], first.roundTrip, second.roundTrip]
    this.#ready.set(url, Object.assign(known ?? { url, reads: 0 }, { id: second.id, roundTrips, probedAt: now() }))
    this.#select()

    // Nodes that are as near may still have to connect. All feeds of a start would otherwise use the first one.
    if (this.#onResult) after(WAIT_FOR_EQUALS, () => this.#endFirstWait())
  }

  async #probe(url: string): Promise<{ id: string, roundTrip: number } | undefined> {
    const [sentAt, end] = [now(), new AbortController()]
    const cancel = after(SURVEY_TIMEOUT, () => end.abort())
    try {
      const response = await this.#fetch(url + PROBE_PATH, { signal: end.signal, cache: 'no-store', redirect: 'error' })
      await response.text()
      const { ok, headers } = response
      const history = historyOf(headers)
      if (ok && history && this.#listed.includes(url)) this.#shown.add(history)
      if (!ok || headers.has('Raft-Slow') || !this.#isOwn(url, headers) || !this.#hasRole(headers)) return undefined
      return { id: headers.get('Raft-Node') ?? url, roundTrip: now() - sentAt }
    } catch {
      return undefined
    } finally {
      cancel()
    }
  }

  #endFirstWait(): void {
    this.#onResult?.()
    this.#onResult = undefined
  }

  #select(): void {
    const ready = [...this.#ready.values()]
    const limit = Math.min(...ready.flatMap(node => node.roundTrips)) + LATENCY_WINDOW

    // A node with two addresses gets one share. The one that it does not advertise may be a load balancer's.
    const near = new Map<string, Reader>()
    for (const node of ready.filter(({ roundTrips }) => Math.min(...roundTrips) <= limit)) {
      if (!near.has(node.id) || this.#members.includes(node.url)) near.set(node.id, node)
    }
    this.#eligible = this.#from === 'listed' ? ready : [...near.values()]
  }
}
