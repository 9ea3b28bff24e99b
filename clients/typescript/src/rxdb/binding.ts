// RxDB pushes each document of a collection to each of its replications. So a collection belongs to one table and
// prefix, or private rows would reach a shared list. A database belongs to one user, or the next would send her edits.
import { addRxPlugin, createRevision, getPrimaryKeyOfInternalDocument, now, prepareQuery } from 'rxdb'
import type { RxCollection } from 'rxdb'
import { onAbort } from '../calls/time.js'
import type { Row } from './types.js'

interface Binding {
  rows: string[]
  /** The issuer and subject. */
  user?: string
  /** The tokens of the latest tabs, each with the rows that it replicates. */
  tabs?: [token: string, rows: string][]
}

const MAXIMUM_TABS = 100

/** A binding's key is this and the collection's name. */
const KEY = 'raftcluster:'

const running = new WeakMap<RxCollection<Row>, { rows: string, signal: AbortSignal }[]>()

// A collection may be removed in a run that never replicates it. RxDB rejects a plugin's name if a second copy of
// this module has used it.
addRxPlugin({
  name: `raftcluster-${Math.random()}`,
  rxdb: true,
  hooks: { createRxCollection: { after: ({ collection }) => track(collection as RxCollection<Row>) } },
})

function track(collection: RxCollection<Row>): void {
  if (running.has(collection)) return
  running.set(collection, [])
  collection.onRemove.push(() => unbind(collection))
}

const errorOf = ({ name }: RxCollection<Row>, bound: string, rows: string) => new Error(
  `The collection ${name} belongs to ${bound}, and its documents would be copied to ${rows}. `
  + 'Use one collection for each prefix and one database for each user, or set copyDocuments.',
)

/** Throws if a replication with other rows is running. This one counts as running until its signal aborts. */
export function bindRunning(collection: RxCollection<Row>, rows: string, signal: AbortSignal, copies: boolean): void {
  track(collection)
  const others = running.get(collection)?.filter(other => !other.signal.aborted) ?? []
  const other = others.find(other => other.rows !== rows)
  if (other && !copies) throw errorOf(collection, other.rows, rows)
  running.set(collection, [...others, { rows, signal }])
}

/** Whether no replication is running, and the one with this signal was the last to start. */
export function wasLast(collection: RxCollection<Row>, signal: AbortSignal): boolean {
  const started = running.get(collection) ?? []
  return started.at(-1)?.signal === signal && started.every(other => other.signal.aborted)
}

/**
 * Throws if another tab replicates the collection with other rows. Otherwise this tab counts as one that does, until
 * the signal aborts. A page without TLS has no Web Locks, and relies on `checkStored` and `findStrays`.
 */
export async function bindTab(collection: RxCollection<Row>, rows: string, signal: AbortSignal, copies: boolean) {
  const { multiInstance, name, token } = collection.database
  const { locks } = (globalThis as { navigator?: Partial<Navigator> }).navigator ?? {}
  if (!multiInstance || !locks) return
  const start = `raftcluster:${JSON.stringify([name, collection.name])}`
  for (const { name = '' } of (await locks.query()).held ?? []) {
    if (!name.startsWith(start) || copies) continue
    const [tab, bound] = JSON.parse(name.slice(start.length)) as [string, string]
    if (tab !== token && bound !== rows) throw errorOf(collection, bound, rows)
  }
  const hold = () => new Promise<void>(resolve => onAbort(signal, resolve))
  locks.request(start + JSON.stringify([token, rows]), { mode: 'shared' }, hold).catch(() => undefined)
}

/** Throws if the collection's documents came from other rows in an earlier run. Otherwise it records this run. */
export async function bindStored(collection: RxCollection<Row>, rows: string, copies: boolean): Promise<void> {
  const stored = await read(collection)
  let { rows: bound, tabs = [] } = stored.binding
  const { multiInstance, token } = collection.database
  const isRecorded = () => !multiInstance || tabs.some(([tab, its]) => tab === token && bound.includes(its))
  if (!bound.includes(rows)) {
    const isEmpty = !await collection.findOne().exec()
    if (bound.length > 0 && !isEmpty && !copies) throw errorOf(collection, bound.join(' and '), rows)
    bound = [...isEmpty && !copies ? [] : bound, rows]
  } else if (isRecorded()) {
    return
  }
  if (!isRecorded()) tabs = [...tabs.filter(([tab]) => tab !== token).slice(1 - MAXIMUM_TABS), [token, rows]]
  if (!await stored.replace({ ...stored.binding, rows: bound, tabs })) return bindStored(collection, rows, copies)
}

