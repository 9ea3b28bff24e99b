// RxDB pushes each document of a collection to each of its replications. So a collection belongs to one table and
// prefix, or private rows would reach a shared list, and one user's rows the next user.
import { createRevision, getPrimaryKeyOfInternalDocument, now, type RxCollection } from 'rxdb'
import type { Row } from './types.js'

const running = new WeakMap<RxCollection<Row>, { rows: string, signal: AbortSignal }[]>()

const errorOf = ({ name }: RxCollection<Row>, bound: string, rows: string) => new Error(
  `The collection ${name} belongs to ${bound}, and its documents would be copied to ${rows}. `
  + 'Use one collection for each prefix and one database for each user, or set copyDocuments.')

/** Throws if a replication with other rows is running. This one counts as running until its signal aborts. */
export function bindRunning(collection: RxCollection<Row>, rows: string, signal: AbortSignal, copies: boolean): void {
  const others = running.get(collection)?.filter(other => !other.signal.aborted) ?? []
  const other = others.find(other => other.rows !== rows)
  if (other && !copies) throw errorOf(collection, other.rows, rows)
  running.set(collection, [...others, { rows, signal }])
}

/** Throws if the collection's documents came from other rows in an earlier run. Otherwise it records these rows. */
export async function bindStored(collection: RxCollection<Row>, rows: string, copies: boolean): Promise<void> {
  const { internalStore, token } = collection.database
  const key = `raftcluster:${collection.name}`
  const id = getPrimaryKeyOfInternalDocument(key, 'OTHER')
  const [previous] = await internalStore.findDocumentsById([id], true)
  const bound = (previous?.data as { rows: string[] } | undefined)?.rows ?? []
  if (bound.includes(rows)) return
  const isEmpty = !await collection.findOne().exec()
  if (bound.length > 0 && !isEmpty && !copies) throw errorOf(collection, bound.join(' and '), rows)
  const document = {
    id, key, context: 'OTHER', data: { rows: [...isEmpty && !copies ? [] : bound, rows] },
    _deleted: false, _attachments: {}, _meta: { lwt: now() }, _rev: createRevision(token, previous),
  }
  const { error: [error] } = await internalStore.bulkWrite([{ previous, document }], 'raftcluster')
  if (error?.status === 409) return bindStored(collection, rows, copies)
  if (error) throw new Error(`the collection's table and prefix can't be stored: ${error.status}`)
}
