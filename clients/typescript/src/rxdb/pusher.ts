import { deepEqual, getAssumedMasterState, type RxReplicationWriteToMasterRow } from 'rxdb'
import { findStrays } from './binding.js'
import { type Device, docOf, idOf, rowOf } from './device.js'
import { Store } from './store.js'
import type { Doc, Note, Refusal, Row, Write } from './types.js'
import { Uploads } from './uploads.js'
import { Writer } from './writer.js'

/** How many refused documents one upload sends again. */
const BATCH = 100

type Pushed = RxReplicationWriteToMasterRow<Row>[]

/** Sends the device's changes, and keeps a note on each document until a pull has brought its merged row. */
export class Pusher {
  readonly #device: Device
  readonly #uploads: Uploads
  readonly #writer: Writer
  #turn: Promise<unknown> = Promise.resolve()

  /** False once it is known that no document waits for space. */
  #mayWait = true

  constructor(device: Device, isReadOnly: boolean) {
    this.#device = device
    this.#uploads = new Uploads(device.remote, new Store('s', () => device.state()), {
      isStopped: () => device.replication().isStopped(),
      onApplied: ids =>
        this.#amend(ids, ({ doc, assumed }) => ({ doc, assumed, base: rowOf(device, doc), isSent: true })),
      onDoubt: ids => this.#amend(ids, note => ({ ...note, isInDoubt: true })),
    })
    this.#writer = new Writer(device.remote, this.#uploads, device.collection.schema.primaryPath, isReadOnly)
  }

  /** Finishes the upload that an earlier run or attempt has left without a response. */
  async finishPending(): Promise<void> {
    if (await this.#uploads.isPending()) await this.#inTurn(() => Promise.resolve())
  }

  /** RxDB's rule: a returned document was not written, and all others were. */
  async push(select: () => Pushed | Promise<Pushed>): Promise<Doc[]> {
    const device = this.#device
    const { notes } = device

    // The app is called after the turn, because it may wait for a retry.
    const refused = await this.#inTurn(async () => this.#noteAndWrite(await select()))
    const conflicts = []
    for (const { id, note, refusal: { row, ...refusal } } of refused) {
      await device.onRefused(refusal, note.doc)
      const isConflict = refusal.code === 'conflict'
      if (isConflict) conflicts.push(docOf(device, id, row ?? note.doc, !row))
      if (notes.get(id) === note) notes.set(id, { ...note, isSent: false, ...(!isConflict && { refusal }) })
      this.#mayWait ||= refusal.code === 'quota-exceeded'
    }
    await notes.save()
    device.resync()
    return conflicts
  }

  /** A document that was changed back after an interrupted push looks unchanged to RxDB, which then pushes nothing. */
  async pushReverted(settled: [string, Note][]): Promise<void> {
    const device = this.#device
    const synced = await getAssumedMasterState(device.state(), settled.map(([id]) => id))
    const unnoted = settled.flatMap(([id, note]) => {
      const state = synced[id]?.docData
      const isUnnoted = note.isSent && state && deepEqual(rowOf(device, state), note.assumed)
      return isUnnoted && !deepEqual(rowOf(device, note.doc), note.assumed) ? [{ id, note, state }] : []
    })
    if (unnoted.length === 0) return
    await this.push(async () => {
      const shown = await device.collection.findByIds(unnoted.map(({ id }) => id)).exec()
      return unnoted
        .filter(({ id, note }) => device.notes.get(id) === note)
        .filter(({ id, note }) => deepEqual(rowOf(device, shown.get(id)?.toJSON()), note.assumed))
        .map(({ state }) => ({ assumedMasterState: state, newDocumentState: state }))
    })
  }

  /** Sends the documents again that wait for space in their table. */
  async retryWaiting(): Promise<void> {
    if (!this.#mayWait) return
    const { notes } = this.#device
    await this.#device.load()
    const ids = notes.entries().filter(([, { refusal }]) => refusal?.code === 'quota-exceeded').map(([id]) => id)
    this.#mayWait = ids.length > 0
    for (let at = 0; at < ids.length && !notes.get(ids[at - 1] ?? '')?.refusal; at += BATCH) {
      await this.retry(ids.slice(at, at + BATCH), true)
    }
  }

  /** Sends refused documents again. An automatic retry repeats no refusal, and no upload that may be applied. */
  async retry(ids: string[], isAutomatic = false): Promise<void> {
    const device = this.#device
    const { notes } = device
    const results = await this.#inTurn(async () => {
      const drafts = ids.flatMap(id => {
        const note = notes.get(id)
        return note?.refusal ? [{ id, note }] : []
      })
      const refusals = await this.#write(drafts.map(({ id, note }) =>
        ({ id, base: note.base ?? null, value: rowOf(device, note.doc), isInDoubt: isAutomatic && note.isInDoubt })))
      const results = drafts.map(({ id, note }) => ({ id, note, refusal: withoutRow(refusals.get(id)) }))
        .filter(({ note, refusal }) => !isAutomatic || refusal?.code !== note.refusal?.code)
      for (const { id, note, refusal } of results) {
        if (notes.get(id) === note) notes.set(id, refusal ? { ...note, refusal } : { doc: note.doc })
        this.#mayWait ||= refusal?.code === 'quota-exceeded'
      }
      await notes.save()
      return results
    })
    for (const { note, refusal } of results) {
      if (refusal) await device.onRefused(refusal, note.doc)
    }
    if (results.length > 0) device.resync()
  }

  /** Notes and bases are only right while no upload is undecided. So writers take turns, and finish the last first. */
  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#turn.then(() => this.#device.load()).then(() => this.#uploads.finish()).then(work)
    this.#turn = result.catch(() => undefined)
    return result
  }

  async #amend(ids: string[], change: (note: Note) => Note): Promise<void> {
    const { notes } = this.#device
    for (const id of ids) {
      const note = notes.get(id)
      if (note) notes.set(id, change(note))
    }
    await notes.save()
  }

  async #noteAndWrite(pushed: Pushed) {
    const device = this.#device
    const { notes } = device
    const changes = pushed.map(({ assumedMasterState, newDocumentState: doc }) => {
      const id = idOf(device, doc)
      const assumed = rowOf(device, assumedMasterState)

      // RxDB has the wrong base after a refusal, and after an upload whose response it never got.
      const note = notes.get(id)
      const isUnnoted = note?.isSent && deepEqual(note.assumed, assumed)
      const base = note?.refusal || isUnnoted ? note.base ?? null : assumed
      return { id, doc, assumed, base, value: rowOf(device, doc), isInDoubt: isUnnoted && note.isInDoubt }
    })
    for (const { id, value, ...note } of changes) notes.set(id, { ...note, isSent: true })
    await notes.save()
    if (device.replication().isStopped()) return []
    return [...await this.#write(changes)].flatMap(([id, refusal]) => {
      const note = notes.get(id)
      return note ? [{ id, note, refusal }] : []
    })
  }

  async #write(changes: Write[]) {
    const device = this.#device
    const ids = changes.map(({ id }) => id)
    const [strays, migrated] = await Promise.all([findStrays(device.collection, ids), device.migrated(ids)])
    const own = changes.filter(({ id }) => !strays.has(id))
    const refusals = await this.#writer.write(own.map(change => ({ ...change, migrated: migrated.get(change.id) })))
    const detail = 'the document was stored by a tab that replicates another table or prefix'
    for (const { id } of changes.filter(({ id }) => strays.has(id))) {
      refusals.set(id, { code: 'forbidden', ...device.remote.locate(id), columns: [], detail })
    }
    return refusals
  }
}

function withoutRow(refusal: (Refusal & { row?: unknown }) | undefined): Refusal | undefined {
  if (!refusal) return undefined
  const { row, ...rest } = refusal
  return rest
}
