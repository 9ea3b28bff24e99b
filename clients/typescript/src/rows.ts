/* eslint-disable prefer-rest-params -- Rest parameters would change the public types. */
import { parseJson } from './arguments/numbers.js'
import { type Checks, flag, number, optionsFrom, rejectSurplus, texts } from './arguments/options.js'
import { isObject, textFrom, wrongType } from './arguments/values.js'
import { type Call, jsonOf, type Reply, revisionOf, segment } from './calls/call.js'
import type { Dispatcher } from './calls/dispatcher.js'
import { Owner } from './calls/owner.js'
import { backoff, sleep } from './calls/time.js'
import { dateFrom } from './dates.js'
import { unlessAbsent } from './errors.js'
import { operand } from './filters.js'
import { History, type HistoryItem, type HistoryOptions, type HistoryPage } from './history.js'
import { type IndexDefinition, Indexes } from './indexes.js'
import {
  conditionOf,
  duration,
  json,
  LIFETIME,
  lifetimeOf,
  PUT,
  type PutOptions,
  READ,
  type ReadOptions,
  readRows,
  ROW_WRITE,
  type RowWriteOptions,
  WRITE,
  write,
  writeForResult,
  type WriteOptions,
} from './options.js'
import { type Patch, type PatchSteps, stepsOf } from './patches.js'
import {
  type ColumnOptions,
  type Folder,
  PAGE,
  type Page,
  type PartialItem,
  queryOf,
  RANGE,
  type Range,
  type RangeOptions,
  type TableRangeOptions,
} from './ranges.js'
import type { Schemas } from './schemas.js'
import { RowSteps } from './steps.js'
import { UPDATE, update, type UpdateOptions } from './update.js'

/** A table's definition with its indexes. */
export type TableSchema<T> = Schemas['Definition'] & { indexes?: readonly (IndexDefinition<T> & { name: string })[] }

export interface Row<T> {
  key: string
  value: T
  /** The revision of its last change, for `ifRevision`. */
  revision: number
}

export interface TableOptions<T> {
  /** The columns that are read as a `Date`. It shows milliseconds, and keeps the microseconds until it is changed. */
  dates?: readonly (keyof T & string)[]
}

const TABLE: Checks<TableOptions<never>> = { dates: texts }
const INSERT = { ...WRITE, ...LIFETIME }
const ENSURE = { ...WRITE, dryRun: flag }
const ADD_COLUMN = { ...WRITE, erase: flag }

/** Only a leaderless table accepts a patch with a `ttl`. */
const PATCH = { ...ROW_WRITE, ttl: number }

/** An item with only some columns has no `value`, which a program could write back and so erase the others. */
function asPartial(item: unknown): unknown {
  const { value, ...rest } = item as { value?: unknown }
  return value === undefined ? item : { ...rest, columns: value }
}

/** What `kv` and the other tables have in common. */
export abstract class Rows<Item, Options extends Range, Column extends string = never> {
  readonly #path: string

  /** @internal */
  protected readonly dispatcher: Dispatcher

  /** @internal */
  constructor(dispatcher: Dispatcher, path: string) {
    this.dispatcher = dispatcher
    this.#path = path
  }

  /** Some columns of the rows of one level, and its folders, page by page. */
  list<Chosen extends Column>(
    options: Options & ColumnOptions<Chosen> & { separator: string },
  ): AsyncGenerator<PartialItem<Item, Chosen> | Folder, void>
  /** Some columns of the rows of a range, page by page. */
  list<Chosen extends Column>(options: Options & ColumnOptions<Chosen>): AsyncGenerator<PartialItem<Item, Chosen>, void>
  /** The rows and folders of one level, page by page. */
  list(options: Options & { separator: string }): AsyncGenerator<Item | Folder, void>
  /** The rows of a range, page by page. With a leader, all pages are of one revision. */
  list(options?: RangeOptions | Options): AsyncGenerator<Item, void>
  async* list(options?: RangeOptions | Options): AsyncGenerator<unknown, void> {
    rejectSurplus(arguments, 1, 'list')
    const range = optionsFrom(options, RANGE, 'list')
    const owner = new Owner(this.dispatcher.tokens)
    let after: string | undefined
    do {
      const page = await this.#page({ ...range, after }, owner)
      yield* page.items
      after = page.next
    } while (after !== undefined)
  }

