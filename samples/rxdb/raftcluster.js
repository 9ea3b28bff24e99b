// Replicates an RxDB collection with a table of RaftCluster. A document's primary key is the row's key.
import { createRevision, deepEqual, getAssumedMasterState, now } from 'rxdb'
import { replicateRxCollection } from 'rxdb/plugins/replication'
import { Subject } from 'rxjs'

const LONGEST_UPLOAD = 4 << 20
const BATCH = 100
const DEFINITION_INTERVAL = 15_000

const warn = (refusal, doc) => console.warn('RaftCluster did not take a document', refusal, doc)

export function replicateRaftCluster({
  collection, url, table, prefix = '', headers = {}, onRefused = warn, ...options
}) {
  const primary = collection.schema.primaryPath
  const cluster = connect({ url, table, prefix, headers, send: options.fetch ?? fetch })
  const rowOf = doc => {
    if (!doc || doc._deleted) return null
    const { [primary]: _id, _deleted, ...row } = doc
    return row
  }
  const docOf = (id, row, _deleted = false) => ({ ...row, [primary]: id, _deleted })

  // What RxDB does not know of a pushed document, by its id, until a pull has brought its merged row:
  //   doc, assumed  what RxDB pushed, and the row that RxDB took for its base
  //   base          the row that the change was made to, as far as the cluster knows it
  //   isSent        the cluster has applied it, or may have
  //   refusal       the cluster did not take it. RxDB can't be told so without losing the document
  const notes = openNotes(() => replication.internalReplicationState)

  // A document's changes up to this revision are older than what the device has.
  const floors = new Map()

  // RxDB stores no checkpoint without documents. So this says where to go on from one that it has stored.
  let quiet
  let cursor
  let definition
  let definitionTime = Date.now()

  async function pull(checkpoint = { next: 0 }) {
    await notes.load()
    definition ??= await cluster.definition()
    const pushed = notes.entries().filter(([, note]) => !note.refusal).slice(0, BATCH)

    // RxDB ignores a pulled document until it has noted the end of that document's push.
    if (pushed.length > 0) await replication.internalReplicationState.streamQueue.up
    const settled = pushed.map(([id]) => [id, notes.get(id)]).filter(([, note]) => note && !note.refusal)
    let position = quiet && deepEqual(quiet.checkpoint, checkpoint) ? quiet.position : checkpoint
    const docs = new Map()
    for (let isAtEnd = false; !isAtEnd && docs.size === 0;) {
      [position, isAtEnd] = await readChanges(position, docs)
    }

    // RxDB takes a pushed document for the cluster's row, although a merge or a default may have changed it.
    const reads = await Promise.all(settled.map(([id]) => cluster.read(id)))
    if (replication.isStoppedOrPaused()) return { documents: [], checkpoint }
    settled.forEach(([id, note], at) => {
      if (notes.get(id) !== note) return
      notes.delete(id)
      floors.set(id, reads[at].revision)
      docs.set(id, docOf(id, reads[at].row ?? note.doc, !reads[at].row))
    })
    if (settled.length > 0) await notes.save()
    const documents = [...docs.values()].filter(doc => !notes.has(doc[primary]))
    floors.forEach((floor, id) => floor < position.next && floors.delete(id))
    quiet = documents.length === 0 ? { checkpoint, position } : undefined
    cursor = position
    return { documents, checkpoint: position }
  }

  // Reads one batch of the feed into docs. Returns the position behind it, and whether nothing more is there.
  async function readChanges(position, docs) {
    const shownBy = definition
    let batch = await cluster.changes(position, '1ms')

    // Other columns change what every row shows, and the feed says nothing of that.
    const isWhole = !position.next || batch.isGone || position.definition !== shownBy
    const isRestored = batch.isRestored
    if (isWhole && position.next) batch = await cluster.changes({ next: 0 }, '1ms')
    if (isRestored) floors.clear()

    const rows = new Map()
    if (isWhole) {
      // All rows come, so the others are gone. RxDB keeps the documents that it has yet to push.
      for (const doc of await collection.find().exec()) rows.set(doc.primary, { row: doc.toJSON(), isGone: true })
    }
    for (const { revision, changes } of batch.events) {
      for (const { key, before, after } of changes) {
        rows.set(key.slice(prefix.length), { row: after ?? before, isGone: !after, revision })
      }
    }
    if (isRestored) await reportLost(rows)
    for (const [id, { row, isGone, revision }] of rows) {
      const isOld = (isWhole ? batch.next - 1 : revision) < floors.get(id)
      if (!isOld && !notes.has(id)) docs.set(id, docOf(id, row, isGone))
    }
    return [{ next: batch.next, session: batch.session, definition: shownBy }, batch.events.length === 0]
  }

  // The device may have the last copy of what a restored cluster lacks, and is about to replace it.
  async function reportLost(rows) {
    const synced = await getAssumedMasterState(replication.internalReplicationState, [...rows.keys()])
    for (const [id, { docData }] of Object.entries(synced)) {
      const { row, isGone } = rows.get(id)
      if (notes.get(id)?.refusal || deepEqual(rowOf(docData), rowOf(docOf(id, row, isGone)))) continue
      const detail = 'the cluster was restored, and has another version of this document or none'
      await onRefused({ code: 'out-of-step', table, key: prefix + id, columns: [], detail }, docData)
    }
  }

  // RxDB's rule: a returned document was not written, and all others were.
  async function push(pushed) {
    await notes.load()
    const changes = pushed.map(({ assumedMasterState, newDocumentState: doc }) => {
      const assumed = rowOf(assumedMasterState)
      return { id: doc[primary], doc, assumed, base: assumed, value: rowOf(doc) }
    })
    await findBases(changes)
    for (const { id, doc, assumed, base } of changes) notes.set(id, { doc, assumed, base, isSent: true })
    await notes.save()
    if (replication.isStopped()) return []

    const refusals = await write(changes)
    const conflicts = []
    for (const { id, doc, assumed, base } of changes) {
      const { row, ...refusal } = refusals.get(id) ?? {}
      if (refusal.code) await onRefused(refusal, doc)
      if (refusal.code === 'conflict') conflicts.push(docOf(id, row ?? doc, !row))
      const isKept = refusal.code && refusal.code !== 'conflict'
      notes.set(id, { doc, assumed, base, isSent: !refusal.code, ...(isKept && { refusal }) })
    }
    await notes.save()
    stream$.next('RESYNC')
    return conflicts
  }

  // Corrects the bases that RxDB has wrong: after a refusal, and after an upload whose answer it never got.
  async function findBases(changes) {
    const unsure = []
    for (const change of changes) {
      const note = notes.get(change.id)
      const isUnnoted = note?.isSent && deepEqual(note.assumed, change.assumed)
      if (note?.refusal || isUnnoted) change.base = note.base
      if (isUnnoted && !deepEqual(rowOf(note.doc), change.value)) unsure.push([change, rowOf(note.doc)])
    }
    const refusals = await write(unsure.map(([{ id, base }, value]) => ({ id, base, value })))
    for (const [change, value] of unsure) {
      if (!refusals.has(change.id)) change.base = value
    }
  }

  // Returns the refusals by id. That of a conflict has the cluster's row.
  async function write(changes) {
    const refusals = await cluster.upload(changes.filter(({ base, value }) => base || value))
    await Promise.all(changes.filter(({ id }) => refusals.get(id)?.code === 'conflict').map(async change => {
      const { id, base } = change
      const { row, text } = await cluster.read(id)
      const { columns } = refusals.get(id)
      refusals.get(id).row = row

      // A document hides two members of its row, and rounds numbers beyond 2^53. Neither is another's change.
      const isSame = name => name === primary || name === '_deleted' || deepEqual(row[name], base[name])
      if (!row || !base || columns.length === 0 || !columns.every(isSame)) return
      const exact = new Map([...membersOf(text)].filter(([name]) => columns.includes(name)))
      const again = (await cluster.upload([{ ...change, exact }])).get(id)
      if (again) refusals.set(id, { ...again, row: (await cluster.read(id)).row })
      else refusals.delete(id)
    }))
    return refusals
  }

  async function watch() {
    while (!end.signal.aborted) {
      const pause = await look().catch(() => 1000)
      if (pause) await new Promise(resolve => setTimeout(resolve, pause))
    }
  }

  // Waits for news, and has RxDB pull them. Returns how long to pause.
  async function look() {
    const from = cursor
    if (!from) return 100
    if (Date.now() - definitionTime > DEFINITION_INTERVAL) {
      definition = await cluster.definition()
      definitionTime = Date.now()
      if (definition !== from.definition) stream$.next('RESYNC')
    }
    const next = await cluster.wait(from, end.signal)
    if (!next) {
      stream$.next('RESYNC')
      return 50
    }
    if (cursor === from && quiet?.position === from) cursor = quiet.position = { ...from, next }
    return 0
  }

  // RxDB pulls again while a batch is full, so a size of 1 has it pull until nothing comes.
  const stream$ = new Subject()
  const replication = replicateRxCollection({
    replicationIdentifier: `raftcluster:${table}/${prefix}`, ...options, collection,
    pull: { handler: pull, batchSize: 1, stream$ }, push: { handler: push },
  })
  const end = new AbortController()
  replication.canceled$.subscribe(isCanceled => isCanceled && end.abort())
  if (options.live !== false) watch()

  async function refusedNote(id) {
    await replication.startPromise
    await notes.load()
    return notes.get(id)?.refusal && notes.get(id)
  }

  return Object.assign(replication, {
    /** The documents that the device shows although the cluster refused them, each with its refusal. */
    async refused() {
      await refusedNote()
      return notes.entries().flatMap(([, { refusal, doc }]) => refusal ? [{ refusal, doc }] : [])
    },

    /** Sends a refused document again, as when its table has been made meanwhile. */
    async retry(id) {
      const note = await refusedNote(id)
      if (!note) return
      const { row: _row, ...refusal } = (await write([{ id, base: note.base, value: rowOf(note.doc) }])).get(id) ?? {}
      if (refusal.code) await onRefused(refusal, note.doc)
      if (notes.get(id) !== note) return
      notes.set(id, refusal.code ? { ...note, refusal } : { doc: note.doc })
      await notes.save()
      stream$.next('RESYNC')
    },

    /** Gives a refused document up. The device then shows the cluster's row. */
    async discard(id) {
      const note = await refusedNote(id)
      if (!note) return
      notes.set(id, { doc: note.doc })
      await notes.save()
      stream$.next('RESYNC')
    },
  })
}

