import type { Problem } from '../schemas.js'
import { type Attempt, type Reply, textOf } from './call.js'
import type { Nodes } from './nodes.js'
import { after, now, onAbort } from './time.js'
import { watchConnectErrors, whyNotSent } from './tls.js'

/** The default of `--feed-progress`, and how late a notice may be, in milliseconds. */
const PROGRESS_INTERVAL = 5000
const PROGRESS_DELAY = 1500

/** One request to one node. Its timeout measures silence, so a transfer continues while bytes flow. */
export class Exchange {
  readonly #end = new AbortController()
  readonly #nodes: Nodes
  readonly #node: string
  readonly #idleTimeout: number
  readonly #unlink: () => void

  /** The longest pause that a feed has shown to be usual. Undefined for other responses. */
  #usualPause: number | undefined

  constructor(nodes: Nodes, node: string, idleTimeout: number, signal: AbortSignal | undefined) {
    this.#nodes = nodes
    this.#node = node
    this.#idleTimeout = idleTimeout
    this.#unlink = onAbort(signal, () => this.#end.abort(signal?.reason))
  }

  /** With `streams`, the body of a 200 is left to the caller, who must close it. */
  async run(send: (signal: AbortSignal) => Promise<Response>, streams: boolean, hasProgress = false): Promise<Attempt> {
    watchConnectErrors()
    try {
      const { status, headers, body } = await this.#receive(send(this.#end.signal))
      const reader = body?.getReader()
      const read = async () => reader && (await this.#receive(reader.read())).value
      if (streams && status === 200) {
        if (hasProgress) this.#usualPause = PROGRESS_INTERVAL
        const stream = { read, close: () => this.#close() }
        return { kind: 'reply', reply: { status, headers, body: new Uint8Array(), stream } }
      }

      const chunks = []
      for (let chunk; (chunk = await read());) chunks.push(chunk)
      this.#unlink()
      const reply = { status, headers, body: concat(chunks) }
      return { kind: 'reply', reply: { ...reply, problem: problemOf(reply) } }
    } catch (cause) {
      this.#close()
      const reason = whyNotSent(cause)
      return reason ? { kind: 'not-sent', cause, isHandshake: reason === 'handshake' } : { kind: 'lost', cause }
    }
  }

  #close(): void {
    this.#unlink()
    this.#end.abort()
  }

  /** Timers run only during a read, so a caller may take its time between two chunks. */
  async #receive<T>(bytes: Promise<T>): Promise<T> {
    const [startedAt, pause] = [now(), this.#usualPause]
    const onSilent = () => this.#end.abort(new Error('the node is silent, or has lost the others'))
    const timers = [
      after(this.#idleTimeout, () => this.#end.abort(new Error('no response came in time'))),
      this.#nodes.watch(this.#node, onSilent, pause === undefined ? 0 : pause + PROGRESS_DELAY),
    ]
    try {
      const received = await bytes
      if (pause !== undefined) this.#usualPause = Math.max(pause, now() - startedAt)
      this.#nodes.heard(this.#node)
      return received
    } finally {
      for (const cancel of timers) cancel()
    }
  }
}

function concat(chunks: Uint8Array[]): Uint8Array {
  const all = new Uint8Array(chunks.reduce((length, chunk) => length + chunk.length, 0))
  let offset = 0
  for (const chunk of chunks) {
    all.set(chunk, offset)
    offset += chunk.length
  }
  return all
}

/** A proxy's error page is no problem of a node. */
function problemOf(reply: Reply): Problem | undefined {
  if (reply.status < 400) return undefined
  try {
    const problem = JSON.parse(textOf(reply)) as Partial<Problem>
    if (!problem.code || !problem.outcome) return undefined

    // An outcome of a later release vouches for nothing.
    const isKnown = ['applied', 'not-applied'].includes(problem.outcome)
    return { ...problem, outcome: isKnown ? problem.outcome : 'unknown' } as Problem
  } catch {
    return undefined
  }
}
