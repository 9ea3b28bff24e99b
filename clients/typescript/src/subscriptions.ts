/* eslint-disable prefer-rest-params -- Rest parameters would change the public types. */
import { checkDecisive, type Checks, number, optionsFrom, orNull, rejectSurplus, text } from './arguments/options.js'
import { segment } from './calls/call.js'
import type { Dispatcher } from './calls/dispatcher.js'
import { Owner } from './calls/owner.js'
import { backoff, now, sleep } from './calls/time.js'
import { SignedOut } from './calls/tokens.js'
import { Claim, isOutage, type Taken, type TakenEvent } from './claim.js'
import { hasCode, RaftClusterError, unlessAbsent } from './errors.js'
import { CALL, type CallOptions, json, read, waiting, WRITE, writeForResult, type WriteOptions } from './options.js'
import type { Schemas } from './schemas.js'

export interface TakeOptions {
  /** The worker's name, for traces and the logs of proxies. */
  worker?: string
  /** The most events that it claims at once, up to 1,000. The default is 100. */
  most?: number
  /** For how many milliseconds the loop waits for an unreachable cluster before it throws. The default is 300,000. */
  timeout?: number
  /** Ends the loop without an error. An event that the loop's body then abandons does not count as failed. */
  signal?: AbortSignal
}

const TAKE: Checks<TakeOptions> = { ...CALL, worker: text, most: orNull(number) }

/** In milliseconds. The wait of one request is short, because a leader that hangs blocks the worker for so long. */
const MAXIMUM_WAIT = 10_000
const MINIMUM_WAIT = 1000
const USUAL_BATCH_TIME = 1000
const MAXIMUM_BATCH_TIME = 5000

/** Delivers row changes to workers: each at least once, and those of one key in order. */
export class Subscription<T> {
  readonly #dispatcher: Dispatcher
  readonly #path: string

  /** @internal */
  constructor(dispatcher: Dispatcher, name: string) {
    this.#dispatcher = dispatcher
    this.#path = `/v1/subscriptions/${segment(name, 'name')}`
  }

  /** Creates the subscription, or replaces its definition and keeps its progress. */
  async define(
    definition: Schemas['NewSubscription'],
    options: WriteOptions = {},
  ): Promise<Schemas['DefinedSubscription']> {
    rejectSurplus(arguments, 2, 'subscription.define')
    const content = json(definition, 'definition')
    checkDecisive(definition, 'definition')
    const call = writeForResult('PUT', this.#path, optionsFrom(options, WRITE, 'subscription.define'), content)
    return this.#dispatcher.json(call)
  }

  /** Its definition and progress, or `undefined` if it does not exist. */
  async get(options: CallOptions = {}): Promise<Schemas['Subscription'] | undefined> {
    rejectSurplus(arguments, 1, 'subscription.get')
    return unlessAbsent(this.#dispatcher.json(read(this.#path, optionsFrom(options, CALL, 'subscription.get'))))
  }

  /** Deletes it with its progress and dead letters. Returns whether it existed. */
  async delete(options: WriteOptions = {}): Promise<boolean> {
    rejectSurplus(arguments, 1, 'subscription.delete')
    const call = writeForResult('DELETE', this.#path, optionsFrom(options, WRITE, 'subscription.delete'))
    return unlessAbsent(this.#dispatcher.send(call)).then(Boolean)
  }

  /**
   * Yields events without end. An event is done when the loop asks for the next, unless the body has called `again`.
   * If the body throws or leaves the loop, the attempt has failed. The client extends the claim while the body runs.
   */
  async* take(options: TakeOptions = {}): AsyncGenerator<TakenEvent<T>, void> {
    rejectSurplus(arguments, 1, 'subscription.take')
    options = optionsFrom(options, TAKE, 'take')
    const worker = new Worker<T>(this.#dispatcher, this.#path, options)
    for (let size = 1, claim; (claim = await worker.claim(size));) {
      const startedAt = now()
      let count = 0
      try {
        for (const event of claim.events) {
          // Other workers get the rest of a batch for which this one is too slow.
          if (!await worker.mayBegin(claim) || (count > 0 && now() - startedAt > MAXIMUM_BATCH_TIME)) break
          count++
          claim.begin(event)
          yield event
          claim.finish(event)
        }
      } finally {
        await claim.end(options.signal?.aborted ?? false)
      }
      const fitting = Math.floor(count * Math.min(USUAL_BATCH_TIME / (now() - startedAt), 4))
      size = Math.max(1, Math.min(fitting, worker.most))
    }
  }

  /** As `take`, with up to `most` events at once. They are done together, except those whose `again` was called. */
  async* takeBatches(options: TakeOptions = {}): AsyncGenerator<TakenEvent<T>[], void> {
    rejectSurplus(arguments, 1, 'subscription.takeBatches')
    options = optionsFrom(options, TAKE, 'takeBatches')
    const worker = new Worker<T>(this.#dispatcher, this.#path, options)
    for (let claim; (claim = await worker.claim(worker.most));) {
      try {
        if (!await worker.mayBegin(claim)) continue
        for (const event of claim.events) claim.begin(event)
        yield [...claim.events]
        for (const event of claim.events) claim.finish(event)
      } finally {
        await claim.end(options.signal?.aborted ?? false)
      }
    }
  }
}

/** Gets the claims of one loop, as the user who began it. */
class Worker<T> {
  readonly most: number
  readonly #dispatcher: Dispatcher
  readonly #path: string
  readonly #options: TakeOptions
  readonly #owner: Owner
  #hasConnected = false

  constructor(dispatcher: Dispatcher, path: string, options: TakeOptions) {
    this.most = options.most ?? 100
    if (!Number.isInteger(this.most) || this.most < 1 || this.most > 1000) {
      throw new RangeError(`options.most must be an integer from 1 to 1,000, but is ${this.most}.`)
    }
    this.#dispatcher = dispatcher
    this.#path = path
    this.#options = options
    this.#owner = new Owner(dispatcher.tokens)
  }

  /** Waits for events, and returns nothing if the loop is aborted. A claim whose response is lost expires. */
  async claim(most: number): Promise<Claim<T> | undefined> {
    const { worker, signal } = this.#options
    const timeout = this.#options.timeout ?? 300_000
    const wait = Math.max(MINIMUM_WAIT, Math.min(timeout, MAXIMUM_WAIT))
    const call = { method: 'POST', path: `${this.#path}/take`, outlastsLimits: true, signal, owner: this.#owner }
    for (let failures = 0, heardAt = now(); !signal?.aborted;) {
      try {
        const taken = await this.#dispatcher.json<Taken>({ ...call, ...waiting(wait, wait, { worker, most }) })
        this.#hasConnected = true
        if (taken.events.length > 0) return new Claim(this.#dispatcher, this.#path, this.#owner, taken)
        failures = 0
        heardAt = now()
      } catch (error) {
        if (this.#options.signal?.aborted) break
        const mayPass = isOutage(error) || (this.#hasConnected && hasCode(error, 'handshake-failed'))
        if (!mayPass || now() - heardAt >= timeout) throw error
        await sleep(backoff(failures++), signal)
      }
    }
    return undefined
  }

  /** Whether the loop's body may get events that were claimed a while ago. It throws if their user has signed out. */
  async mayBegin(claim: Claim<T>): Promise<boolean> {
    const obstacle = await this.#owner.findObstacle()
    if (this.#options.signal?.aborted) return false
    if (obstacle?.cause instanceof SignedOut) {
      throw new RaftClusterError('signed-out', 'not-applied', obstacle.cause.message, {})
    }
    return !obstacle && !claim.isLost
  }
}
