import { deepEqual, getAssumedMasterState } from 'rxdb'
import { sleep } from '../calls/time.js'
import { type Device, docOf, idOf, rowOf } from './device.js'
import type { Pusher } from './pusher.js'
import type { Checkpoint, Doc, Note, Row } from './types.js'

/** How many pushed documents one pull reads back. */
const BATCH = 100
const DEFINITION_INTERVAL = 15_000

type Rows = Map<string, { row: Row | null, isGone: boolean, revision: number }>

/** Brings the cluster's changes, and the merged rows of the documents that the device has pushed. */
export class Puller {
  readonly #device: Device
  readonly #pusher: Pusher

  /** A document's changes up to this revision are older than what the device has. */
  readonly #floors = new Map<string, number>()

  /** RxDB stores no checkpoint without documents. So this says where to continue from one that it has stored. */
  #quiet: { checkpoint: Checkpoint, position: Checkpoint } | undefined
  #cursor: Checkpoint | undefined
  #definitionTime = Date.now()

  constructor(device: Device, pusher: Pusher) {
    this.#device = device
    this.#pusher = pusher
  }

  async pull(checkpoint: Checkpoint = { next: 0 }): Promise<{ documents: Doc[], checkpoint: Checkpoint }> {
    const device = this.#device
    const { notes, remote } = device
    await notes.load()
    if (!remote.definition) await remote.readDefinition()
    await this.#pusher.finishPending()
    const pushed = notes.firstDue(BATCH)

    // RxDB ignores a pulled document until it has noted the end of that document's push.
    if (pushed.length > 0) await device.state().streamQueue.up
    const settled = pushed.flatMap((id): [string, Note][] => {
      const note = notes.get(id)
      return note && !note.refusal ? [[id, note]] : []
    })
    if (settled.length > 0) await this.#pusher.pushReverted(settled)
    let position = this.#quiet && deepEqual(this.#quiet.checkpoint, checkpoint) ? this.#quiet.position : checkpoint
    const docs = new Map<string, Doc>()
    for (let isAtEnd = false; !isAtEnd && docs.size === 0;) {
      [position, isAtEnd] = await this.#readChanges(position, docs)
    }

    // RxDB takes a pushed document for the cluster's row, although a merge or a default may have changed it.
    const reads = await Promise.all(settled.map(async ([id, note]) => ({ id, note, ...await remote.read(id) })))
    if (device.replication().isStoppedOrPaused()) return { documents: [], checkpoint }
    for (const { id, note, row, revision } of reads) {
      if (notes.get(id) !== note) continue
      notes.delete(id)
      this.#floors.set(id, revision)
      docs.set(id, docOf(device, id, row ?? note.doc, !row))
    }
    if (settled.length > 0) await notes.save()
    const documents = [...docs.values()].filter(doc => !notes.has(idOf(device, doc)))
    for (const [id, floor] of this.#floors) {
      if (floor < position.next) this.#floors.delete(id)
    }
    this.#quiet = documents.length === 0 ? { checkpoint, position } : undefined
    this.#cursor = position
    return { documents, checkpoint: position }
  }

  /** Waits for changes, and has RxDB pull them. */
  async watch(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const pause = await this.#poll().catch(() => 1000)
      if (pause) await sleep(pause, signal)
    }
  }

  /** Returns how long to pause. */
  async #poll(): Promise<number> {
    const device = this.#device
    const from = this.#cursor
    if (!from) return 100
    if (Date.now() - this.#definitionTime > DEFINITION_INTERVAL) {
      const { tag } = await device.remote.readDefinition()
      this.#definitionTime = Date.now()
      if (tag !== from.definition) device.resync()
    }
    const reached = await device.remote.wait(from)
    if (!reached) {
      device.resync()
      return 50
    }
    if (this.#cursor === from && this.#quiet?.position === from) this.#cursor = this.#quiet.position = reached
    return 0
  }

  /** Reads one batch of the feed into `docs`. Returns the position behind it, and whether nothing more is there. */
  async #readChanges(position: Checkpoint, docs: Map<string, Doc>): Promise<[Checkpoint, boolean]> {
    const device = this.#device
    const { remote } = device
    const shownBy = remote.definition?.tag
    const found = await remote.changes(position)

    // Other columns change what every row shows, and the feed says nothing of that.
    const isComplete = !position.next || typeof found === 'string' || position.definition !== shownBy
    const batch = typeof found === 'string' || (isComplete && position.next) ? await remote.allRows() : found
    if (found === 'restored') this.#floors.clear()

    const rows: Rows = new Map()
    if (isComplete) {
      // All rows come, so the others are gone. RxDB keeps the documents that it has yet to push.
      for (const doc of await device.collection.find().exec()) {
        rows.set(doc.primary, { row: doc.toJSON(), isGone: true, revision: 0 })
      }
    }
    for (const { revision, changes } of batch.events) {
      for (const { key, before, after } of changes) {
        rows.set(key.slice(remote.prefix.length), { row: after ?? before, isGone: !after, revision })
      }
    }
    if (found === 'restored') await this.#reportLost(rows)
    for (const [id, { row, isGone, revision }] of rows) {
      const isOld = (isComplete ? batch.next - 1 : revision) < (this.#floors.get(id) ?? 0)
      if (!isOld && !device.notes.has(id)) docs.set(id, docOf(device, id, row, isGone))
    }
    return [{ next: batch.next, session: batch.session, definition: shownBy }, batch.events.length === 0]
  }

  /** The device may have the last copy of what a restored cluster lacks, and is about to replace it. */
  async #reportLost(rows: Rows): Promise<void> {
    const device = this.#device
    const synced = await getAssumedMasterState(device.state(), [...rows.keys()])
    for (const [id, { row, isGone }] of rows) {
      const doc = synced[id]?.docData
      if (!doc || device.notes.get(id)?.refusal) continue
      if (deepEqual(rowOf(device, doc), rowOf(device, docOf(device, id, row, isGone)))) continue
      const detail = 'the cluster was restored, and has another version of this document or none'
      await device.onRefused({ code: 'out-of-step', ...device.remote.locate(id), columns: [], detail }, doc)
    }
  }
}
