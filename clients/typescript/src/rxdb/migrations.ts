// RxDB migrates its record of the cluster's rows with the documents, and leaves the adapter's notes as they are. So the
// adapter copies both before a migration. The next replication migrates the notes, and keeps what has changed.
import { deepEqual, getAssumedMasterState, normalizeMangoQuery, prepareQuery, type RxCollection } from 'rxdb'
import { migrateDocumentData, RxMigrationState } from 'rxdb/plugins/migration-schema'
import { type Device, docOf, rowOf } from './device.js'
import { differencesOf, restore } from './rebase.js'
import { type MetaInstance, Store } from './store.js'
import type { Checkpoint, Difference, Doc, Migrated, Note, Row } from './types.js'

/** A document's replication before a migration. */
interface Before {
  version: number
  /** What RxDB took for the cluster's row. */
  assumed: Row | null
  note?: Note
}

type Entry = Migrated & { before?: Before }

// RxDB has no hook for this. The method runs in the one tab that migrates, before anything is copied.
const { prototype } = RxMigrationState
const openStorages = Reflect.get(prototype, 'getConnectedStorageInstances')
prototype.getConnectedStorageInstances = async function () {
  const storages = await openStorages.call(this)
  for (const { oldStorage } of storages) await record(this.collection as RxCollection<Row>, oldStorage as MetaInstance)
  return storages
}

/** It writes to the old storage, whose pages RxDB copies unchanged. */
async function record(collection: RxCollection<Row>, metaInstance: MetaInstance): Promise<void> {
  const { schema } = metaInstance
  const [pulled] = await metaInstance.findDocumentsById(['down|1'], false)
  const isForeign = pulled && (pulled.checkpointData as Partial<Checkpoint> | undefined)?.next === undefined
  if (isForeign) return

  const checkpointKey = Promise.resolve(collection.database.token)
  const state = { input: { metaInstance }, events: { canceled: { getValue: () => false } }, checkpointKey }
  const [entries, notes] = [new Store<Entry>('m', () => state), new Store<Note>('n', () => state)]
  await Promise.all([entries.load(), notes.load()])
  const { documents } = await metaInstance.query(prepareQuery(schema, normalizeMangoQuery(schema, { selector: {} })))
  const synced = new Map(documents.filter(one => one.isCheckpoint === '0').map(one => [one.itemId, one.docData as Doc]))
  for (const id of new Set([...synced.keys(), ...notes.entries().map(([id]) => id)])) {
    const entry = entries.get(id) ?? unrecorded(collection, synced.get(id)) ?? { differences: [] }
    const before = { version: schema.version, assumed: rowOf({ collection }, synced.get(id)), note: notes.get(id) }
    entries.set(id, { before, ...entry })
  }
  await entries.save()
}

/** A migration that ran without this module has left `_attachments` in RxDB's record of the row. */
function unrecorded({ schema }: RxCollection<Row>, assumed: Row | undefined): Entry | undefined {
  return assumed?._attachments && !schema.jsonSchema.attachments ? { differences: [], isPartial: true } : undefined
}

/** What schema migrations have changed in each document, until a pull replaces it. */
export class Migrations {
  readonly #device: Device
  readonly #entries: Store<Entry>

  constructor(device: Device) {
    this.#device = device
    this.#entries = new Store('m', () => device.state())
  }

  /** Finishes a migration. The notes must be loaded, and nothing may be pushed or pulled before it returns. */
  async load(): Promise<void> {
    const device = this.#device
    await this.#entries.load()
    const open = this.#entries.entries().flatMap(([id, { before, ...earlier }]) =>
      before ? [{ id, before, earlier }] : [])
    const synced = open.length > 0 ? await getAssumedMasterState(device.state(), open.map(({ id }) => id)) : {}
    for (const { id, before, earlier } of open) {
      const differences = await this.#finish(id, before, earlier, synced[id]?.docData)
      this.#entries.set(id, { ...earlier, differences })
    }

    // An entry that still has `before` migrates its note again, with the same result.
    await device.notes.save()
    await this.#entries.save()
  }

  /** @param assumed RxDB's record of the cluster's row. */
  of(id: string, assumed?: Row): Migrated | undefined {
    return this.#entries.get(id) ?? unrecorded(this.#device.collection, assumed)
  }

  /** A pull has replaced the document. What a failed save leaves applies only to the values that it names. */
  forget(id: string): void {
    if (!this.#entries.has(id)) return
    this.#entries.delete(id)
    this.#entries.save().catch(() => undefined)
  }

  async #finish(id: string, before: Before, earlier: Migrated, synced: Doc | undefined): Promise<Difference[]> {
    const device = this.#device
    const { collection, notes } = device
    const { note, version } = before
    const differences: Difference[] = []

    // A strategy may use the time or a random number, so RxDB's result goes first.
    async function migrate(old: Row | null | undefined): Promise<Row | null> {
      if (!old) return null
      const doc = deepEqual(old, before.assumed)
        ? synced
        : await migrateDocumentData(collection, version, docOf(device, id, old, false)) as Doc | null
      const row = rowOf(device, doc ?? undefined)
      if (row) differences.push(...differencesOf(restore(old, earlier), row))
      return row
    }

    if (note) {
      const base = await migrate(note.base) ?? note.base
      const row = await migrate(rowOf(device, note.doc))
      const doc = note.doc._deleted ? note.doc : row && docOf(device, id, row, false)
      if (doc) notes.set(id, { ...note, doc, base, assumed: await migrate(note.assumed) })
      else notes.delete(id)
    }
    await migrate(before.assumed)

    // A strategy may drop RxDB's record and keep the edited document, which RxDB would then push as a new one.
    const isDropped = before.assumed && !synced && !notes.has(id)
    if (isDropped && (await collection.storageInstance.findDocumentsById([id], true)).length > 0) {
      const base = before.assumed
      notes.set(id, { doc: docOf(device, id, base, false), assumed: null, base, isSent: true })
      return earlier.differences
    }
    return differences
  }
}