/** The requests for the rows of one table and prefix. */
function connect({ url, table, prefix, headers, send }) {
  async function call(path, expected, init = {}) {
    const response = await send(url + path, { ...init, headers: { ...headers, ...init.headers } })
    if (!response.ok && !expected.includes(response.status)) throw new Error(`${path}: ${await response.text()}`)
    return response
  }

  const feed = ({ next, session }, wait, signal) => call(
    `/v1/changes?table=${table}&prefix=${encodeURIComponent(prefix)}&from=${next}&wait=${wait}`,
    next ? [400, 410] : [],
    { signal, headers: { Accept: 'application/json', ...(session && { 'Raft-Session': session }) } })

  // Without a device's id and number, the cluster compares each column with its base, so a repeat is harmless.
  // An upload that is too long or unreadable is halved, so that no document blocks the others.
  async function upload(changes) {
    if (changes.length === 0) return new Map()
    const writes = changes.map(({ id, base, value, exact }, at) => {
      const row = JSON.stringify({ table, key: prefix + id, value }).slice(0, -1)
      return `{"id":"${at}","rows":[${row},"base":${exact ? textOf(base, exact) : JSON.stringify(base)}}]}`
    })
    const body = new Blob([`{"writes":[${writes}]}`], { type: 'application/json' })
    const response = body.size <= LONGEST_UPLOAD && await call('/v1/uploads', [400, 413], { method: 'POST', body })
    if (response.ok) return new Map((await response.json()).refused.map(one => [changes[one.id].id, one]))
    const detail = response ? await response.text() : 'an upload has at most 4 MiB'
    if (changes.length === 1) {
      const code = response.status === 400 ? 'malformed' : 'too-large'
      return new Map([[changes[0].id, { code, table, key: prefix + changes[0].id, columns: [], detail }]])
    }
    const half = changes.length >> 1
    return new Map([...await upload(changes.slice(0, half)), ...await upload(changes.slice(half))])
  }

  return {
    upload,

    async changes(position, wait) {
      const response = await feed(position, wait)
      const text = await response.text()
      if (!response.ok) return { isGone: true, isRestored: response.status === 400 }
      const session = response.headers.get('Raft-Session')
      if (response.status === 204) return { events: [], next: Number(response.headers.get('Raft-Next')), session }
      return { ...JSON.parse(text), session }
    },

    /** Returns how far the feed has come without a change; nothing if there is one. */
    async wait(position, signal) {
      // A connection that died in silence would otherwise end all news.
      const poll = new AbortController()
      const abort = () => poll.abort()
      const timer = setTimeout(abort, 30_000)
      signal.addEventListener('abort', abort)
      try {
        const response = await feed(position, '20s', poll.signal)
        await response.body?.cancel()
        return response.status === 204 ? Number(response.headers.get('Raft-Next')) : undefined
      } finally {
        clearTimeout(timer)
        signal.removeEventListener('abort', abort)
      }
    },

    async read(id) {
      const response = await call(`/v1/tables/${table}/rows/${encodeURIComponent(prefix + id)}`, [404])
      const text = await response.text()
      const revision = Number(response.headers.get('Raft-Revision'))
      return { row: response.ok ? JSON.parse(text) : null, text, revision }
    },

    /** Changes whenever the table's definition does. */
    async definition() {
      const response = await call(`/v1/tables/${table}`, [404])
      await response.text()
      return response.ok ? response.headers.get('ETag') : 'absent'
    },
  }
}

