import type { ReplicationOptions, RxCollection, WithDeleted } from 'rxdb'
import { replicateRxCollection, type RxReplicationState } from 'rxdb/plugins/replication'
import { Subject } from 'rxjs'
import type { RaftCluster } from '../client.js'
import type { Device } from './device.js'
import { Puller } from './puller.js'
import { Pusher } from './pusher.js'
import { Remote } from './remote.js'
import { Store } from './store.js'
import type { Checkpoint, Note, Refusal, Row } from './types.js'

export type { Checkpoint, Refusal }

type RxOptions<T> = Omit<ReplicationOptions<T, Checkpoint>, 'collection' | 'pull' | 'push' | 'deletedField'>

export interface RaftClusterReplicationOptions<T> extends Partial<RxOptions<T>> {
  client: RaftCluster
  collection: RxCollection<T>
  table: string
  /** A row's key is this prefix and the document's primary key. */
  prefix?: string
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

/** Replicates an RxDB collection with the rows of a table. */
export function replicateRaftCluster<T>(options: RaftClusterReplicationOptions<T>): RaftClusterReplication<T> {
  // The adapter treats every document as a JSON object. Only the caller knows its type.
  return replicate(options as unknown as RaftClusterReplicationOptions<Row>) as unknown as RaftClusterReplication<T>
}

function replicate(options: RaftClusterReplicationOptions<Row>): RaftClusterReplication<Row> {
  const { client, collection, table, prefix = '', onRefused = warn, ...rxOptions } = options
  const end = new AbortController()
  const stream$ = new Subject<'RESYNC'>()
  const notes = new Store<Note>('n', () => device.state(), note => !note.refusal)
  const device: Device = {
    collection, notes, onRefused,
    remote: new Remote(client.dispatcher, table, prefix, end.signal),
    replication: () => replication,
    resync: () => stream$.next('RESYNC'),
    state() {
      if (!replication.internalReplicationState) throw new Error('the replication has not started')
      return replication.internalReplicationState
    },
  }
  const pusher = new Pusher(device)
  const puller = new Puller(device, pusher)

  // RxDB pulls again while a batch is full, so a size of 1 has it pull until nothing comes.
  const replication = replicateRxCollection<Row, Checkpoint>({
    replicationIdentifier: `raftcluster:${table}/${prefix}`, ...rxOptions, collection,
    pull: { handler: checkpoint => puller.pull(checkpoint), batchSize: 1, stream$ },
    push: { handler: pushed => pusher.push(() => pushed) },
  })
  replication.canceled$.subscribe(isCanceled => {
    if (isCanceled) end.abort()
  })
  if (options.live !== false) void puller.watch(end.signal)

  async function loadNotes() {
    await replication.startPromise
    await notes.load()
  }

  return Object.assign(replication, {
    async refused() {
      await loadNotes()
      return notes.entries().flatMap(([, { refusal, doc }]) => refusal ? [{ refusal, doc }] : [])
    },
    async retry(id: string) {
      await loadNotes()
      if (notes.get(id)?.refusal) await pusher.retry(id)
    },
    async discard(id: string) {
      await loadNotes()
      const note = notes.get(id)
      if (!note?.refusal) return
      notes.set(id, { doc: note.doc })
      await notes.save()
      device.resync()
    },
  })
}
