// RxDB migrates its record of the cluster's rows with the documents, and leaves the adapter's notes as they are. So the
// adapter copies both before a migration. The next replication migrates the notes, and keeps what has changed.
import { deepEqual, getAssumedMasterState, getPrimaryKeyOfInternalDocument, normalizeMangoQuery } from 'rxdb'
import { INTERNAL_CONTEXT_MIGRATION_STATUS, prepareQuery, type RxCollection } from 'rxdb'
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

interface Entry extends Migrated {
  /** The schema's version that the differences lead to. */
  version?: number
  before?: Before
}

/** The migration to a version, and when it ended. The time is 0 if there was none. */
interface Migration {
  version: number
  time: number
}

// RxDB has no hook for this. The method runs in the one tab that migrates, before anything is copied.
const { prototype } = RxMigrationState
const openStorages = Reflect.get(prototype, 'getConnectedStorageInstances')
prototype.getConnectedStorageInstances = async function (...options) {
  const storages = await openStorages.apply(this, options)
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
  const synced = new Map(documents.filter(one => one.isCheckpoint === '0').map(one => [one.itemId, one]))
  const last = await lastMigration(collection, schema.version)
  for (const id of new Set([...synced.keys(), ...notes.entries().map(([id]) => id)])) {
    const [entry, stored] = [entries.get(id), synced.get(id)]
    if (entry?.before) continue
    const assumed = rowOf({ collection }, stored?.docData as Doc | undefined)
    const before = { version: schema.version, assumed, note: notes.get(id) }
    entries.set(id, { differences: [], ...knownOf(entry, stored?._meta.lwt, last), before })
  }
  await entries.save()
}

async function lastMigration({ database, name }: RxCollection<Row>, version: number): Promise<Migration> {
  const id = getPrimaryKeyOfInternalDocument(`${name}-v-${version}`, INTERNAL_CONTEXT_MIGRATION_STATUS)
  const [status] = await database.internalStore.findDocumentsById([id], false)
  return { version, time: status?._meta.lwt ?? 0 }
}

/**
 * A migration that ran without this module has left no entry, or that of an earlier one.
 * @param writtenAt When RxDB last wrote its record of the row. A migration keeps that time.
 */
function knownOf(entry: Entry | undefined, writtenAt: number | undefined, last: Migration): Migrated | undefined {
  if (entry?.version === last.version) return entry
  if (!entry && (writtenAt ?? Infinity) >= last.time) return undefined
  return { differences: entry?.differences ?? [], isPartial: true }
}

/** What schema migrations have changed in each document, until a pull replaces it. */
export class Migrations {
  readonly #device: Device
  readonly #entries: Store<Entry>
  #last: Migration = { version: 0, time: 0 }

  constructor(device: Device) {
    this.#device = device
    this.#entries = new Store('m', () => device.state())
  }

  /** Finishes a migration. The notes must be loaded, and nothing may be pushed or pulled before it returns. */
  async load(): Promise<void> {
    const device = this.#device
    const { version } = device.collection.schema
    this.#last = await lastMigration(device.collection, version)
    await this.#entries.load()
    const open = this.#entries.entries().flatMap(([id, { before, ...earlier }]) =>
      before ? [{ id, before, earlier }] : [])
    const synced = open.length > 0 ? await getAssumedMasterState(device.state(), open.map(({ id }) => id)) : {}
    for (const { id, before, earlier } of open) {
      const differences = await this.#finish(id, before, earlier, synced[id]?.docData)
      this.#entries.set(id, { ...earlier, differences, version })
    }

    // An entry that still has `before` migrates its note again, with the same result.
    await device.notes.save()
    await this.#entries.save()
  }

  async of(ids: string[]): Promise<Map<string, Migrated | undefined>> {
    const last = this.#last
    if (last.time === 0) return new Map()
    const synced = await getAssumedMasterState(this.#device.state(), ids)
    return new Map(ids.map(id => [id, knownOf(this.#entries.get(id), synced[id]?.metaDocument._meta.lwt, last)]))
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
