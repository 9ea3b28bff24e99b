// Replicates an RxDB collection with a table of RaftCluster. A document's primary key is the row's key.
import { createRevision, deepEqual, getAssumedMasterState, now } from 'rxdb'
import { replicateRxCollection } from 'rxdb/plugins/replication'
import { Subject } from 'rxjs'

const LONGEST_WRITES = (4 << 20) - 100 // the rest is for the device's id and the number
const LONGEST_KEY = 1024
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
  //   base          the row that the change was made to; the document's own, once the cluster has applied it
  //   isSent        the cluster has applied it, or may have
  //   isInDoubt     its response was lost, and the cluster no longer knows whether it has applied it
  //   refusal       the cluster did not take it. RxDB can't be told so without losing the document
  const notes = openNotes('n', () => replication.internalReplicationState)
  const uploads = openUploads(cluster, openNotes('s', () => replication.internalReplicationState), {
    isStopped: () => replication.isStopped(),
    async onApplied(ids) {
      for (const id of ids.filter(notes.has)) {
        const { doc, assumed } = notes.get(id)
        notes.set(id, { doc, assumed, base: rowOf(doc), isSent: true })
      }
      await notes.save()
    },
    async onDoubt(ids) {
      for (const id of ids.filter(notes.has)) notes.set(id, { ...notes.get(id), isInDoubt: true })
      await notes.save()
    },
  })

  // Notes and bases are only right while no upload is undecided. So writers take turns, and first finish the last one.
  let turn = Promise.resolve()
  function inTurn(work) {
    const result = turn.then(notes.load).then(() => uploads.finish()).then(work)
    turn = result.catch(() => {})
    return result
  }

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
    if (await uploads.isPending()) await inTurn(() => {})
    const pushed = notes.entries().filter(([, note]) => !note.refusal).slice(0, BATCH)

    // RxDB ignores a pulled document until it has noted the end of that document's push.
    if (pushed.length > 0) await replication.internalReplicationState.streamQueue.up
    const settled = pushed.map(([id]) => [id, notes.get(id)]).filter(([, note]) => note && !note.refusal)
    if (settled.length > 0) await pushReverted(settled)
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
    const shownBy = definition.tag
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

  // A document that was changed back after an interrupted push looks unchanged to RxDB, which then pushes nothing.
  async function pushReverted(settled) {
    const synced = await getAssumedMasterState(replication.internalReplicationState, settled.map(([id]) => id))
    const unnoted = settled.filter(([id, { doc, assumed, isSent }]) =>
      isSent && synced[id] && deepEqual(rowOf(synced[id].docData), assumed) && !deepEqual(rowOf(doc), assumed))
    if (unnoted.length === 0) return
    await push(async () => {
      const shown = await collection.findByIds(unnoted.map(([id]) => id)).exec()
      return unnoted
        .filter(([id, note]) => notes.get(id) === note && deepEqual(rowOf(shown.get(id)?.toJSON()), note.assumed))
        .map(([id]) => ({ assumedMasterState: synced[id].docData, newDocumentState: synced[id].docData }))
    })
  }

  // RxDB's rule: a returned document was not written, and all others were.
  async function push(select) {
    // The app is called after the turn, because it may wait for a retry.
    const refused = await inTurn(async () => noteAndWrite(await select()))
    const conflicts = []
    for (const { id, note, refusal: { row, ...refusal } } of refused) {
      await onRefused(refusal, note.doc)
      const isConflict = refusal.code === 'conflict'
      if (isConflict) conflicts.push(docOf(id, row ?? note.doc, !row))
      if (notes.get(id) === note) notes.set(id, { ...note, isSent: false, ...(!isConflict && { refusal }) })
    }
    await notes.save()
    stream$.next('RESYNC')
    return conflicts
  }

  async function noteAndWrite(pushed) {
    const changes = pushed.map(({ assumedMasterState, newDocumentState: doc }) => {
      const id = doc[primary]
      const assumed = rowOf(assumedMasterState)

      // RxDB has the wrong base after a refusal, and after an upload whose response it never got.
      const note = notes.get(id)
      const isUnnoted = note?.isSent && deepEqual(note.assumed, assumed)
      const base = note?.refusal || isUnnoted ? note.base : assumed
      return { id, doc, assumed, base, value: rowOf(doc), isInDoubt: isUnnoted && note.isInDoubt }
    })
    for (const { id, value: _value, ...note } of changes) notes.set(id, { ...note, isSent: true })
    await notes.save()
    if (replication.isStopped()) return []
    return [...await write(changes)].map(([id, refusal]) => ({ id, note: notes.get(id), refusal }))
  }

  // Returns the refusals by id. That of a conflict has the cluster's row.
  async function write(changes) {
    const refusals = await upload(changes.filter(({ base, value, isInDoubt }) => !isInDoubt && !deepEqual(base, value)))

    // A second upload of these could undo what another writer has done since the first, so the app decides.
    for (const { id, value } of changes.filter(({ isInDoubt }) => isInDoubt)) {
      if (deepEqual((await cluster.read(id)).row, value)) continue
      const detail = 'the response was lost, and the cluster no longer knows whether it has applied this document'
      refusals.set(id, { code: 'unknown-outcome', ...cluster.placeOf(id), columns: [], detail })
    }
    const again = []
    await Promise.all(changes.filter(({ id }) => refusals.get(id)?.code === 'conflict').map(async change => {
      const { id, base } = change
      const { row, text } = await cluster.read(id)
      const { columns } = refusals.get(id)
      refusals.get(id).row = row

      // A document hides two members of its row, and rounds numbers beyond 2^53. Neither is another's change.
      const isSame = name => name === primary || name === '_deleted' || deepEqual(row[name], base[name])
      if (!row || !base || columns.length === 0 || !columns.every(isSame)) return
      again.push({ ...change, exact: new Map([...membersOf(text)].filter(([name]) => columns.includes(name))) })
    }))
    const left = await upload(again)
    for (const { id } of again) {
      if (left.has(id)) refusals.set(id, { ...left.get(id), row: (await cluster.read(id)).row })
      else refusals.delete(id)
    }
    return refusals
  }

  // A device's id turns merge rules on, and RxDB pushes states: all documents again, if it has lost its checkpoints.
  // That would double each sum. So a change that meets another in such a column is decided here, as a plain one is.
  async function upload(changes) {
    definition ??= await cluster.definition()
    const conflicts = new Map()
    const rebased = await Promise.all(changes.map(async change => {
      const { id, base, value } = change
      const differ = (one, other) => ({ name, default: byDefault = null }) =>
        !deepEqual(...[one, other].map(row => row?.[name] === undefined ? byDefault : row[name]))
      const changed = value ? definition.merging.filter(differ(base, value)) : []
      const row = changed.length > 0 && (await cluster.read(id)).row
      const met = row ? changed.filter(differ(base, row)) : []
      if (met.length === 0) return change
      const columns = met.filter(differ(value, row)).map(({ name }) => name)
      if (columns.length > 0) conflicts.set(id, { code: 'conflict', ...cluster.placeOf(id), columns })
      return { ...change, base: { ...base, ...Object.fromEntries(met.map(({ name }) => [name, value[name]])) } }
    }))
    return new Map([...conflicts, ...await uploads.send(rebased.filter(({ id }) => !conflicts.has(id)))])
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
      if (definition.tag !== from.definition) stream$.next('RESYNC')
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
    pull: { handler: pull, batchSize: 1, stream$ }, push: { handler: pushed => push(() => pushed) },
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
      if (!await refusedNote(id)) return
      const [refusal, doc] = await inTurn(async () => {
        const note = notes.get(id)
        if (!note?.refusal) return []
        const refusals = await write([{ id, base: note.base, value: rowOf(note.doc) }])
        const { row: _row, ...refusal } = refusals.get(id) ?? {}
        if (notes.get(id) === note) notes.set(id, refusal.code ? { ...note, refusal } : { doc: note.doc })
        await notes.save()
        return [refusal, note.doc]
      })
      if (refusal?.code) await onRefused(refusal, doc)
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

/**
 * Has the cluster apply each upload once. An upload is stored with the device's id and its number before it is sent,
 * and is repeated until it has a response. Only one call may run at a time.
 */
function openUploads(cluster, store, { isStopped, onApplied, onDoubt }) {
  const newDevice = () => ({ device: crypto.getRandomValues(new Uint32Array(4)).join('-'), number: 1 })

  async function isPending() {
    await store.load()
    return Boolean(store.get('next')?.pending)
  }

  // Returns the refusals of the pending upload, or why it was rejected as a whole.
  async function finish(isFirstAttempt = false) {
    while (await isPending()) {
      await store.save()
      if (isStopped()) throw new Error('the replication has stopped')
      const { device, number, pending } = store.get('next')

      // The first number passes also when the device is forgotten, so its upload has no writes.
      const isOpening = number === 1
      const outcome = await cluster.upload(isOpening ? '' : pending.writes, { device, number })
      if (isOpening) {
        store.set('next', { ...outcome.refused ? { device, number: 2 } : newDevice(), pending })
        if (outcome.code) throw new Error(`/v1/uploads: ${outcome.detail}`)
        continue
      }
      if (outcome.isOutOfStep) {
        // The cluster was restored or has forgotten the device, or the database was copied.
        const isUnapplied = isFirstAttempt || (outcome.number > 0 && outcome.number < number)
        if (!isUnapplied) await onDoubt(pending.ids)
        store.set('next', { ...newDevice(), ...(isUnapplied && { pending }) })
        await store.save()
        continue
      }
      const refused = new Set(outcome.refused?.map(({ id }) => Number(id)))
      if (outcome.refused) await onApplied(pending.ids.filter((_, at) => !refused.has(at)))
      store.set('next', { device, number: outcome.refused ? number + 1 : number })
      await store.save()
      return outcome
    }
  }

  // Returns the refusals by id. An upload that is too long or unreadable is halved, so that no document blocks others.
  async function send(changes) {
    if (changes.length === 0) return new Map()
    const ids = changes.map(({ id }) => id)
    const writes = cluster.writesOf(changes)
    let outcome = { code: 'too-large', detail: 'an upload has at most 4 MiB' }
    if (new Blob([writes]).size <= LONGEST_WRITES) {
      store.set('next', { ...store.get('next') ?? newDevice(), pending: { ids, writes } })
      outcome = await finish(true)
    }
    if (outcome.refused) return new Map(outcome.refused.map(refusal => [ids[refusal.id], refusal]))
    if (ids.length === 1) return new Map([[ids[0], { ...outcome, ...cluster.placeOf(ids[0]), columns: [] }]])
    const half = ids.length >> 1
    return new Map([...await send(changes.slice(0, half)), ...await send(changes.slice(half))])
  }

  return { isPending, finish, send }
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

  const placeOf = id => ({ table, key: prefix + id })

  return {
    placeOf,

    writesOf: changes => changes.map(({ id, base, value, exact }, at) => {
      const row = JSON.stringify({ ...placeOf(id), value }).slice(0, -1)
      return `{"id":"${at}","rows":[${row},"base":${exact ? textOf(base, exact) : JSON.stringify(base)}}]}`
    }).join(),

    async upload(writes, { device, number }) {
      const json = `{"device":"${device}","number":${number},"writes":[${writes}]}`
      const body = new Blob([json], { type: 'application/json' })
      const response = await call('/v1/uploads', [400, 409, 413], { method: 'POST', body })
      const text = await response.text()
      if (response.ok) return { refused: JSON.parse(text).refused }
      if (response.status !== 409) return { code: response.status === 400 ? 'malformed' : 'too-large', detail: text }
      if (JSON.parse(text).code !== 'out-of-step') throw new Error(`/v1/uploads: ${text}`)
      return { isOutOfStep: true, number: JSON.parse(text).number }
    },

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

    /** An id that the cluster rejects has no row. */
    async read(id) {
      const key = prefix + id
      if (!key || /\p{Surrogate}/u.test(key) || new Blob([key]).size > LONGEST_KEY) return { row: null, revision: 0 }

      // No URL's path can end in these keys.
      const isListed = key === '.' || key === '..'
      const path = isListed ? `?prefix=${key}&limit=1` : `/${encodeURIComponent(key)}`
      const response = await call(`/v1/tables/${table}/rows${path}`, [400, 404])
      const body = await response.text()
      const revision = Number(response.headers.get('Raft-Revision'))
      if (!response.ok || (isListed && JSON.parse(body).items[0]?.key !== key)) return { row: null, revision }
      const text = isListed ? membersOf(membersOf(body).get('items').slice(1, -1)).get('value') : body
      return { row: JSON.parse(text), text, revision }
    },

    /** A tag that changes whenever the table's definition does, and the columns that have a merge rule. */
    async definition() {
      const response = await call(`/v1/tables/${table}`, [404])
      const text = await response.text()
      if (!response.ok) return { tag: 'absent', merging: [] }
      const merging = (JSON.parse(text).columns ?? []).filter(({ merge }) => ['sum', 'set', 'map'].includes(merge))
      return { tag: response.headers.get('ETag'), merging }
    },
  }
}

/**
 * A map that lies beside the replication's checkpoints, and is encrypted where the documents are. It is stored in
 * pages, so that a long first push does not write all of it again for each batch.
 */
function openNotes(letter, stateOf) {
  const pages = []
  const pageOf = new Map()
  let loading
  let saving = Promise.resolve()
  const itemOf = at => letter + at.toString(36)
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