  /** One page of `pageSize` folders and rows, with some of their columns. */
  page<Chosen extends Column>(
    options: Options & ColumnOptions<Chosen> & { separator: string, after?: string },
  ): Promise<Page<PartialItem<Item, Chosen> | Folder>>
  /** One page of `pageSize` rows, with some of their columns. */
  page<Chosen extends Column>(
    options: Options & ColumnOptions<Chosen> & { after?: string },
  ): Promise<Page<PartialItem<Item, Chosen>>>
  /** One page of `pageSize` rows and folders. */
  page(options: Options & { separator: string, after?: string }): Promise<Page<Item | Folder>>
  /** One page of `pageSize` rows. */
  page(options?: Options & { after?: string }): Promise<Page<Item>>
  async page(options?: Options & { after?: string }): Promise<Page<unknown>> {
    rejectSurplus(arguments, 1, 'page')
    return this.#page(optionsFrom(options, PAGE, 'page'))
  }

  async #page(options: Range & { after?: string }, owner?: Owner): Promise<Page<unknown>> {
    const { sort, order, pageSize: limit = 500, after } = options
    const columns = options.columns ? JSON.stringify(options.columns) : undefined
    const query = { ...queryOf(options), sort, columns, order, limit, after }
    const call = { ...readRows(this.#path, options, query), owner }
    const { items, next } = await this.dispatcher.json<{ items: Item[], next: string | null }>(call)
    const rows = items.map(item => this.revived(item))
    return { items: columns ? rows.map(asPartial) : rows, next: next ?? undefined }
  }

  /** @internal */
  protected revived(item: Item): Item {
    return item
  }

  async count(
    options?: Omit<RangeOptions, 'order' | 'pageSize'> | Omit<Options, 'order' | 'pageSize'>,
  ): Promise<number> {
    rejectSurplus(arguments, 1, 'count')
    const range = optionsFrom(options, RANGE, 'count') as Range
    const call = readRows(this.#path, range, { ...queryOf(range), count: true })
    return (await this.dispatcher.json<Schemas['Count']>(call)).count
  }

  /** Returns whether there was such a row. */
  async delete(key: string, options: RowWriteOptions = {}): Promise<boolean> {
    rejectSurplus(arguments, 2, 'delete')
    options = optionsFrom(options, ROW_WRITE, 'delete')
    const deleted = this.writeRow<Schemas['DeletedTableRow']>('DELETE', key, options, {})
    return Boolean((await unlessAbsent(deleted))?.deleted)
  }

  /**
   * Makes a row expire `ttl` milliseconds from now, or with `Infinity` never, and keeps its value. It fails with the
   * code `absent` if there is no such row.
   */
  async touch(key: string, ttl: number, options: RowWriteOptions = {}): Promise<Schemas['Written']> {
    rejectSurplus(arguments, 3, 'touch')
    ttl = number(ttl, 'ttl')
    const query = { ttl: ttl === Infinity ? 'never' : duration(ttl) }
    return this.writeRow('PATCH', key, optionsFrom(options, ROW_WRITE, 'touch'), { query })
  }

  /** @internal */
  protected async readRow<T>(key: string, options: ReadOptions, decode: (reply: Reply, call: Call) => T) {
    const call = readRows(this.pathOf(key), optionsFrom(options, READ, 'get'))
    const reply = await unlessAbsent(this.dispatcher.send(call))
    return reply && { key, value: decode(reply, call), revision: revisionOf(reply) }
  }

  /** @internal */
  protected async writeRow<T>(method: string, key: string, options: PutOptions, content: Partial<Call>): Promise<T> {
    const headers = { ...content.headers, ...conditionOf(options.ifRevision) }
    const path = this.pathOf(key)
    return this.dispatcher.json(write(method, path, options, { query: lifetimeOf(options), ...content, headers }))
  }

  /** @internal */
  protected pathOf(key: string): string {
    return `${this.#path}/${segment(key, 'key')}`
  }
}

type TableItem<T> = Row<T> & Omit<Schemas['JsonItem'], 'value'>

export class Table<T extends object> extends Rows<TableItem<T>, TableRangeOptions<T>, keyof T & string> {
  readonly #name: string
  readonly #path: string
  readonly #dates: readonly string[]
  readonly #history: History<T>

  readonly indexes: Indexes<T>

  /** @internal */
  constructor(dispatcher: Dispatcher, name: string, options?: TableOptions<T>) {
    const path = `/v1/tables/${segment(name, 'name')}`
    super(dispatcher, `${path}/rows`)
    this.#name = textFrom(name, 'name')
    this.#path = path
    this.#dates = optionsFrom(options, TABLE, 'table').dates ?? []
    this.#history = new History<T>(dispatcher, path, row => this.#withDates(row))
    this.indexes = new Indexes(dispatcher, `${path}/indexes`)
  }

  /**
   * Creates the table, or adds the columns and indexes that it lacks, and waits until those are built. It never drops,
   * narrows or erases, so call it at each start. A contradiction or a failed index throws `table-conflict`.
   */
  async ensure(
    schema: TableSchema<T> = {},
    options: WriteOptions & { dryRun?: boolean } = {},
  ): Promise<Schemas['TableEnsured']> {
    rejectSurplus(arguments, 2, 'ensure')
    options = optionsFrom(options, ENSURE, 'ensure')
    const content = { ...json(schema, 'schema'), query: { 'dry-run': options.dryRun ? 'true' : undefined } }
    const path = `${this.#path}/ensure`
    const send = () => this.dispatcher.json<Schemas['TableEnsured']>(writeForResult('POST', path, options, content))
    let result = await send()
    for (let round = 0; result.building.length > 0 && !options.dryRun; round++) {
      await sleep(backoff(round), options.signal)
      const next = await send()
      const warnings = [...new Set([...result.warnings, ...next.warnings])]
      result = { ...next, changes: [...result.changes, ...next.changes], warnings }
    }
    return result
  }

  /** Creates the table, or replaces its definition. One that drops or narrows columns throws. */
  async define(definition: Schemas['Definition'] = {}, options: WriteOptions = {}): Promise<Schemas['TableDefined']> {
    rejectSurplus(arguments, 2, 'define')
    options = optionsFrom(options, WRITE, 'define')
    return this.dispatcher.json(writeForResult('PUT', this.#path, options, json(definition, 'definition')))
  }

  /**
   * Adds a column, or changes the one of that name. The others stay. With `erase`, a new column starts empty even if a
   * definition had only omitted it.
   */
  async addColumn(
    { name, ...column }: Schemas['Column'],
    options: WriteOptions | WriteOptions & { erase?: boolean } = {},
  ): Promise<Schemas['Table']> {
    rejectSurplus(arguments, 2, 'addColumn')
    options = optionsFrom(options, ADD_COLUMN, 'addColumn')
    const content = { ...json(column, 'column'), query: 'erase' in options && options.erase ? { erase: 'true' } : {} }
    const path = `${this.#path}/columns/${segment(name, 'column.name')}`
    return this.dispatcher.json(writeForResult('PUT', path, options, content))
  }

  async dropColumn(name: string, options: WriteOptions = {}): Promise<Schemas['Table']> {
    rejectSurplus(arguments, 2, 'dropColumn')
    options = optionsFrom(options, WRITE, 'dropColumn')
    return this.dispatcher.json(writeForResult('DELETE', `${this.#path}/columns/${segment(name, 'name')}`, options))
  }

  /** Builds conditions and operations on a row, for `transact`. */
  row(key: string): RowSteps<T> {
    // `keys.map(table.row, table)` passes an index and the keys.
    rejectSurplus(arguments, Array.isArray(arguments[2]) ? 3 : 1, 'row')
    return new RowSteps(this.#name, key, (value, argument) => this.#checkDates(value, argument))
  }

  async get(key: string, options: ReadOptions = {}): Promise<Row<T> | undefined> {
    rejectSurplus(arguments, 2, 'get')
    return this.readRow(key, options, (reply, call) => this.#withDates(jsonOf(reply, call, parseJson) as T))
  }

  /** The versions and deletes of a row, newest first, as far back as the history is kept. */
  async* history(key: string, options?: HistoryOptions): AsyncGenerator<HistoryItem<T>, void> {
    rejectSurplus(arguments, 2, 'history')
    yield* this.#history.list(key, options)
  }

  /** One page of a row's history, and the revision at which the kept history ends. */
  async historyPage(key: string, options?: HistoryOptions): Promise<HistoryPage<T>> {
    rejectSurplus(arguments, 2, 'historyPage')
    return this.#history.page(key, options)
  }

  async put(key: string, value: T, options: PutOptions = {}): Promise<Schemas['Written']> {
    rejectSurplus(arguments, 3, 'put')
    return this.writeRow('PUT', key, optionsFrom(options, PUT, 'put'), this.#json(value, 'value'))
  }

  /** Adds a row under a generated key. */
  async insert(value: T, options: Omit<PutOptions, 'ifRevision'> = {}): Promise<Schemas['Posted']> {
    rejectSurplus(arguments, 2, 'insert')
    options = optionsFrom(options, INSERT, 'insert')
    const content = { ...this.#json(value, 'value'), query: lifetimeOf(options) }
    return this.dispatcher.json(writeForResult('POST', `${this.#path}/rows`, options, content))
  }

  /**
   * Changes some fields of a row, by a merge patch or by steps: `steps => steps.set(['lines', 0, 'count'], 2)`.
   * It fails with the code `absent` if there is no such row.
   */
  async patch(
    key: string,
    patch: Patch<T> | ((steps: PatchSteps<T>) => unknown),
    options: RowWriteOptions = {},
  ): Promise<Schemas['Written']> {
    rejectSurplus(arguments, 3, 'patch')
    const changes = typeof patch === 'function' ? stepsOf(patch as (steps: PatchSteps<T>) => unknown) : patch
    const headers = { 'Content-Type': 'application/merge-patch+json' }
    options = optionsFrom(options, PATCH, 'patch')
    return this.writeRow('PATCH', key, options, { ...this.#json(changes, 'patch'), headers })
  }

  /**
   * Reads a row, changes it, and writes it back, retrying until `timeout` if another client has changed it meanwhile.
   * The row keeps its lease or TTL, and the stored form of all that did not change. A leaderless table rejects this.
   * @param change Gets the row's value, or `undefined` if there is none, and may be called several times. It returns
   * the whole new value, or changes its argument in place. If it does neither, nothing is written.
   * @returns The row as it was written, or `undefined` if nothing was written.
   */
  update(key: string, change: (value: T | undefined) => T | Promise<T>, options?: UpdateOptions): Promise<Row<T>>
  update(
    // eslint-disable-next-line @typescript-eslint/no-invalid-void-type -- A change in place returns nothing.
    key: string, change: (value: T | undefined) => T | void | Promise<T | void>, options?: UpdateOptions,
  ): Promise<Row<T> | undefined>
  async update(key: string, change: (value: T | undefined) => unknown, options?: UpdateOptions) {
    rejectSurplus(arguments, 3, 'update')
    if (typeof change !== 'function') throw wrongType('change', 'a function', change)
    const revive = (row: T) => this.#withDates(row)
    const row = await update(this.dispatcher, this.pathOf(key), revive, change, optionsFrom(options, UPDATE, 'update'))
    return row && { key, ...row }
  }

  /** @internal */
  protected override revived(item: TableItem<T>): TableItem<T> {
    return item.folder ? item : { ...item, value: this.#withDates(item.value) }
  }

  #withDates(row: T): T {
    const members = row as Record<string, unknown>
    for (const column of this.#dates) {
      if (typeof members[column] === 'string') members[column] = dateFrom(members[column])
    }
    return row
  }

  #json(row: unknown, argument: string) {
    return json(this.#checkDates(row, argument), argument)
  }

  /** An invalid `Date` in these columns is a `RangeError`, as in a filter. */
  #checkDates<V>(row: V, argument: string): V {
    if (!isObject(row) || Array.isArray(row)) return row
    for (const column of this.#dates) operand((row as Record<string, unknown>)[column] ?? null, `${argument}.${column}`)
    return row
  }
}
