import { after, now, within } from './time.js'

/** `cut-off` is a node that responds, but knows no leader. An `impaired` one is slow, or otherwise not ready. */
type Health = 'ready' | 'impaired' | 'cut-off' | 'silent'

const PROBE_TIMEOUT = 5000

/** Round robin passes three probes to two healthy nodes, even if one node is frozen. */
const PROBES_PER_ROUND = 3
const MAXIMUM_INTERVALS_BETWEEN_ROUNDS = 16
export const PROBE_PATH = '/readyz?exclude=store'

/**
 * Chooses the node for all calls of a client, and tells a silent node from a slow one. A node is silent when it leaves
 * a probe without a response while another node responds. So a slow link makes no node silent. Only waiting attempts
 * cause probes.
 */
export class Nodes {
  readonly all: readonly string[]
  /** The cluster that has responded last. Only a client that hedges writes keeps track of it. */
  incarnation: string | undefined
  readonly #fetch: typeof fetch
  readonly #interval: number
  readonly #heardAt = new Map<string, number>()
  readonly #suspects = new Set<string>()
  readonly #checks = new Map<string, Promise<boolean>>()
  readonly #names = new Set<string>()
  #rounds = 0
  #nextRoundAt = 0
  #nextSearchAt = 0
  #current: string

  constructor(urls: readonly string[], silenceTimeout: number, send: typeof fetch) {
    this.all = [...new Set(urls.map(baseOf))]
    if (this.all[0] === undefined) throw new RangeError('A client needs the URL of at least one node.')
    this.#current = this.all[0]
    this.#interval = silenceTimeout / 2
    this.#fetch = send
  }

  /** The client stays with a node until that fails. Any node forwards to the leader. */
  get current(): string {
    return this.#current
  }

  /** Many calls may fail at one node, and only the first of them moves the client on. */
  leave(node: string): void {
    this.#suspects.add(node)
    if (node === this.#current) this.#current = this.all[(this.all.indexOf(node) + 1) % this.all.length] ?? node
  }

  /** Leaves a node that reports a slow disk, once a probe has found a better one. */
  leaveSlow(node: string): void {
    if (node !== this.#current || now() < this.#nextSearchAt) return
    this.#nextSearchAt = now() + PROBE_TIMEOUT
    for (const other of this.all.filter(each => each !== node)) {
      void this.#probe(other, AbortSignal.timeout(PROBE_TIMEOUT)).then(health => {
        if (health === 'ready' && this.#current === node) this.#current = other
      })
    }
  }

  hasAlternative(node: string): boolean {
    return this.all.some(other => other !== node)
  }

  /**
   * Whether this is the only URL, and two different nodes have responded to its probes. Only then can another request
   * escape a frozen node. Asking starts those probes, less and less often.
   */
  isBalancer(node: string): boolean {
    if (this.hasAlternative(node)) return false
    if (this.#names.size < 2 && now() >= this.#nextRoundAt) {
      this.#nextRoundAt = now() + this.#interval * Math.min(++this.#rounds, MAXIMUM_INTERVALS_BETWEEN_ROUNDS)
      for (let i = 0; i < PROBES_PER_ROUND; i++) void this.#probe(node, AbortSignal.timeout(PROBE_TIMEOUT))
    }
    return this.#names.size > 1
  }

  heard(node: string): void {
    this.#heardAt.set(node, now())
    this.#suspects.delete(node)
  }

  /** Whether a node that responds has lost its leader, while another node has one. */
  async isCutOff(node: string): Promise<boolean> {
    return this.hasAlternative(node) && this.#check(node)
  }

  /**
   * Calls an action if a node falls silent. Returns the function that ends the watch.
   * @param patience For how many milliseconds silence is expected, unless another call fails at the node.
   */
  watch(node: string, onSilent: () => void, patience: number): () => void {
    if (!this.hasAlternative(node)) return this.#watchBalancer(node, onSilent, patience)
    const expectedUntil = now() + patience
    let isOver = false
    const next = (isSilent: boolean) => {
      if (isOver) return
      if (isSilent) onSilent()
      else cancel = after(this.#interval, tick)
    }
    const tick = () => {
      const isExpected = now() < expectedUntil && !this.#suspects.has(node)
      const left = isExpected ? this.#interval : this.#interval - this.#quietFor(node)
      if (left > 0) cancel = after(left, tick)
      else void this.#check(node).then(next)
    }
    let cancel = after(this.#interval, tick)
    return () => {
      isOver = true
      cancel()
    }
  }

  /** Probes can't reach the node behind a load balancer, so its missing progress notice must do. */
  #watchBalancer(node: string, onSilent: () => void, patience: number): () => void {
    if (patience === 0) return () => undefined
    const tick = () => {
      if (this.isBalancer(node)) onSilent()
      else cancel = after(this.#interval, tick)
    }
    let cancel = after(patience, tick)
    return () => cancel()
  }

  #quietFor(node: string): number {
    return now() - (this.#heardAt.get(node) ?? -Infinity)
  }

  /** All attempts that wait at a node share one check. */
  #check(node: string): Promise<boolean> {
    const check = this.#checks.get(node) ?? this.#isSilent(node).finally(() => this.#checks.delete(node))
    this.#checks.set(node, check)
    return check
  }

  async #isSilent(node: string): Promise<boolean> {
    const startedAt = now()
    const end = new AbortController()
    const cancel = after(this.#interval + PROBE_TIMEOUT, () => end.abort())
    try {
      const probe = this.#probe(node, end.signal)
      const health = await within(probe, this.#interval)
      if (health === 'ready' || health === 'impaired') return false

      const askedAt = now()
      const witnesses = this.all.filter(other => other !== node).map(async other => {
        const witness = await this.#probe(other, end.signal)
        if (witness === 'silent' || witness === health) throw new Error(`${other} is no better`)
      })
      if (!await Promise.any(witnesses).then(() => true, () => false)) return false
      if (health === 'cut-off') return true

      // The slower the witness was, the longer the suspect gets.
      await within(probe, (now() - askedAt) * 2)
      return this.#quietFor(node) > now() - startedAt
    } finally {
      cancel()
      end.abort()
    }
  }

  async #probe(node: string, signal: AbortSignal): Promise<Health> {
    try {
      const response = await this.#fetch(node + PROBE_PATH, { signal, cache: 'no-store' })
      const checks = await response.text()

      // A proxy sends these for a node that it can't reach.
      if (response.status === 502 || response.status === 504) return 'silent'
      this.heard(node)
      const name = response.headers.get('Raft-Node')
      if (name) this.#names.add(name)
      if (checks.includes('[-]leader:')) return 'cut-off'
      return response.ok && !response.headers.has('Raft-Slow') ? 'ready' : 'impaired'
    } catch {
      return 'silent'
    }
  }
}

export function baseOf(url: string): string {
  if (!/^https?:\/\//i.test(url)) throw new RangeError(`A node's URL must begin with http:// or https://: ${url}`)
  const { origin, pathname } = new URL(url)
  return origin + pathname.replace(/\/+$/, '')
}
