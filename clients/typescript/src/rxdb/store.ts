import { createRevision, now, type RxDocumentData, type RxStorageInstanceReplicationState } from 'rxdb'
import type { RxStorageReplicationMeta } from 'rxdb'
import type { Row } from './types.js'

export type State = RxStorageInstanceReplicationState<Row>
type Stored = RxDocumentData<RxStorageReplicationMeta<Row, unknown>>

interface Page<T> {
  entries: Map<string, T>
  stored?: Stored
  isChanged?: boolean
}

const PAGE_SIZE = 100

/**
 * A map that is stored beside the replication's checkpoints, and is encrypted where the documents are. It is stored in
 * pages, so that a long first push does not write all of it again for each batch.
 */
export class Store<T> {
  readonly #pages: Page<T>[] = []
  readonly #pageOf = new Map<string, Page<T>>()
  readonly #letter: string
  readonly #stateOf: () => State
  #loading: Promise<void> | undefined
  #saving = Promise.resolve()

  /** @param letter Tells the stores of one replication apart. */
  constructor(letter: string, stateOf: () => State) {
    this.#letter = letter
    this.#stateOf = stateOf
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

  set(id: string, value: T): void {
    let page = this.#pageOf.get(id) ?? this.#pages.find(({ entries }) => entries.size < PAGE_SIZE)
    if (!page) this.#pages.push(page = { entries: new Map() })
    page.entries.set(id, value)
    page.isChanged = true
    this.#pageOf.set(id, page)
  }

  delete(id: string): void {
    const page = this.#pageOf.get(id)
    if (page?.entries.delete(id)) page.isChanged = true
    this.#pageOf.delete(id)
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
      const page = { stored, entries: new Map(JSON.parse(raftcluster) as [string, T][]) }
      this.#pages.push(page)
      for (const id of page.entries.keys()) this.#pageOf.set(id, page)
    }
  }

  async #write(): Promise<void> {
    const { input, events, checkpointKey } = this.#stateOf()
    const key = await checkpointKey
    for (const [at, page] of this.#pages.entries()) {
      if (!page.isChanged || events.canceled.getValue()) continue
      const document = {
        id: `${this.#itemOf(at)}|1`, itemId: this.#itemOf(at), isCheckpoint: '1',
        docData: { raftcluster: JSON.stringify([...page.entries]) },
        _deleted: false, _attachments: {}, _meta: { lwt: now() }, _rev: createRevision(key, page.stored),
      } as Stored
      page.isChanged = false
      try {
        const written = await input.metaInstance.bulkWrite([{ previous: page.stored, document }], 'raftcluster')
        const [error] = written.error
        page.stored = !error ? document : 'documentInDb' in error ? error.documentInDb ?? page.stored : page.stored
        if (error) throw new Error(`the notes on pushed documents can't be stored: ${error.status}`)
      } catch (failure) {
        page.isChanged = true
        throw failure
      }
    }
  }
}