/**
 * A map that lies beside the replication's checkpoints, and is encrypted where the documents are. It is stored in
 * pages, so that a long first push does not write all of it again for each batch.
 */
function openNotes(stateOf) {
  const pages = []
  const pageOf = new Map()
  let loading
  let saving = Promise.resolve()
  const itemOf = at => `n${at.toString(36)}`
  const get = id => pageOf.get(id)?.notes.get(id)

  async function load() {
    const found = []
    for (let at = 0; at === found.length; at++) {
      found.push(...await stateOf().input.metaInstance.findDocumentsById([`${itemOf(at)}|1`], false))
    }
    for (const stored of found) {
      const page = { stored, notes: new Map(JSON.parse(stored.docData.raftcluster)) }
      pages.push(page)
      for (const id of page.notes.keys()) pageOf.set(id, page)
    }
  }

  async function save() {
    const { input, events, checkpointKey } = stateOf()
    const key = await checkpointKey
    for (const [at, page] of pages.entries()) {
      if (!page.isChanged || events.canceled.getValue()) continue
      const document = {
        id: `${itemOf(at)}|1`, itemId: itemOf(at), isCheckpoint: '1',
        docData: { raftcluster: JSON.stringify([...page.notes]) },
        _deleted: false, _attachments: {}, _meta: { lwt: now() }, _rev: createRevision(key, page.stored),
      }
      page.isChanged = false
      try {
        const { error } = await input.metaInstance.bulkWrite([{ previous: page.stored, document }], 'raftcluster')
        page.stored = error.length > 0 ? error[0].documentInDb ?? page.stored : document
        if (error.length > 0) throw new Error(`the notes on pushed documents can't be stored: ${error[0].status}`)
      } catch (failure) {
        page.isChanged = true
        throw failure
      }
    }
  }

  return {
    get,
    has: id => pageOf.has(id),
    entries: () => [...pageOf.keys()].map(id => [id, get(id)]),
    set(id, note) {
      let page = pageOf.get(id) ?? pages.find(({ notes }) => notes.size < BATCH)
      if (!page) pages.push(page = { notes: new Map() })
      page.notes.set(id, note)
      page.isChanged = true
      pageOf.set(id, page)
    },
    delete(id) {
      Object.assign(pageOf.get(id), { isChanged: true }).notes.delete(id)
      pageOf.delete(id)
    },
    load: () => loading ??= load().catch(failure => {
      loading = undefined
      throw failure
    }),
    save: () => saving = saving.then(save, save),
  }
}

/** The members of a JSON object, each value as its text. */
function membersOf(text) {
  const members = new Map()
  let depth = 0
  let name
  let start
  for (const { 0: token, index } of text.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]/g)) {
    if (depth === 1 && name !== undefined && (token === ',' || token === '}')) {
      members.set(name, text.slice(start, index))
      name = undefined
    } else if (depth === 1 && token === ':') {
      start = index + 1
    } else if (depth === 1 && name === undefined && token[0] === '"') {
      name = JSON.parse(token)
    }
    if (token === '{' || token === '[') depth++
    if (token === '}' || token === ']') depth--
  }
  return members
}

/** The JSON of a row, with some of its members as the given texts. */
function textOf(row, exact) {
  const members = new Map([...membersOf(JSON.stringify(row)), ...exact])
  return `{${[...members].map(([name, text]) => `${JSON.stringify(name)}:${text}`)}}`
}
