import { deepEqual } from 'rxdb'
import { checkJson } from '../arguments/values.js'
import { membersOf } from '../json.js'
import { Overlay } from '../overlay.js'
import type { Schemas } from '../schemas.js'
import { rebase } from './rebase.js'
import type { Remote } from './remote.js'
import type { Refusals, Row, Write } from './types.js'
import type { Uploads } from './uploads.js'

interface Found {
  row: Row | null
}

/** Turns changed documents into uploads, and sorts out the conflicts that are none. */
export class Writer {
  readonly #remote: Remote
  readonly #uploads: Uploads
  readonly #primary: string
  readonly #isReadOnly: boolean

  constructor(remote: Remote, uploads: Uploads, primary: string, isReadOnly: boolean) {
    this.#remote = remote
    this.#uploads = uploads
    this.#primary = primary
    this.#isReadOnly = isReadOnly
  }

  async write(edits: Write[]): Promise<Refusals> {
    const remote = this.#remote
    const changes = await Promise.all(edits.map(edit => this.#rebase(edit, () => remote.read(edit.id))))
    const refusals = await this.#upload(changes.filter(({ base, value, isInDoubt }) =>
      !isInDoubt && !deepEqual(base, value)))

    // A second upload of these could undo what another writer has done since the first, so the app decides.
    for (const { id, value } of changes.filter(({ isInDoubt }) => isInDoubt)) {
      if (deepEqual((await remote.read(id)).row, value)) continue
      const detail = 'the response was lost, and the cluster no longer knows whether it has applied this document'
      refusals.set(id, { code: 'unknown-outcome', ...remote.locate(id), columns: [], detail })
    }

    const again: Write[] = []
    await Promise.all(edits.map(async edit => {
      const refusal = refusals.get(edit.id)
      if (refusal?.code !== 'conflict') return
      const { row, text } = await remote.read(edit.id)
      refusal.row = row
      if (!row || !edit.base || refusal.columns.length === 0) return

      // Another writer may just have set a field that only a migration had added.
      const change = await this.#rebase(edit, () => ({ row }))
      const { base, value } = change
      const columns = refusal.columns.filter(name => !value || !deepEqual(value[name], base?.[name]))

      // A document hides some members of its row, and earlier releases rounded its numbers. Neither is a change.
      const hidden = [this.#primary, '_deleted', '_attachments']
      const shown = [row, JSON.parse(text) as Row].find(one =>
        columns.every(name => hidden.includes(name) || deepEqual(one[name], base?.[name])))
      if (!shown) return
      const refusedIn = (json: string) => new Map([...membersOf(json)].filter(([name]) => columns.includes(name)))
      const edited = value ? new Overlay(text, shown).textOf(value) : '{}'
      again.push({ ...change, exact: { base: refusedIn(text), value: refusedIn(edited) } })
    }))
    const left = await this.#upload(again)
    for (const { id } of again) {
      const refusal = left.get(id)
      if (refusal) refusals.set(id, { ...refusal, row: (await remote.read(id)).row })
      else refusals.delete(id)
    }
    return refusals
  }

  async #rebase(edit: Write, read: () => Found | Promise<Found>): Promise<Write> {
    const { base, value, migrated } = edit
    const isNeeded = migrated && (migrated.differences.length > 0 || migrated.isPartial)
    if (!isNeeded || !base || this.#isReadOnly || deepEqual(base, value)) return edit
    const { isSchemaless } = this.#remote.definition ?? await this.#remote.readDefinition()
    return { ...edit, ...rebase(base, value, migrated, (await read()).row, isSchemaless) }
  }

  /**
   * A device's id turns merge rules on, and RxDB pushes states: all documents again, if it has lost its checkpoints.
   * That would double each sum. So a change that meets another in such a column is decided here, as a plain one is.
   */
  async #upload(changes: Write[]): Promise<Refusals> {
    const remote = this.#remote
    if (this.#isReadOnly) {
      const detail = 'the replication has readOnly'
      return new Map(changes.map(({ id }) => [id, { code: 'forbidden', ...remote.locate(id), columns: [], detail }]))
    }
    const { merging } = remote.definition ?? await remote.readDefinition()
    const refusals: Refusals = new Map()
    const rebased = await Promise.all(changes.map(async change => {
      const { id, base, value } = change
      try {
        checkJson(value, 'document', true)
      } catch (error) {
        // An error would block all other documents.
        refusals.set(id, { code: 'malformed', ...remote.locate(id), columns: [], detail: (error as Error).message })
        return change
      }
      const changed = value ? merging.filter(differsIn(base, value)) : []
      const row = changed.length > 0 && (await remote.read(id)).row
      const met = row ? changed.filter(differsIn(base, row)) : []
      if (!row || !value || met.length === 0) return change
      const columns = met.filter(differsIn(value, row)).map(({ name }) => name)
      if (columns.length > 0) refusals.set(id, { code: 'conflict', ...remote.locate(id), columns })
      return { ...change, base: { ...base, ...Object.fromEntries(met.map(({ name }) => [name, value[name]])) } }
    }))
    return new Map([...refusals, ...await this.#uploads.send(rebased.filter(({ id }) => !refusals.has(id)))])
  }
}

const differsIn = (one: Row | null, other: Row | null) => ({ name, default: byDefault = null }: Schemas['Column']) => {
  const valueIn = (row: Row | null) => row?.[name] === undefined ? byDefault : row[name]
  return !deepEqual(valueIn(one), valueIn(other))
}
