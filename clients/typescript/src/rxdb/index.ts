import { deepEqual, errorToPlainJson, newRxError } from 'rxdb'
import type { ReplicationOptions, RxCollection, WithDeleted } from 'rxdb'
import { replicateRxCollection, type RxReplicationState } from 'rxdb/plugins/replication'
import { Subject } from 'rxjs'
import { callback, type Checks, flag, optionsFrom, text, unchecked } from '../arguments/options.js'
import { textFrom } from '../arguments/values.js'
import { Owner } from '../calls/owner.js'
import { sleep, within } from '../calls/time.js'
import type { RaftCluster } from '../client.js'
import { hasCode } from '../errors.js'
import { bindRunning, bindStored, bindTab, checkStored, otherRows, storedUser, wasLast } from './binding.js'
import { type Device, rowOf } from './device.js'
import { Puller } from './puller.js'
import { Pusher } from './pusher.js'
import { Remote } from './remote.js'
import { Store } from './store.js'
import { Tabs } from './tabs.js'
import type { Checkpoint, Note, Refusal, Row } from './types.js'

export type { Checkpoint, Refusal }

type RxOptions<T> = Omit<ReplicationOptions<T, Checkpoint>, 'collection' | 'pull' | 'push' | 'deletedField'>

export interface RaftClusterReplicationOptions<T> extends Partial<RxOptions<T>> {
  client: RaftCluster
  collection: RxCollection<T>
  table: string
  /** A row's key is this prefix and the document's primary key. */
  prefix?: string
  /** Only downloads, as for a viewer. A change of the collection is not sent, and is refused as `forbidden`. */
  readOnly?: boolean
  /** Allows a collection that has another table or prefix too. All its documents are then copied to this one. */
  copyDocuments?: boolean
  /** Ties the collection to its first user's JWT subject. Another user can then neither replicate nor change it. */
  singleUser?: boolean
  /** Receives each document whose change the cluster did not take as it was. The default logs a warning. */
  onRefused?: (refusal: Refusal, doc: WithDeleted<T>) => unknown
}

export interface RaftClusterReplication<T> extends RxReplicationState<T, Checkpoint> {
  /** The documents that the device shows although the cluster refused them. */
  refused(): Promise<{ refusal: Refusal, doc: WithDeleted<T> }[]>
  /** Sends a refused document again, as when its table has been created meanwhile. */
  retry(id: string): Promise<void>
  /** Abandons a refused document. The device then shows the cluster's row. */
  discard(id: string): Promise<void>
}

const OPTIONS: Checks<RaftClusterReplicationOptions<Row>> = {
  client: unchecked,
  collection: unchecked,
  table: text,
  prefix: textFrom,
  readOnly: flag,
  copyDocuments: flag,
  singleUser: flag,
  onRefused: callback,
  replicationIdentifier: text,
  live: flag,
  retryTime: unchecked,
  waitForLeadership: flag,
  toggleOnDocumentVisible: flag,
  autoStart: flag,
}

/** For how many milliseconds a local write waits to learn who is signed in. */
const USER_TIMEOUT = 1000

const warn = (refusal: Refusal, doc: unknown) => console.warn('RaftCluster did not take a document', refusal, doc)

/** Calls share one run of the work, and only a failure lets it run again. */
function untilDone(work: () => Promise<void>): () => Promise<void> {
  let run: Promise<void> | undefined
  return () => run ??= work().catch((failure: unknown) => {
    run = undefined
    throw failure
  })
}

/** Replicates an RxDB collection with the rows of a table. */
export function replicateRaftCluster<T>(options: RaftClusterReplicationOptions<T>): RaftClusterReplication<T> {
  const known = optionsFrom(options, OPTIONS, 'replicateRaftCluster')

  // A later RxDB may have more options, so it gets the unknown ones too.
  const all = { ...options, ...known } as unknown as RaftClusterReplicationOptions<Row>

  // The adapter treats every document as a JSON object. Only the caller knows its type.
  return replicate(all) as unknown as RaftClusterReplication<T>
}

