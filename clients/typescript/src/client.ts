import * as checks from './arguments/options.js'
import { jsonFrom, textFrom } from './arguments/values.js'
import { type ClientOptions, Dispatcher } from './calls/dispatcher.js'
import { Session } from './calls/session.js'
import type { ClientStatus } from './calls/status.js'
import { SignedOut, type TokenProvider } from './calls/tokens.js'
import { type FeedEvent, type FeedOptions, follow } from './feed.js'
import { acquire, type Lock, type LockOptions } from './locks.js'
import { json, JSON_TYPE, read, type ReadOptions, write, type WriteOptions } from './options.js'
import { KeyValues, Table, type TableOptions } from './rows.js'
import type { Schemas } from './schemas.js'

export type { ClientOptions }

/** `NoInfer`, which TypeScript lacks before version 5.4. */
type NotInferred<T> = [T][T extends unknown ? 0 : never]

export interface RequestOptions extends ReadOptions, WriteOptions {
  /** It is sent as JSON. */
  body?: unknown
  headers?: Record<string, string>
}

/** A client of one cluster. Share it among all parts of a program. It needs no closing. */
export class RaftCluster {
  /** @internal */
  readonly dispatcher: Dispatcher

  /** The table `kv`, whose values are text or bytes. */
  readonly kv: KeyValues

  constructor(options: ClientOptions) {
    this.dispatcher = new Dispatcher(checks.optionsFrom(options, checks.CLIENT, 'new RaftCluster'))
    this.kv = new KeyValues(this.dispatcher)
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
   * A view of this client for one user. All its calls, feeds and locks carry that user's token and session. It shares
   * this client's connections, so a server creates one for each request.
   */
  as(token: string | TokenProvider, session = new Session()): RaftCluster {
    if (!token) throw new TypeError('A token is required to act as a user.')
    checks.token(token, 'token')
    checks.session(session, 'session')
    return new RaftCluster(this.dispatcher.optionsOfView(token, session))
  }

  /** Drops what the callback `token` has returned. Call it when the user signs out. `currentToken` needs no call. */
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
    return new Table<T>(this.dispatcher, name, options)
  }

  /** Runs `then` if all conditions hold, and `else` otherwise, in one revision. */
  async transact(transaction: Schemas['Transaction'], options: WriteOptions = {}): Promise<Schemas['Transacted']> {
    options = checks.optionsFrom(options, checks.WRITE, 'transact')
    return this.dispatcher.json(write('POST', '/v1/txn', options, json(transaction, 'transaction')))
  }

  /** The change feed: each transaction once and in order, across failures of nodes. It starts with the first `next`. */
  follow<T = Record<string, unknown>>(options: FeedOptions = {}): AsyncGenerator<FeedEvent<T>, void> {
    return follow(this.dispatcher, options)
  }

  /** Waits for a lock, and renews it until `release`. It fails with the code `held` if the wait ends first. */
  lock(name: string, options: LockOptions = {}): Promise<Lock> {
    return acquire(this.dispatcher, name, options)
  }

  /** Calls any route that responds with JSON. A write is retried under one idempotency key. */
  async request<T = unknown>(method: string, path: `/${string}`, options: RequestOptions = {}): Promise<T> {
    options = checks.optionsFrom(options, checks.REQUEST, 'request')

    // Another beginning would change the host that gets the token.
    if (!textFrom(path, 'path').startsWith('/')) throw new RangeError(`A path must begin with a slash: ${path}`)
    const body = options.body === undefined ? undefined : jsonFrom(options.body, 'options.body')
    const verb = textFrom(method, 'method').toUpperCase()
    const call = verb === 'GET' ? read(path, options) : write(verb, path, options, { body })
    return this.dispatcher.json({ ...call, headers: { ...call.headers, ...(body && JSON_TYPE), ...options.headers } })
  }
}
