/* eslint-disable prefer-rest-params -- Rest parameters would change the public types. */
import { optionsFrom, rejectSurplus, text } from './arguments/options.js'
import { bodyFrom } from './arguments/values.js'
import { textOf } from './calls/call.js'
import type { Dispatcher } from './calls/dispatcher.js'
import { History, type HistoryItem, type HistoryOptions, type HistoryPage } from './history.js'
import { PUT, type PutOptions, type ReadOptions, TEXT_TYPE } from './options.js'
import type { RangeOptions } from './ranges.js'
import { type Row, Rows } from './rows.js'
import type { Schemas } from './schemas.js'

const KV_PUT = { ...PUT, contentType: text }

export class KeyValues extends Rows<Schemas['Item'], RangeOptions> {
  readonly #history: History<string>

  /** @internal */
  constructor(dispatcher: Dispatcher) {
    super(dispatcher, '/v1/kv')
    this.#history = new History<string>(dispatcher, '/v1/tables/kv')
  }

  /** Reads a value as UTF-8. */
  async get(key: string, options: ReadOptions = {}): Promise<Row<string> | undefined> {
    rejectSurplus(arguments, 2, 'get')
    return this.readRow(key, options, textOf)
  }

  async getBytes(key: string, options: ReadOptions = {}): Promise<Row<Uint8Array> | undefined> {
    rejectSurplus(arguments, 2, 'getBytes')
    return this.readRow(key, options, reply => reply.body)
  }

  /** The versions and deletes of a row, newest first, as far back as the history is kept. */
  async* history(key: string, options?: HistoryOptions): AsyncGenerator<HistoryItem<string>, void> {
    rejectSurplus(arguments, 2, 'history')
    yield* this.#history.list(key, options)
  }

  /** One page of a row's history, and the revision at which the kept history ends. */
  async historyPage(key: string, options?: HistoryOptions): Promise<HistoryPage<string>> {
    rejectSurplus(arguments, 2, 'historyPage')
    return this.#history.page(key, options)
  }

  async put(
    key: string,
    value: string | Uint8Array,
    options: PutOptions & { contentType?: string } = {},
  ): Promise<Schemas['Written']> {
    rejectSurplus(arguments, 3, 'put')
    options = optionsFrom(options, KV_PUT, 'put')
    const body = bodyFrom(value, 'value')
    const isText = typeof body === 'string'
    const type = options.contentType ?? (isText ? TEXT_TYPE['Content-Type'] : 'application/octet-stream')
    return this.writeRow('PUT', key, options, { body, headers: { 'Content-Type': type } })
  }
}
