import { type Checks, id, optionsFrom } from './arguments/options.js'
import { segment } from './calls/call.js'
import type { Dispatcher } from './calls/dispatcher.js'
import { Owner } from './calls/owner.js'
import { READ, type ReadOptions, readRows } from './options.js'
import type { Schemas } from './schemas.js'

export interface HistoryOptions extends ReadOptions {
  /** The revision to begin at. The default is the newest. */
  revision?: number
}

/** One change of a row. A delete has no value. */
export type HistoryItem<T> = Omit<Schemas['HistoryItem'], 'value'> & { value?: T }

export interface HistoryPage<T> {
  /** The changes, newest first. */
  items: HistoryItem<T>[]
  /** The `revision` of the next page. It is undefined on the last page. */
  next: number | undefined
  /** The history before this revision was compacted. */
  oldestRevision: number
}

const HISTORY: Checks<HistoryOptions> = { ...READ, revision: id }

/** Reads the history of the rows of one table. */
export class History<T> {
  readonly #dispatcher: Dispatcher
  readonly #path: string
  readonly #revive: (value: T) => T

  /** @internal */
  constructor(dispatcher: Dispatcher, tablePath: string, revive: (value: T) => T = value => value) {
    this.#dispatcher = dispatcher
    this.#path = `${tablePath}/history`
    this.#revive = revive
  }

  async* list(key: string, options?: HistoryOptions): AsyncGenerator<HistoryItem<T>, void> {
    const read = optionsFrom(options, HISTORY, 'history', 'revision')
    const owner = new Owner(this.#dispatcher.tokens)
    let { revision } = read
    do {
      const page = await this.#page(key, { ...read, revision }, owner)
      yield* page.items
      revision = page.next
    } while (revision !== undefined)
  }

  async page(key: string, options?: HistoryOptions): Promise<HistoryPage<T>> {
    return this.#page(key, optionsFrom(options, HISTORY, 'historyPage', 'revision'))
  }

  async #page(key: string, options: HistoryOptions, owner?: Owner): Promise<HistoryPage<T>> {
    const call = { ...readRows(`${this.#path}/${segment(key, 'key')}`, options, { rev: options.revision }), owner }
    const { items, next, oldestRevision } = await this.#dispatcher.json<HistoryPage<T>>(call)
    for (const item of items) {
      if (item.value !== undefined) item.value = this.#revive(item.value)
    }
    return { items, next, oldestRevision }
  }
}