/**
 * Throws if the database belongs to another user. Otherwise it records this one.
 * @param user Undefined for a token that names no user. It passes only in a database that has none.
 */
export async function bindUser(collection: RxCollection<Row>, user: string | undefined): Promise<void> {
  const stored = await read(collection)
  if (user !== (stored.binding.user ?? await userOfOthers(collection) ?? user)) {
    throw new Error(`The database ${collection.database.name} belongs to another user. Use one database for each user.`)
  }
  if (user === stored.binding.user) return
  if (!await stored.replace({ ...stored.binding, user })) return bindUser(collection, user)
}

/** Throws if another tab has found the collection empty, and has bound it to other rows since `bindStored`. */
export async function checkStored(collection: RxCollection<Row>, rows: string): Promise<void> {
  const bound = (await read(collection)).binding.rows
  if (bound.length > 0 && !bound.includes(rows)) throw errorOf(collection, bound.join(' and '), rows)
}

/**
 * The documents that a tab with other rows has stored. Its check and its write are two steps, and the collection can be
 * bound anew between them. A revision ends with the token of the tab that wrote it.
 */
export async function findStrays(collection: RxCollection<Row>, ids: string[]): Promise<Set<unknown>> {
  if (!collection.database.multiInstance) return new Set()
  const { rows, tabs = [] } = (await read(collection)).binding
  const others = tabs.filter(([, its]) => !rows.includes(its))
  const docs = others.length > 0 ? await collection.storageInstance.findDocumentsById(ids, false) : []
  const strays = docs.filter(({ _rev }) => others.some(([tab]) => _rev.endsWith(`-${tab}`)))
  return new Set(strays.map(doc => doc[collection.schema.primaryPath]))
}

/** The other tables and prefixes to which the collection's documents are copied, or were in an earlier run. */
export async function otherRows(collection: RxCollection<Row>, rows: string): Promise<string[]> {
  const started = running.get(collection)?.map(other => other.rows) ?? []
  return [...new Set([...started, ...(await read(collection)).binding.rows])].filter(other => other !== rows)
}

export async function storedUser(collection: RxCollection<Row>): Promise<string | undefined> {
  return (await read(collection)).binding.user ?? userOfOthers(collection)
}

/**
 * Each collection records the database's user, so a database whose collections are removed is free again. In a database
 * of release 0.8.0 they may have different users, and each keeps its own.
 */
async function userOfOthers({ database: { internalStore } }: RxCollection<Row>): Promise<string | undefined> {
  const query = prepareQuery(internalStore.schema, { selector: { context: 'OTHER' }, sort: [{ id: 'asc' }], skip: 0 })
  const { documents } = await internalStore.query(query)
  const bindings = documents.filter(({ key }) => key.startsWith(KEY)).map(({ data }) => data as Binding)
  return bindings.find(({ user }) => user !== undefined)?.user
}

/** The record is the database's, so it would outlive the collection. A database that is being removed is closed. */
async function unbind(collection: RxCollection<Row>): Promise<void> {
  if (collection.database.closed) return
  const stored = await read(collection)
  const isBound = stored.binding.rows.length > 0 || stored.binding.user !== undefined
  if (isBound && !await stored.replace({ rows: [] })) return unbind(collection)
}

/** Returns the record, and a function that replaces it unless another has done so first. */
async function read({ database: { internalStore, token }, name }: RxCollection<Row>) {
  const key = KEY + name
  const id = getPrimaryKeyOfInternalDocument(key, 'OTHER')
  const [previous] = await internalStore.findDocumentsById([id], true)
  async function replace(data: Binding): Promise<boolean> {
    const document = {
      id,
      key,
      context: 'OTHER',
      data,
      _deleted: false,
      _attachments: {},
      _meta: { lwt: now() },
      _rev: createRevision(token, previous),
    }
    const { error: [error] } = await internalStore.bulkWrite([{ previous, document }], 'raftcluster')
    if (error && error.status !== 409) throw new Error(`the collection's prefix can't be stored: ${error.status}`)
    return !error
  }
  return { binding: previous?.data as Binding | undefined ?? { rows: [] }, replace }
}