function replicate(options: RaftClusterReplicationOptions<Row>): RaftClusterReplication<Row> {
  const { client, collection, table, prefix = '', onRefused = warn, ...rest } = options
  const { readOnly = false, copyDocuments = false, singleUser = false, ...rxOptions } = rest
  if (readOnly && copyDocuments) throw new RangeError('readOnly copies no documents. Use a collection of its own.')
  const rows = `${table}/${prefix}`
  const end = new AbortController()
  const remote = new Remote(client.dispatcher, table, prefix, end.signal)
  bindRunning(collection, rows, end.signal, copyDocuments)

  // The first request may come much later, as in a tab that does not lead.
  const { tokens } = client.dispatcher
  const starter = new Owner(tokens)
  const hasStarter = starter.token().then(() => true, () => false)
  const claimRows = untilDone(() => bindTab(collection, rows, end.signal, copyDocuments))
  const bindOnce = untilDone(bind)
  const stream$ = new Subject<'RESYNC'>()
  const notes = new Store<Note>('n', () => device.state(), note => !note.refusal)
  const device: Device = {
    collection,
    notes,
    onRefused,
    remote,
    async load() {
      await bindOnce()
      await checkRows()
      await notes.load()
    },
    replication: () => replication,
    resync: () => stream$.next('RESYNC'),
    state() {
      if (!replication.internalReplicationState) throw new Error('the replication has not started')
      return replication.internalReplicationState
    },
  }
  const pusher = new Pusher(device, readOnly)
  const puller = new Puller(device, pusher)

  // RxDB pulls again while a batch is full, so a size of 1 has it pull until nothing comes.
  const replication = replicateRxCollection<Row, Checkpoint>({
    replicationIdentifier: `raftcluster:${rows}`,
    ...rxOptions,
    collection,
    pull: { handler: checkpoint => puller.pull(checkpoint), batchSize: 1, stream$ },
    // Without a handler, RxDB neither records which rows it has pulled nor protects any document from a pull.
    push: { handler: pushed => pusher.push(() => pushed) },
  })
  replication.canceled$.subscribe(isCanceled => {
    if (isCanceled) end.abort()
  })
  if (options.live !== false) void Promise.all([puller.watch(end.signal), retryWaiting()])

  // A tab that does not lead never loads, but the leading tab would send its documents to other rows.
  claimRows().catch((failure: unknown) => replication.subjects.error.next(
    newRxError('RC_PULL', { errors: [errorToPlainJson(failure as Error)], direction: 'pull' }),
  ))

  // This check comes first, so that another user binds no rows. It outlasts a cancel, as at a sign-out, because the
  // next replication would send what is written meanwhile.
  if (singleUser) beforeWrite(claimUser, () => !end.signal.aborted || wasLast(collection, end.signal))
  if (collection.database.multiInstance) {
    // Nor may it write while the stored documents belong to other rows, whose replication would send them later.
    const claimStored = untilDone(async () => {
      await claimRows()
      await bindStored(collection, { rows, user: undefined, keepsUser: true, singleUser }, copyDocuments)
    })
    beforeWrite(() => claimStored().then(checkRows))
  }

  // Whichever tab replicates a local write sends it as its own user.
  let hasWarned = false
  if (!singleUser && collection.database.multiInstance) beforeWrite(compareUser)

  /** The documents of a bulk write share one run of the check. */
  function beforeWrite(check: () => Promise<void>, applies = () => !end.signal.aborted) {
    let run: Promise<void> | undefined
    const hook = () => applies() ? run ??= check().finally(() => run = undefined) : undefined
    collection.preInsert(hook, false)
    collection.preSave(hook, false)
    collection.preRemove(hook, false)
  }

  async function checkRows() {
    if (collection.database.multiInstance && !copyDocuments) await checkStored(collection, rows)
  }

  async function claimUser() {
    const writer = new Owner(tokens)
    await within(writer.token().catch(() => undefined), USER_TIMEOUT)
    const user = writer.user ?? starter.user
    if (user === undefined) return
    const hasEnded = end.signal.aborted
    const owner = hasEnded ? await storedUser(collection) : undefined
    if (user !== (owner ?? starter.user ?? user)) onOtherUser()
    if (!hasEnded) await bindStored(collection, { rows, user, singleUser, onOtherUser }, copyDocuments)
  }

  async function compareUser() {
    const { user } = starter
    if (user !== undefined && !hasWarned && user !== (await storedUser(collection, rows) ?? user)) onOtherUser()
  }

  function onOtherUser() {
    const message = `The collection ${collection.name} belongs to another user, so one user's changes could be sent `
      + 'as the other\'s. Use one database for each user.'
    if (singleUser) throw new Error(message)
    if (!hasWarned) console.warn(message)
    hasWarned = true
  }

  /** A discard changes the document, and a replication that copies it would then change or delete its own row. */
  async function checkNoOtherHasSaved(id: string, { base, doc }: Note) {
    for (const other of await otherRows(collection, rows)) {
      const at = other.indexOf('/')
      const copy = new Remote(client.dispatcher, other.slice(0, at), other.slice(at + 1), end.signal)
      copy.owner = remote.owner
      const { row } = await copy.read(id).catch((error: unknown) => {
        if (!hasCode(error, 'forbidden')) throw error
        return { row: null }
      })
      if (!row || (base && !deepEqual(row, rowOf(device, doc)))) continue
      throw new Error(`The document ${id} is saved in ${other}, and discarding it would change that row. `
        + 'Give a readOnly replication a collection of its own.')
    }
  }

  async function bind() {
    await claimRows()
    const owner = await hasStarter ? starter : await findAbsentOwner()
    await bindStored(collection, { rows, user: owner.user, singleUser, onOtherUser }, copyDocuments)
    remote.owner = owner
  }

  /** Nobody was signed in at the start. So it is the user of the last run, or else the first who may read the rows. */
  async function findAbsentOwner() {
    const owner = new Owner(tokens, await storedUser(collection, singleUser ? undefined : rows))
    if (owner.user === undefined) await remote.checkAccess(owner)
    return owner
  }

  async function retryWaiting() {
    while (!end.signal.aborted && !readOnly) {
      await sleep(replication.retryTime ?? 5000, end.signal)
      const isRunning = replication.internalReplicationState && !replication.isStoppedOrPaused()
      if (isRunning) await pusher.retryWaiting().catch(() => undefined)
    }
  }

  const { database } = collection
  const channel = JSON.stringify([database.name, collection.name, replication.replicationIdentifier])
  const tabs = new Tabs(database.multiInstance ? channel : undefined, {
    async refused() {
      await notes.load()
      return notes.entries().flatMap(([, { refusal, doc }]) => refusal ? [{ refusal, doc }] : [])
    },
    async retry(id: string) {
      await notes.load()
      if (notes.get(id)?.refusal) await pusher.retry([id])
    },
    async discard(id: string) {
      await notes.load()
      const note = notes.get(id)
      if (!note?.refusal) return
      if (readOnly) await checkNoOtherHasSaved(id, note)
      if (notes.get(id) === note) notes.set(id, { doc: note.doc })
      await notes.save()
      device.resync()
    },
  }, replication.startPromise, end.signal)

  return Object.assign(replication, {
    refused: () => tabs.run('refused'),
    retry: (id: string) => tabs.run('retry', id),
    discard: (id: string) => tabs.run('discard', id),
  })
}
