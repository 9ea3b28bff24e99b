import { createRevision, now, type RxDocumentData, type RxStorageInstanceReplicationState } from 'rxdb'
import type { RxStorageReplicationMeta } from 'rxdb'
import type { Row } from './types.js'

export type State = RxStorageInstanceReplicationState<Row>
export type MetaInstance = State['input']['metaInstance']
type Stored = RxDocumentData<RxStorageReplicationMeta<Row, unknown>>

/** What a store needs of a replication's state. */
interface Place {
  input: { metaInstance: MetaInstance }
  events: { canceled: { getValue(): boolean } }
  checkpointKey: Promise<string>
}

interface Page<T> {
  at: number
  entries: Map<string, T>
  stored?: Stored
}

const PAGE_SIZE = 100

/**
 * A map that is stored beside the replication's checkpoints, and is encrypted where the documents are. It is stored in
 * pages, so that a long first push does not write all of it again for each batch.
 */
export class Store<T> {
  readonly #pageOf = new Map<string, Page<T>>()
  readonly #withRoom: Page<T>[] = []
  readonly #changed = new Set<Page<T>>()
  readonly #due = new Set<string>()
  readonly #letter: string
  readonly #stateOf: () => Place
  readonly #isDue: (value: T) => boolean
  #pageCount = 0
  #loading: Promise<void> | undefined
  #saving = Promise.resolve()

  /**
   * @param letter Tells the stores of one replication apart.
   * @param isDue Selects the values for `firstDue`.
   */
  constructor(letter: string, stateOf: () => Place, isDue: (value: T) => boolean = () => false) {
    this.#letter = letter
    this.#stateOf = stateOf
    this.#isDue = isDue
  }

  get(id: string): T | undefined {
    return this.#pageOf.get(id)?.entries.get(id)
  }

  has(id: string): boolean {
    return this.#pageOf.has(id)
  }

  entries(): [string, T][] {
    return [...this.#pageOf.keys()].map(id => [id, this.get(id) as T])
  }

  /** The ids of at most `count` values that are due, oldest first. It visits no other entry. */
  firstDue(count: number): string[] {
    const ids: string[] = []
    for (const id of this.#due) {
      if (ids.length === count) break
      ids.push(id)
    }
    return ids
  }

  set(id: string, value: T): void {
    const page = this.#pageOf.get(id) ?? this.#takeRoom()
    page.entries.set(id, value)
    this.#changed.add(page)
    this.#index(id, value, page)
  }

  delete(id: string): void {
    const page = this.#pageOf.get(id)
    if (!page) return
    if (page.entries.size === PAGE_SIZE) this.#withRoom.push(page)
    page.entries.delete(id)
    this.#changed.add(page)
    this.#pageOf.delete(id)
    this.#due.delete(id)
  }

  load(): Promise<void> {
    return this.#loading ??= this.#read().catch((failure: unknown) => {
      this.#loading = undefined
      throw failure
    })
  }

  save(): Promise<void> {
    return this.#saving = this.#saving.catch(() => undefined).then(() => this.#write())
  }

  /** Returns the page for one new entry. */
  #takeRoom(): Page<T> {
    const page = this.#withRoom.pop() ?? { at: this.#pageCount++, entries: new Map<string, T>() }
    if (page.entries.size + 1 < PAGE_SIZE) this.#withRoom.push(page)
    return page
  }

  #index(id: string, value: T, page: Page<T>): void {
    this.#pageOf.set(id, page)
    if (this.#isDue(value)) this.#due.add(id)
    else this.#due.delete(id)
  }

  #itemOf(at: number): string {
    return this.#letter + at.toString(36)
  }

  async #read(): Promise<void> {
    const found: Stored[] = []
    for (let at = 0; at === found.length; at++) {
      found.push(...await this.#stateOf().input.metaInstance.findDocumentsById([`${this.#itemOf(at)}|1`], false))
    }
    for (const stored of found) {
      const { raftcluster } = stored.docData as { raftcluster: string }
      const page = { at: this.#pageCount++, stored, entries: new Map(JSON.parse(raftcluster) as [string, T][]) }
      if (page.entries.size < PAGE_SIZE) this.#withRoom.push(page)
      for (const [id, value] of page.entries) this.#index(id, value, page)
    }
  }

  async #write(): Promise<void> {
    const { input, events, checkpointKey } = this.#stateOf()
    const key = await checkpointKey

    // New pages must be stored in order, because reading ends at the first that is missing.
    for (const page of [...this.#changed].sort((one, other) => one.at - other.at)) {
      if (events.canceled.getValue()) return
      const { at } = page
      const document = {
        id: `${this.#itemOf(at)}|1`,
        itemId: this.#itemOf(at),
        isCheckpoint: '1',
        docData: { raftcluster: JSON.stringify([...page.entries]) },
        _deleted: false,
        _attachments: {},
        _meta: { lwt: now() },
        _rev: createRevision(key, page.stored),
      } as Stored
      this.#changed.delete(page)
      try {
        const written = await input.metaInstance.bulkWrite([{ previous: page.stored, document }], 'raftcluster')
        const [error] = written.error
        page.stored = !error ? document : 'documentInDb' in error ? error.documentInDb ?? page.stored : page.stored
        if (error) throw new Error(`the metadata of pushed documents can't be stored: ${error.status}`)
      } catch (failure) {
        this.#changed.add(page)
        throw failure
      }
    }
  }
}
