import type { RxCollection } from 'rxdb'
import type { RxReplicationState } from 'rxdb/plugins/replication'
import type { Remote } from './remote.js'
import type { State, Store } from './store.js'
import type { Checkpoint, Doc, Migrated, Note, Refusal, Row } from './types.js'

/** What the pulling and the pushing half of one replication share. */
export interface Device {
  collection: RxCollection<Row>
  remote: Remote
  notes: Store<Note>
  replication(): RxReplicationState<Row, Checkpoint>
  state(): State
  /** Has RxDB pull. */
  resync(): void
  /** Loads what the adapter has stored. It fails if the collection belongs to other rows. */
  load(): Promise<void>
  /** What schema migrations have done to these documents. */
  migrated(ids: string[]): Promise<Map<string, Migrated | undefined>>
  onRefused(refusal: Refusal, doc: Doc): unknown
}

export const idOf = ({ collection }: Device, doc: Row) => doc[collection.schema.primaryPath] as string

export function rowOf({ collection }: Pick<Device, 'collection'>, doc: Row | undefined): Row | null {
  if (!doc || doc._deleted) return null
  const { [collection.schema.primaryPath]: id, _deleted, ...row } = doc

  // RxDB's migrations may add this member also where the schema has no attachments.
  if (!collection.schema.jsonSchema.attachments) delete row._attachments
  return row
}

export const docOf = ({ collection }: Device, id: string, row: Row | null, _deleted: boolean): Doc =>
  ({ ...row, [collection.schema.primaryPath]: id, _deleted })
