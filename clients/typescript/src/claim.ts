import { type Checks, number, optionsFrom, rejectSurplus, text } from './arguments/options.js'
import type { Dispatcher } from './calls/dispatcher.js'
import type { Owner } from './calls/owner.js'
import { now } from './calls/time.js'
import { hasCode, RaftClusterError } from './errors.js'
import { keepAlive } from './leases.js'
import { CALL, type CallOptions, duration, json, millisecondsOf } from './options.js'
import type { Schemas } from './schemas.js'

export interface AgainOptions {
  /** The milliseconds until the next attempt. By default the subscription's `retries` decide. */
  after?: number
  /** The cause, which the status and the dead letter show. */
  why?: string
}

const AGAIN: Checks<AgainOptions> = { after: number, why: text }

/** An event that this worker holds. No other worker gets an event of its key meanwhile. */
export interface TakenEvent<T> extends Omit<Schemas['SubscriptionEvent'], 'before' | 'after'> {
  before: T | null
  after: T | null
  /** The row after the change, or before a delete. */
  value: T
  /** Aborts when the claim may have expired, so that another worker may have the event. */
  lost: AbortSignal
  /** Fails this attempt. The event is delivered again, or becomes a dead letter. */
  again(options?: AgainOptions): void
  /** Settles the event as done now. Returns whether the cluster has confirmed that. */
  done(options?: CallOptions): Promise<boolean>
}

/** The response to a take that has events. */
export interface Taken { claim: number, until: string, events: Schemas['SubscriptionEvent'][] }

interface Verdict { list: 'done' | 'release' | 'again', id: string, after?: string, why?: string }

/** The limits of a node. It rejects a whole settlement for a longer pause, in milliseconds. */
const MAXIMUM_PAUSE = 30 * 86_400_000
const MAXIMUM_REASON = 200

/** Whether a failure is due to the state of the cluster or of the identity provider, and not to the request. */
export const isOutage = (error: unknown) => hasCode(error, 'unavailable', 'outcome-unknown', 'no-token')
  || (error instanceof RaftClusterError && error.problem?.retryable === true)

/** The events of one take. It extends their claim, and sends the worker's verdicts in few requests. */
export class Claim<T> {
  readonly events: TakenEvent<T>[]
  readonly #dispatcher: Dispatcher
  readonly #path: string
  readonly #owner: Owner
  readonly #id: number
  readonly #renewal: ReturnType<typeof keepAlive>

  /** The events without a verdict, and whether the worker has begun them. */
  readonly #open: Map<string, boolean>

  /** Verdicts stay here until the cluster has confirmed them. */
  readonly #verdicts: Verdict[] = []
  #settling: Promise<unknown> = Promise.resolve()

  constructor(dispatcher: Dispatcher, path: string, owner: Owner, { claim, until, events }: Taken) {
    this.#dispatcher = dispatcher
    this.#path = path
    this.#owner = owner
    this.#id = claim
    this.#open = new Map(events.map(({ id }) => [id, false]))
    this.#renewal = keepAlive('claim', options => this.#extend(options), millisecondsOf(until), now())
    this.events = events.map(event => this.#handleOf(event))
  }

  get isLost(): boolean {
    return this.#renewal.lost.aborted
  }

  begin({ id }: TakenEvent<T>): void {
    this.#open.set(id, true)
  }

  finish({ id }: { id: string }): void {
    this.#judge({ list: 'done', id })
  }

  /** An event that the worker has begun and left has failed, unless the worker is stopping. The rest are released. */
  async end(isStopping: boolean): Promise<void> {
    this.#renewal.stop()
    for (const [id, isBegun] of this.#open) {
      const why = 'the worker left its loop while it was handling this event'
      this.#judge(isBegun && !isStopping ? { list: 'again', id, why } : { list: 'release', id })
    }
    await this.#settle({}).catch((error: unknown) => {
      if (!isStopping || !hasCode(error, 'signed-out')) throw error
    })
  }

  #handleOf(event: Schemas['SubscriptionEvent']): TakenEvent<T> {
    const [before, after] = [event.before as T | null, event.after as T | null]
    const again = (...given: [AgainOptions?]) => {
      rejectSurplus(given, 1, 'again')
      const { after: pause, why } = optionsFrom(given[0], AGAIN, 'again')
      if (pause !== undefined && (pause < 0 || pause > MAXIMUM_PAUSE)) {
        throw new RangeError(`options.after must be from 0 milliseconds to 30 days, but is ${pause}.`)
      }
      const reason = why?.slice(0, MAXIMUM_REASON).toWellFormed()
      this.#judge({ list: 'again', id: event.id, after: duration(pause), why: reason })
    }
    const done = async (...given: [CallOptions?]) => {
      rejectSurplus(given, 1, 'done')
      const options = optionsFrom(given[0], CALL, 'done')
      this.finish(event)
      return this.#settle(options)
    }
    return { ...event, before, after, value: (after ?? before) as T, lost: this.#renewal.lost, again, done }
  }

  /** The first verdict on an event counts. */
  #judge(verdict: Verdict): void {
    if (this.#open.delete(verdict.id)) this.#verdicts.push(verdict)
  }

  async #extend(options: CallOptions): Promise<number> {
    await this.#settle(options)
    const startedAt = now()
    if (this.#open.size > 0 && !await this.#send('extend', {}, options)) throw new Error('the claim was not extended')
    return startedAt
  }

  /** One settlement is in flight at a time, so that none repeats a verdict that another has just delivered. */
  #settle(options: CallOptions): Promise<boolean> {
    const settle = async () => {
      const sent = [...this.#verdicts]
      if (sent.length === 0) return true
      const lists = Object.entries(Object.groupBy(sent, ({ list }) => list))
        .map(([name, verdicts]) => [name, verdicts.map(({ list, ...rest }) => list === 'again' ? rest : rest.id)])
      if (!await this.#send('settle', Object.fromEntries(lists) as object, options)) return false
      this.#verdicts.splice(0, sent.length)
      return true
    }
    return this.#settling = this.#settling.then(settle, settle)
  }

  /** Returns false if the claim has ended, or the cluster is unreachable. Both requests are safe to repeat. */
  async #send(action: string, body: object, options: CallOptions): Promise<boolean> {
    const call = { method: 'POST', path: `${this.#path}/${action}`, owner: this.#owner, ...options }
    try {
      await this.#dispatcher.send({ ...call, ...json({ claim: this.#id, ...body }, action) })
      return true
    } catch (error) {
      const hasEnded = error instanceof RaftClusterError && [404, 409, 410].includes(error.status ?? 0)
      if (!hasEnded && !isOutage(error) && !hasCode(error, 'handshake-failed')) throw error
      if (hasEnded && this.#open.size > 0) this.#renewal.lose()
      return false
    }
  }
}
