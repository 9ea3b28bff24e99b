import { type Call, jsonOf, type Query, type Reply, segment, textOf } from './calls/call.js'
import type { Dispatcher } from './calls/dispatcher.js'
import { Owner } from './calls/owner.js'
import { hasCode } from './errors.js'
import { duration, read, type ReadOptions, write, type WriteOptions } from './options.js'
import type { Schemas } from './schemas.js'

export const JSON_TYPE = { 'Content-Type': 'application/json' }

export interface Row<T> {
  key: string
  value: T
  /** The revision of its last change, for `ifRevision`. */
  revision: number
}

/** A merge patch (RFC 7396): `null` removes a member. */
export type Patch<T> = T extends readonly unknown[] ? T : T extends object ? { [K in keyof T]?: Patch<T[K]> | null } : T

export interface RowWriteOptions extends WriteOptions {
  /** Writes only if the row is at this revision, or with 0 only if it is absent. Else `precondition-failed`. */
  ifRevision?: number
}

export interface PutOptions extends RowWriteOptions {
  /** The row is deleted after so many milliseconds. */
  ttl?: number
  /** The row is deleted when this lease ends, such as that of a lock. */
  lease?: number
}

export interface RangeOptions extends ReadOptions {
  prefix?: string
  start?: string
  /** It is exclusive. */
  end?: string
  /** Filters of a table, such as `logins:ge:1`. */
  where?: readonly string[]
  order?: 'asc' | 'desc'
  /** The number of rows in one request. The default is 500. */
  pageSize?: number
}

/** What `kv` and the other tables have in common. */
abstract class Rows<Item> {
  readonly #path: string

  /** @internal */
  protected readonly dispatcher: Dispatcher

  /** @internal */
  constructor(dispatcher: Dispatcher, path: string) {
    this.dispatcher = dispatcher
    this.#path = path
  }

  /** The rows of a range, page by page. With a leader, all pages are of one revision. */
  async* list(options: RangeOptions = {}): AsyncGenerator<Item, void> {
    const { prefix, start, end, where, order, pageSize: limit = 500 } = options
    const owner = new Owner(this.dispatcher.tokens)
    let after: string | undefined
    do {
      const call = { ...read(this.#path, options, { prefix, start, end, where, order, limit, after }), owner }
      const page = await this.dispatcher.json<{ items: Item[], next: string | null }>(call)
      yield* page.items
      after = page.next ?? undefined
    } while (after !== undefined)
  }

  async count(options: Omit<RangeOptions, 'order' | 'pageSize'> = {}): Promise<number> {
    const { prefix, start, end, where } = options
    const call = read(this.#path, options, { prefix, start, end, where, count: true })
    return (await this.dispatcher.json<Schemas['Count']>(call)).count
  }

  /** Returns whether there was such a row. */
  async delete(key: string, options: RowWriteOptions = {}): Promise<boolean> {
    const deleted = this.writeRow<Schemas['DeletedTableRow']>('DELETE', key, options, {})
    return Boolean((await unlessAbsent(deleted))?.deleted)
  }

  /** @internal */
  protected async readRow<T>(key: string, options: ReadOptions, decode: (reply: Reply, call: Call) => T) {
    const call = read(`${this.#path}/${segment(key)}`, options)
    const reply = await unlessAbsent(this.dispatcher.send(call))

    // A proxy that compresses makes the ETag weak.
    const revision = Number(/\d+/.exec(reply?.headers.get('ETag') ?? '')?.[0])
    return reply && { key, value: decode(reply, call), revision }
  }

  /** @internal */
  protected async writeRow<T>(method: string, key: string, options: PutOptions, content: Partial<Call>): Promise<T> {
    const { ifRevision } = options
    const headers = {
      ...content.headers,
      'If-Match': ifRevision === undefined || ifRevision === 0 ? undefined : `"${ifRevision}"`,
      'If-None-Match': ifRevision === 0 ? '*' : undefined,
    }
    const path = `${this.#path}/${segment(key)}`
    return this.dispatcher.json(write(method, path, options, { ...content, headers, query: lifetimeOf(options) }))
  }
}

export class Table<T extends object> extends Rows<Row<T> & Omit<Schemas['JsonItem'], 'value'>> {
  readonly #path: string

  /** @internal */
  constructor(dispatcher: Dispatcher, name: string) {
    const path = `/v1/tables/${segment(name)}`
    super(dispatcher, `${path}/rows`)
    this.#path = path
  }

  /** Creates the table, or replaces its definition. */
  async define(definition: Schemas['Definition'] = {}, options: WriteOptions = {}): Promise<Schemas['TableDefined']> {
    return this.dispatcher.json(write('PUT', this.#path, options, json(definition)))
  }

  get(key: string, options: ReadOptions = {}): Promise<Row<T> | undefined> {
    return this.readRow(key, options, (reply, call) => jsonOf(reply, call) as T)
  }

  async put(key: string, value: T, options: PutOptions = {}): Promise<Schemas['Written']> {
    return this.writeRow('PUT', key, options, json(value))
  }

  /** Adds a row under a generated key. */
  async insert(value: T, options: Omit<PutOptions, 'ifRevision'> = {}): Promise<Schemas['Posted']> {
    const content = { ...json(value), query: lifetimeOf(options) }
    return this.dispatcher.json(write('POST', `${this.#path}/rows`, options, content))
  }

  /** Changes some members of a row. It fails with the code `absent` if there is no such row. */
  async patch(key: string, patch: Patch<T>, options: RowWriteOptions = {}): Promise<Schemas['Written']> {
    const headers = { 'Content-Type': 'application/merge-patch+json' }
    return this.writeRow('PATCH', key, options, { ...json(patch), headers })
  }
}

export class KeyValues extends Rows<Schemas['Item']> {
  /** @internal */
  constructor(dispatcher: Dispatcher) {
    super(dispatcher, '/v1/kv')
  }

  /** Reads a value as UTF-8. */
  get(key: string, options: ReadOptions = {}): Promise<Row<string> | undefined> {
    return this.readRow(key, options, textOf)
  }

  getBytes(key: string, options: ReadOptions = {}): Promise<Row<Uint8Array> | undefined> {
    return this.readRow(key, options, reply => reply.body)
  }

  async put(
    key: string, value: string | Uint8Array, options: PutOptions & { contentType?: string } = {},
  ): Promise<Schemas['Written']> {
    const isText = typeof value === 'string'
    const type = options.contentType ?? (isText ? 'text/plain; charset=utf-8' : 'application/octet-stream')

    // A retry must send the same bytes, even if the caller has reused its buffer.
    const body = isText ? value : new Uint8Array(value)
    return this.writeRow('PUT', key, options, { body, headers: { 'Content-Type': type } })
  }
}

const json = (value: unknown) => ({ body: JSON.stringify(value), headers: JSON_TYPE })

const lifetimeOf = ({ ttl, lease }: PutOptions): Query => ({ ttl: duration(ttl), lease })

async function unlessAbsent<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call
  } catch (error) {
    if (hasCode(error, 'absent')) return undefined
    throw error
  }
}
