import type { Schemas } from '../schemas.js'

/** A row of the table: a document without its primary key and `_deleted`. */
export type Row = Record<string, unknown>

export type Doc = Row & { _deleted: boolean }

/** Why the cluster did not take a document as it was. */
export interface Refusal {
  code: Schemas['UploadResult']['refused'][number]['code'] | 'out-of-step' | 'unknown-outcome' | 'quota-exceeded'
  table: string
  key: string
  columns: string[]
  detail?: string
}

/** Refusals by the documents' ids. That of a conflict has the cluster's row. */
export type Refusals = Map<string, Refusal & { row?: Row | null }>

/** A change of one document. A null `base` inserts, and a null `value` deletes. */
export interface Write {
  id: string
  base: Row | null
  value: Row | null
  isInDoubt?: boolean
  /** Members of the base and the value as JSON text, where a document can't show the cluster's exactly. */
  exact?: { base: Map<string, string>, value: Map<string, string> }
  /** It is set if a schema migration has changed the base and the value. */
  migrated?: Migrated
}

/** A field that the device shows otherwise than the cluster had it. An absent value is a field that one lacks. */
export interface Difference {
  name: string
  stored?: unknown
  shown?: unknown
}

/** What schema migrations have done to a document since the cluster sent or accepted it. */
export interface Migrated {
  differences: Difference[]
  /** The adapter has missed a migration, which may have added any field that the cluster's row lacks. */
  isPartial?: boolean
}

/** What RxDB does not know of a pushed document, until a pull has brought its merged row. */
export interface Note {
  /** What RxDB pushed. */
  doc: Doc
  /** The row that RxDB took for its base. */
  assumed?: Row | null
  /** The row that the change was made to. It is the document's own once the cluster has applied it. */
  base?: Row | null
  /** The cluster has applied it, or may have. */
  isSent?: boolean
  /** Its response was lost, and the cluster no longer knows whether it has applied it. */
  isInDoubt?: boolean
  /** The cluster did not take it. RxDB can't be told so without losing the document. */
  refusal?: Refusal
}

/** A position in the feed. */
export interface Checkpoint {
  next: number
  session?: string | null
  /** The tag of the table's definition by which the rows were shown. */
  definition?: string | null
}
