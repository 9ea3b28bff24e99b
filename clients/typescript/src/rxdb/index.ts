import { deepEqual, errorToPlainJson, newRxError } from 'rxdb'
import type { ReplicationOptions, RxCollection, WithDeleted } from 'rxdb'
import { replicateRxCollection, type RxReplicationState } from 'rxdb/plugins/replication'
import { Subject } from 'rxjs'
import { callback, type Checks, flag, optionsFrom, rejectSurplus, text, unchecked } from '../arguments/options.js'
import { textFrom } from '../arguments/values.js'
import { Owner } from '../calls/owner.js'
import { sleep, within } from '../calls/time.js'
import type { RaftCluster } from '../client.js'
import { hasCode } from '../errors.js'
import { bindRunning, bindStored, bindTab, bindUser, checkStored, otherRows, storedUser, wasLast } from './binding.js'
import { type Device, idOf, rowOf } from './device.js'
import { Migrations } from './migrations.js'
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
  /** It has no effect: a database always belongs to its first user. */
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

interface SignIn {
  token: string | undefined
  user: string | undefined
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

/** Who is signed in. There is nothing if the client can't get a token. */
async function signInOf(owner: Owner): Promise<SignIn | undefined> {
  return owner.token().then(token => ({ token, user: owner.user }), () => undefined)
}

/** Replicates an RxDB collection with the rows of a table. */
export function replicateRaftCluster<T>(options: RaftClusterReplicationOptions<T>): RaftClusterReplication<T> {
  // eslint-disable-next-line prefer-rest-params -- Rest parameters would change the public type.
  rejectSurplus(arguments, 1, 'replicateRaftCluster')

  // The adapter treats every document as a JSON object. Only the caller knows its type.
  const checked = optionsFrom(options as unknown as RaftClusterReplicationOptions<Row>, OPTIONS, 'replicateRaftCluster')
  return replicate(checked) as unknown as RaftClusterReplication<T>
}

function replicate(options: RaftClusterReplicationOptions<Row>): RaftClusterReplication<Row> {
  const { client, collection, table, prefix = '', onRefused = warn, ...rest } = options
  const { readOnly = false, copyDocuments = false, singleUser, ...rxOptions } = rest
  if (readOnly && copyDocuments) throw new RangeError('readOnly copies no documents. Use a collection of its own.')
  const rows = `${table}/${prefix}`
  const end = new AbortController()
  const remote = new Remote(client.dispatcher, table, prefix, end.signal)
  bindRunning(collection, rows, end.signal, copyDocuments)

  // The first request may come much later, as in a tab that does not lead.
  const { tokens } = client.dispatcher
  const starter = new Owner(tokens)
  const started = signInOf(starter)
  const claimStarter = untilDone(async () => claim(await started))
  let search: { signOuts: number, result: Promise<[SignIn | undefined, unknown]> } | undefined
  const claimRows = untilDone(() => bindTab(collection, rows, end.signal, copyDocuments))
  const bindOnce = untilDone(bind)
  const loadStores = untilDone(() => notes.load().then(() => migrations.load()))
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
      await loadStores()
    },
    migrated: ids => migrations.of(ids),
    replication: () => replication,
    resync: () => stream$.next('RESYNC'),
    state() {
      if (!replication.internalReplicationState) throw new Error('the replication has not started')
      return replication.internalReplicationState
    },
  }
  const migrations = new Migrations(device)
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
  replication.received$.subscribe(doc => migrations.forget(idOf(device, doc)))
  if (options.live !== false) void Promise.all([puller.watch(end.signal), retryWaiting()])

  // A tab that does not lead never loads, but the leading tab would send its documents, to its rows and as its user.
  for (const claimed of [claimRows(), claimStarter()]) {
    claimed.catch((failure: unknown) => replication.subjects.error.next(
      newRxError('RC_PULL', { errors: [errorToPlainJson(failure as Error)], direction: 'pull' }),
    ))
  }

  // This check comes first, so that another user binds no rows. It outlasts a cancel, as at a sign-out, because the
  // next replication would send what is written meanwhile.
  beforeWrite(claimWriter, () => !end.signal.aborted || wasLast(collection, end.signal))
  if (collection.database.multiInstance) {
    // Nor may it write while the stored documents belong to other rows, whose replication would send them later.
    const claimStored = untilDone(() => claimRows().then(() => bindStored(collection, rows, copyDocuments)))
    beforeWrite(() => claimStored().then(checkRows))
  }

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

  /** A client without a token acts as nobody, and so as no other user. */
  async function claim(signIn: SignIn | undefined) {
    if (signIn?.token !== undefined && !collection.closed) await bindUser(collection, signIn.user)
  }

  /** A write while nobody is signed in counts as one of the user who began the replication. */
  async function claimWriter() {
    const [writer] = await (search?.signOuts === tokens.signOuts ? search : findWriter()).result
    if (writer) await claim(writer)
    else if (starter.user !== undefined) await claim(await started)
  }

  /** Writes share the result until the token callback returns, so one that hangs offline delays only the first. */
  function findWriter() {
    const signIn = signInOf(new Owner(tokens)).finally(() => search = undefined)
    const hasClaimed = claimStarter().catch(() => undefined)
    const result = Promise.all([within(signIn, USER_TIMEOUT), within(hasClaimed, USER_TIMEOUT)])
    return search = { signOuts: tokens.signOuts, result }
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
    const owner = await started ? starter : await findAbsentOwner()
    await (owner.user === undefined ? claim(await signInOf(owner)) : bindUser(collection, owner.user))
    await bindStored(collection, rows, copyDocuments)
    remote.owner = owner
  }

  /** Nobody was signed in at the start. So it is the database's user, or else the first who may read the rows. */
  async function findAbsentOwner() {
    const owner = new Owner(tokens, await storedUser(collection))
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
      await loadStores()
      return notes.entries().flatMap(([, { refusal, doc }]) => refusal ? [{ refusal, doc }] : [])
    },
    async retry(id: string) {
      await loadStores()
      if (notes.get(id)?.refusal) await pusher.retry([id])
    },
    async discard(id: string) {
      await loadStores()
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
