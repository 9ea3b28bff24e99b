import { deepEqual, getAssumedMasterState } from 'rxdb'
import { sleep, within } from '../calls/time.js'
import { type Device, docOf, idOf, rowOf } from './device.js'
import type { Pusher } from './pusher.js'
import { restore } from './rebase.js'
import type { Checkpoint, Doc, Note, Row } from './types.js'

/** How many pushed documents one pull reads back. */
const BATCH = 100
const DEFINITION_INTERVAL = 15_000

/** For how many milliseconds a download lets an upload go first, which saves reading its documents back later. */
const UPLOAD_PATIENCE = 1000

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
  #definitionRead = { time: Date.now(), next: 0 }
  #uploaded: Promise<string[] | undefined> | undefined

  constructor(device: Device, pusher: Pusher) {
    this.#device = device
    this.#pusher = pusher
  }

  async pull(checkpoint: Checkpoint = { next: 0 }): Promise<{ documents: Doc[], checkpoint: Checkpoint }> {
    const device = this.#device
    const { notes, remote } = device
    await device.load()
    if (!remote.definition) await remote.readDefinition()
    const pushed = await this.#pushedIds()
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

    // Another tab may have bound the empty collection to other rows during the download.
    if (!device.replication().isStoppedOrPaused()) await device.load()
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
      const pause = await this.#awaitChange(signal).catch(() => 1000)
      if (pause) await sleep(pause, signal)
    }
  }

  /** The pushed documents that can be read back now. It returns none while an upload is slow or fails. */
  async #pushedIds(): Promise<string[]> {
    const device = this.#device
    const uploaded = this.#uploaded ??= this.#pusher.finishPending().then(async () => {
      const pushed = device.notes.firstDue(BATCH)

      // RxDB ignores a pulled document until it has noted the end of that document's push.
      if (pushed.length > 0) await device.state().streamQueue.up
      return pushed
    }).catch(() => sleep(device.replication().retryTime ?? UPLOAD_PATIENCE).then(() => undefined))
    const pushed = await within(uploaded, UPLOAD_PATIENCE)
    const forget = () => {
      if (this.#uploaded === uploaded) this.#uploaded = undefined
    }
    if (pushed) forget()
    else void uploaded.then(forget).then(() => device.resync())
    return pushed ?? []
  }

  /** Returns how long to pause. */
  async #awaitChange(signal: AbortSignal): Promise<number> {
    const device = this.#device
    const from = this.#cursor
    if (!from) return 100
    await this.#checkDefinition(from.next)
    for await (const reached of device.remote.whileQuiet(from)) {
      const [quiet, cursor] = [this.#quiet, this.#cursor]
      const isFurther = quiet && quiet.position === cursor && reached.next > cursor.next
      if (isFurther) this.#cursor = quiet.position = { ...cursor, ...reached }
      await this.#checkDefinition(reached.next)
    }
    const seen = this.#cursor
    device.resync()
    for (let waited = 0; this.#cursor === seen && waited < UPLOAD_PATIENCE; waited += 50) await sleep(50, signal)

    // RxDB holds every pull back while a push runs. The notes keep the two apart here, so the pull may start.
    const isPushing = device.state().events.active.up
    if (this.#cursor === seen && isPushing.getValue()) {
      isPushing.next(false)
      isPushing.next(true)
    }
    return 0
  }

  /** The feed says nothing of a new definition. But none can have come while the cluster's revision stands. */
  async #checkDefinition(next: number): Promise<void> {
    const read = this.#definitionRead
    if (next === read.next || Date.now() - read.time <= DEFINITION_INTERVAL) return
    const { tag } = await this.#device.remote.readDefinition()
    this.#definitionRead = { time: Date.now(), next }
    if (tag !== this.#cursor?.definition) this.#device.resync()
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
    const migrations = await device.migrated([...rows.keys()])
    for (const [id, { row, isGone }] of rows) {
      const doc = synced[id]?.docData
      if (!doc || device.notes.get(id)?.refusal) continue
      const [shown, migrated] = [rowOf(device, doc), migrations.get(id)]
      const stored = rowOf(device, docOf(device, id, row, isGone))
      if (deepEqual(shown, stored) || (shown && migrated && deepEqual(restore(shown, migrated), stored))) continue
      const detail = 'the cluster was restored, and has another version of this document or none'
      await device.onRefused({ code: 'out-of-step', ...device.remote.locate(id), columns: [], detail }, doc)
    }
  }
}
