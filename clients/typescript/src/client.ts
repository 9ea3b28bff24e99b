/* eslint-disable prefer-rest-params -- Rest parameters would change the public types. */
import { parseJson } from './arguments/numbers.js'
import {
  callback,
  type Checks,
  flag,
  number,
  optionsFrom,
  rejectSurplus,
  such,
  unchecked,
} from './arguments/options.js'
import { type ClientOptions, Dispatcher } from './calls/dispatcher.js'
import { Session } from './calls/session.js'
import type { ClientStatus } from './calls/status.js'
import { SignedOut, type TokenProvider } from './calls/tokens.js'
import { Elections } from './elections.js'
import { type FeedEvent, type FeedOptions, follow } from './feed.js'
import { KeyValues } from './kv.js'
import { Leases } from './leases.js'
import { acquire, type Lock, type LockOptions } from './locks.js'
import { json, session as checkSession, WRITE, write, type WriteOptions } from './options.js'
import { request, type RequestOptions } from './request.js'
import { Table, type TableOptions } from './rows.js'
import type { Schemas } from './schemas.js'
import { Subscription } from './subscriptions.js'
import { checkOperations } from './transactions.js'

export type { ClientOptions }

/** `NoInfer`, which TypeScript lacks before version 5.4. */
type NotInferred<T> = [T][T extends unknown ? 0 : never]

const checkToken = such('a string or a function', value => !value || ['string', 'function'].includes(typeof value))

/** The constructors that take the unchecked ones reject what they can't use. */
const CLIENT: Checks<ClientOptions> = {
  nodes: unchecked,
  readFrom: unchecked,
  ca: unchecked,
  view: unchecked,
  token: checkToken,
  currentToken: callback,
  onStatus: callback,
  fetch: callback,
  overlapCurrentToken: flag,
  shareCurrentToken: flag,
  hedgeWrites: flag,
  timeout: number,
  silenceTimeout: number,
}

/** A client of one cluster. Share it among all parts of a program. It needs no closing. */
export class RaftCluster {
  /** @internal */
  readonly dispatcher: Dispatcher

  /** The table `kv`, whose values are text or bytes. */
  readonly kv: KeyValues

  readonly leases: Leases
  readonly elections: Elections

  constructor(options: ClientOptions) {
    rejectSurplus(arguments, 1, 'new RaftCluster')
    this.dispatcher = new Dispatcher(optionsFrom(options, CLIENT, 'new RaftCluster'))
    this.kv = new KeyValues(this.dispatcher)
    this.leases = new Leases(this.dispatcher)
    this.elections = new Elections(this.dispatcher)
  }

  /**
   * The session token. Give it to another client, whose `session` reads then see what this one has seen. At a linked
   * site its other reads and its writes of shared tables wait for that too, except for `local` reads.
   */
  get session(): string | undefined {
    return this.dispatcher.session.token
  }

  set session(token: string | undefined) {
    this.dispatcher.session.token = token
  }

  /** Whether the client is online, and its user signed in, as far as its calls and feeds have shown. */
  get status(): ClientStatus {
    return this.dispatcher.status.value
  }

  /**
   * A view of this client for one user. All its calls, feeds, workers and locks carry that user's token and session.
   * It shares this client's connections, so a server creates one for each request.
   */
  as(token: string | TokenProvider, session = new Session()): RaftCluster {
    rejectSurplus(arguments, 2, 'as')
    if (!token) throw new TypeError('A token is required to act as a user.')
    checkToken(token, 'token')
    checkSession(session, 'session')
    return new RaftCluster(this.dispatcher.optionsOfView(token, session))
  }

  /** Call it when the user signs out. It drops what `token` has returned, and ends work whose token was no JWT. */
  forgetToken(): void {
    this.dispatcher.tokens.forget()
  }

  /** The current token, as for a document's WebSocket. Pass a token that a node has rejected to get a new one. */
  token(rejected?: string): Promise<string | undefined> {
    return this.dispatcher.tokens.get(rejected).catch((failure: unknown) => {
      if (!(failure instanceof SignedOut)) throw failure
      this.dispatcher.status.set('signed-out')
      return undefined
    })
  }

  /** A table whose rows are JSON objects. The client does not check that they are of the type `T`. */
  table<T extends object = Record<string, unknown>>(name: string, options?: TableOptions<NotInferred<T>>): Table<T> {
    rejectSurplus(arguments, 2, 'table')
    return new Table<T>(this.dispatcher, name, options)
  }

  /** Runs `then` if all conditions hold, and `else` otherwise, in one revision. */
  async transact(transaction: Schemas['Transaction'], options: WriteOptions = {}): Promise<Schemas['Transacted']> {
    rejectSurplus(arguments, 2, 'transact')
    options = optionsFrom(options, WRITE, 'transact')
    checkOperations(transaction, 'transaction')
    return this.dispatcher.json(write('POST', '/v1/txn', options, json(transaction, 'transaction')))
  }

  /** The change feed: each transaction once and in order, across failures of nodes. It starts with the first `next`. */
  follow<T = Record<string, unknown>>(options: FeedOptions = {}): AsyncGenerator<FeedEvent<T>, void> {
    rejectSurplus(arguments, 1, 'follow')
    return follow(this.dispatcher, options, undefined, parseJson)
  }

  /** A subscription, which need not exist yet. The client does not check that its rows are of the type `T`. */
  subscription<T = Record<string, unknown>>(name: string): Subscription<T> {
    rejectSurplus(arguments, 1, 'subscription')
    return new Subscription(this.dispatcher, name)
  }

  /** Waits for a lock, and renews it until `release`. It fails with the code `held` if the wait ends first. */
  async lock(name: string, options: LockOptions = {}): Promise<Lock> {
    rejectSurplus(arguments, 2, 'lock')
    return acquire(this.dispatcher, name, options)
  }

  /**
   * Calls any route that responds with JSON. A write is retried under one idempotency key. The time of a parameter
   * `wait` adds to the timeout, and a response without a body gives `undefined`.
   */
  async request<T = unknown>(method: string, path: `/${string}`, options: RequestOptions = {}): Promise<T> {
    rejectSurplus(arguments, 3, 'request')
    return request<T>(this.dispatcher, method, path, options)
  }
}
