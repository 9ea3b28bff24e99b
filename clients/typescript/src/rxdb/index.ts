import { errorToPlainJson, newRxError, type ReplicationOptions, type RxCollection, type WithDeleted } from 'rxdb'
import { replicateRxCollection, type RxReplicationState } from 'rxdb/plugins/replication'
import { Subject } from 'rxjs'
import { Owner } from '../calls/owner.js'
import { sleep } from '../calls/time.js'
import type { RaftCluster } from '../client.js'
import { bindRunning, bindStored, bindTab, storedUser } from './binding.js'
import type { Device } from './device.js'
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
  // The adapter treats every document as a JSON object. Only the caller knows its type.
  return replicate(options as unknown as RaftClusterReplicationOptions<Row>) as unknown as RaftClusterReplication<T>
}

function replicate(options: RaftClusterReplicationOptions<Row>): RaftClusterReplication<Row> {
  const { client, collection, table, prefix = '', onRefused = warn, ...rest } = options
  const { readOnly = false, copyDocuments = false, ...rxOptions } = rest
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
    collection, notes, onRefused, remote,
    async load() {
      await bindOnce()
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
    replicationIdentifier: `raftcluster:${rows}`, ...rxOptions, collection,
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
    newRxError('RC_PULL', { errors: [errorToPlainJson(failure as Error)], direction: 'pull' })))
  if (collection.database.multiInstance) {
    // Nor may it write while the stored documents belong to other rows, whose replication would send them later.
    const claimStored = untilDone(async () => {
      await claimRows()
      await bindStored(collection, { rows, user: await storedUser(collection, rows) }, copyDocuments)
    })
    const checkWrite = () => end.signal.aborted ? undefined : claimStored()
    collection.preInsert(checkWrite, false)
    collection.preSave(checkWrite, false)
    collection.preRemove(checkWrite, false)
  }

  async function bind() {
    await claimRows()
    const owner = await hasStarter ? starter : await findAbsentOwner()
    await bindStored(collection, { rows, user: owner.user }, copyDocuments)
    remote.owner = owner
  }

  /** Nobody was signed in at the start. So it is the user of the last run, or else the first who may read the rows. */
  async function findAbsentOwner() {
    const owner = new Owner(tokens, await storedUser(collection, rows))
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
      notes.set(id, { doc: note.doc })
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
