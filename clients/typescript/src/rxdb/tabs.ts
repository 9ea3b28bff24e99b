import { randomId } from '../calls/call.js'
import { onAbort, within } from '../calls/time.js'

/** After so many milliseconds a request is sent again, because the leading tab may have changed. */
const REPEAT = 1000

interface Request {
  id: string
  action: string
  argument: string
}

type Result<Action> = Action extends (argument: string) => Promise<infer Value> ? Value : never

type Response = { id: string, result: unknown } | { id: string, error: string }

/** RxDB replicates in one tab of a database. This runs the actions of the other tabs there. */
export class Tabs<Actions extends Record<string, (argument: string) => Promise<unknown>>> {
  readonly #actions: Actions
  readonly #started: Promise<unknown>
  readonly #signal: AbortSignal
  readonly #channel: BroadcastChannel | undefined
  readonly #waiting = new Map<string, (response: Response) => void>()
  readonly #serving = new Set<string>()
  #leads = false

  /** @param name The same in all tabs; undefined for a database that has only one. */
  constructor(name: string | undefined, actions: Actions, started: Promise<unknown>, signal: AbortSignal) {
    this.#actions = actions
    this.#started = started.then(() => this.#leads = true, () => this.#leads = true)
    this.#signal = signal
    if (name === undefined || typeof BroadcastChannel === 'undefined') return
    const channel = this.#channel = new BroadcastChannel(name)
    channel.onmessage = ({ data }: MessageEvent<Request | Response>) => {
      if ('action' in data) void this.#serve(data)
      else this.#waiting.get(data.id)?.(data)
    }

    // The channel must not keep Node.js running.
    (channel as { unref?: () => void }).unref?.()
    onAbort(signal, () => channel.close())
  }

  async run<Name extends keyof Actions & string>(action: Name, argument = ''): Promise<Result<Actions[Name]>> {
    const id = randomId()
    const responded = new Promise<Response>(resolve => this.#waiting.set(id, resolve))
    try {
      while (this.#channel && !this.#leads) {
        if (this.#signal.aborted) throw new Error('the replication has stopped')
        this.#channel.postMessage({ id, action, argument } satisfies Request)
        const response = await within(Promise.race([responded, this.#started.then(() => undefined)]), REPEAT)
        if (response && 'error' in response) throw new Error(response.error)
        if (response) return response.result as Result<Actions[Name]>
      }
    } finally {
      this.#waiting.delete(id)
    }
    await this.#started
    return await this.#actions[action]?.(argument) as Result<Actions[Name]>
  }

  async #serve({ id, action, argument }: Request): Promise<void> {
    if (!this.#leads || this.#serving.has(id)) return
    this.#serving.add(id)
    const response = await this.#actions[action]?.(argument)
      .then(result => ({ id, result }), (error: unknown) => ({ id, error: String(error) }))
    this.#serving.delete(id)
    if (response && !this.#signal.aborted) this.#channel?.postMessage(response)
  }
}
