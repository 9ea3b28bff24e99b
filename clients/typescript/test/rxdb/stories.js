// node stories.js URL-OF-A-NODE: two RxDB databases meet through the table "todos", which this makes.
import assert from 'node:assert/strict'
import { RaftCluster } from 'raftcluster'
import { replicateRaftCluster } from 'raftcluster/rxdb'
import { createRxDatabase } from 'rxdb'
import { getRxStorageMemory } from 'rxdb/plugins/storage-memory'

const url = process.argv[2]
const JSON_TYPE = { 'Content-Type': 'application/json' }
const schema = {
  version: 0,
  primaryKey: 'id',
  type: 'object',
  properties: { id: { type: 'string', maxLength: 100 }, title: { type: 'string' }, done: { type: 'boolean' } },
}

async function request(method, path, body) {
  const answer = await fetch(url + path, { method, headers: JSON_TYPE, body: JSON.stringify(body) })
  assert.ok(answer.ok, path)
  return answer.json()
}

const databases = []

async function device(name, table = 'todos', prefix = 'ada/', options = {}, currentToken = undefined) {
  const database = await createRxDatabase({ name, storage: getRxStorageMemory(), multiInstance: false })
  const { todos } = await database.addCollections({ todos: { schema } })
  databases.push(database)
  const state = { todos, refused: [], targets: [], losesAnswers: 0 }
  const client = new RaftCluster({
    nodes: url,
    currentToken,
    async fetch(target, init) {
      state.targets.push(target)
      if (state.isOffline) throw new Error('the device is offline')
      if (init.method === 'POST' && state.gateway) return state.gateway()
      const { onUpload } = state
      const rejection = state.authenticate?.(init.headers)
      if (rejection) return rejection
      const answer = await fetch(target, init)
      const hasWrites = init.method === 'POST' && JSON.parse(init.body).writes.length > 0
      if (hasWrites && onUpload?.()) throw new Error('the answer is lost')
      if (init.method === 'POST' && state.losesAnswers-- > 0) throw new Error('the answer is lost')
      return answer
    },
  })
  state.client = client
  const replicate = () => replicateRaftCluster({
    client,
    collection: todos,
    table,
    prefix,
    retryTime: 50,
    ...options,
    onRefused: (refusal, doc) => state.refused.push(`${refusal.code}:${doc.title}`),
  })
  state.start = () => {
    state.replication = replicate()
    state.replication.error$.subscribe(error => {
      const cause = error.parameters?.errors?.[0] ?? error
      const isExpected = state.isOffline || /no longer knows|signed (in|out)|forbidden/.test(cause.message)
      if (!isExpected) console.error(name, cause)
    })
  }
  state.patch = async (id, change) => (await todos.findOne(id).exec()).incrementalPatch(change)

  // The cluster applies the edit. The device gets no answer, and stays offline.
  state.loseAnswerOf = async edit => {
    await state.replication.awaitInSync()
    const lost = new Promise(resolve => state.onUpload = () => {
      Object.assign(state, { isOffline: true, onUpload: undefined })
      resolve()
      return true
    })
    await edit()
    await lost
  }
  state.start()
  return state
}

async function until(isMet) {
  for (const begun = Date.now(); !await isMet() && Date.now() - begun < 120_000;) {
    await new Promise(resolve => setTimeout(resolve, 20))
  }
}

async function forgetDevices() {
  for (const { key } of (await request('GET', '/v1/tables/$devices/rows')).items) {
    assert.ok((await fetch(`${url}/v1/devices/${key}`, { method: 'DELETE' })).ok)
  }
}

async function allShow(expected, ...devices) {
  for (const { todos } of devices) {
    const show = async () => (await todos.find().exec())
      .map(doc => `${doc.id}=${doc.title}${doc.done ? '!' : ''}`).join(' ')
    await until(async () => await show() === expected)
    assert.equal(await show(), expected)
  }
}

await request('PUT', '/v1/tables/todos', {})
const [laptop, phone] = [await device('laptop'), await device('phone')]
laptop.losesAnswers = 2
await laptop.todos.bulkInsert(['a', 'b', 'c'].map(id => ({ id, title: 'tea', done: false })))
await allShow('a=tea b=tea c=tea', phone)
await laptop.replication.awaitInSync()
await phone.replication.awaitInSync()

// The phone is offline over a delete and a compaction. Its first edit merges, and its second is a conflict.
await phone.replication.cancel()
await phone.patch('a', { done: true })
await phone.patch('b', { title: 'rum' })
await laptop.patch('a', { title: 'jam' })
await laptop.patch('b', { title: 'milk' })
await (await laptop.todos.findOne('c').exec()).remove()
await laptop.replication.awaitInSync()
const { revision } = await request('PUT', '/v1/kv/later', 1)
await request('POST', '/v1/compact', { revision })
phone.start()

await allShow('a=jam! b=milk', phone, laptop)
assert.deepEqual([laptop.refused, phone.refused], [[], ['conflict:rum']])

// Documents that no node takes block no others, and neither does a batch that is longer than an upload.
const deep = Array.from({ length: 60 }).reduce(inner => ({ inner }), {})
await laptop.todos.bulkInsert([
  { id: 'deep', title: 'deep', deep },
  { id: 'huge', title: 'huge', text: 'x'.repeat(5_000_000) },
  ...['1', '2', '3', '4', '5'].map(id => ({ id, title: 'long', text: 'x'.repeat(900_000) })),
])
await allShow('1=long 2=long 3=long 4=long 5=long a=jam! b=milk', phone)
await laptop.replication.awaitInSync()
assert.deepEqual(laptop.refused.sort(), ['malformed:deep', 'too-large:huge'])

// A refused document stays until the app gives it up.
assert.deepEqual((await laptop.replication.refused()).map(({ doc }) => doc.id).sort(), ['deep', 'huge'])
await laptop.replication.discard('deep')
await laptop.replication.discard('huge')
await allShow('1=long 2=long 3=long 4=long 5=long a=jam! b=milk', laptop)

// A document has long numbers exactly, and stores them again wherever they are copied.
await laptop.todos.bulkRemove(['1', '2', '3', '4', '5'])
for (const id of ['x', 'y']) {
  const body = `{"id":"${id}","title":"big","count":9007199254740993,"list":[{"a":"}, \\""}],"of":[9007199254740995]}`
  await fetch(`${url}/v1/tables/todos/rows/ada/${id}`, { method: 'PUT', headers: JSON_TYPE, body })
}
await allShow('a=jam! b=milk x=big y=big', laptop)
const { count, of } = (await laptop.todos.findOne('y').exec()).toJSON()
assert.deepEqual([count, ...of], [{ rawJSON: '9007199254740993' }, { rawJSON: '9007199254740995' }])
await (await laptop.todos.findOne('x').exec()).remove()
await laptop.patch('y', { title: 'small', count: 1, of: [7, ...of], copy: count, own: 1.7e18 })
await allShow('a=jam! b=milk y=small', phone, laptop)
const stored = await (await fetch(`${url}/v1/tables/todos/rows/ada/y`)).text()
assert.match(stored, /"of":\[7,9007199254740995\]/)
assert.match(stored, /"copy":9007199254740993/)
const { copy, own } = (await phone.todos.findOne('y').exec()).toJSON()
assert.deepEqual([copy, own], [count, 1.7e18])
assert.equal(laptop.refused.length, 2)

// More documents than one page of notes get their defaults, and an idle device goes on behind a compaction.
await request('PUT', '/v1/tables/many', { columns: [{ name: 'title', type: 'string', default: 'new' }] })
const desk = await device('desk', 'many')
const ids = Array.from({ length: 250 }, (_, at) => `${1000 + at}`)
await desk.todos.bulkInsert(ids.map(id => ({ id })))
await allShow(ids.map(id => `${id}=new`).join(' '), desk)
await desk.replication.awaitInSync()
const { revision: idle } = await request('PUT', '/v1/kv/idle', 1)
const isBehind = target => new URL(target).searchParams.get('from') > idle
while (!desk.targets.some(isBehind)) {
  desk.replication.reSync()
  await new Promise(resolve => setTimeout(resolve, 50))
}
await request('POST', '/v1/compact', { revision: idle })
desk.targets.length = 0
await request('PUT', '/v1/tables/many/rows/ada/9', {})
await allShow([...ids, 9].map(id => `${id}=new`).join(' '), desk)
assert.deepEqual(desk.targets.filter(target => target.includes('from=0')), [])

// Rows show a column that was added while the device was away.
await request('PUT', '/v1/tables/typed', { columns: [{ name: 'title', type: 'string' }] })
await request('PUT', '/v1/tables/typed/rows/ada/t', { title: 'tea' })
const tablet = await device('tablet', 'typed')
await allShow('t=tea', tablet)
await tablet.replication.cancel()
const columns = [{ name: 'title', type: 'string' }, { name: 'done', type: 'boolean', default: true }]
await request('PUT', '/v1/tables/typed', { columns })
tablet.start()
await allShow('t=tea!', tablet)

// The repeat of an upload neither conflicts with its own row nor undoes what others have done since.
const counted = [...columns, { name: 'hours', type: 'number', default: 0, merge: 'sum' }]
for (const [table, definition] of [['lost', {}], ['summed', { conflicts: 'merge', columns: counted }]]) {
  await request('PUT', `/v1/tables/${table}`, definition)
  const [ada, bob] = [await device(`${table}-ada`, table), await device(`${table}-bob`, table)]
  const put = (id, row) => request('PUT', `/v1/tables/${table}/rows/ada/${id}`, row)
  async function reconnect(expected, isKilled) {
    if (isKilled) await ada.replication.cancel()
    ada.isOffline = false
    if (isKilled) ada.start()
    await ada.replication.awaitInSync()
    await allShow(expected, ada, bob)
  }

  for (const isKilled of [false, true]) {
    await ada.loseAnswerOf(() => ada.todos.upsert({ id: 'a', title: 'buy', done: false, hours: 1 }))
    await ada.patch('a', { title: 'buy milk' })
    await put('a', { title: 'buy', done: true, hours: 1 })
    await reconnect('a=buy milk!', isKilled)

    await ada.loseAnswerOf(() => ada.patch('a', { done: false }))
    await put('a', { title: 'undone', done: true, hours: 1 })
    await reconnect('a=undone!', isKilled)

    await ada.loseAnswerOf(() => ada.patch('a', { title: 'typo' }))
    await ada.patch('a', { title: 'undone' })
    await allShow('a=typo!', bob)
    await reconnect('a=undone!', isKilled)

    await ada.loseAnswerOf(() => ada.todos.upsert({ id: 'b', title: 'gone', done: false, hours: 1 }))
    for (const id of ['a', 'b']) await fetch(`${url}/v1/tables/${table}/rows/ada/${id}`, { method: 'DELETE' })
    await reconnect('', isKilled)
  }

  // Neither does one in which the device and another writer gave a column with a merge rule the same value.
  await put('s', { title: 'old', done: false, hours: 1 })
  await allShow('s=old', ada)
  await ada.loseAnswerOf(async () => {
    await ada.replication.cancel()
    await put('s', { title: 'old', done: false, hours: 2 })
    await ada.patch('s', { title: 'new', hours: 2 })
    ada.start()
  })
  const same = await request('GET', `/v1/tables/${table}/rows/ada/s`)
  assert.deepEqual(same, { title: 'new', done: false, hours: 2 })
  await put('s', { title: 'old', done: true, hours: 2 })
  await reconnect('s=old!')
  await fetch(`${url}/v1/tables/${table}/rows/ada/s`, { method: 'DELETE' })

  // An upload that the cluster has forgotten is not sent again, even if it was the device's first. The app decides.
  for (const isKilled of [false, true]) {
    const eve = await device(`${table}-eve-${isKilled}`, table)
    await eve.loseAnswerOf(() => eve.todos.insert({ id: 'e', title: 'gone', done: false, hours: 1 }))
    assert.ok((await fetch(`${url}/v1/tables/${table}/rows/ada/e`, { method: 'DELETE' })).ok)
    await forgetDevices()
    if (isKilled) await eve.replication.cancel()
    eve.isOffline = false
    if (isKilled) eve.start()
    await until(async () => (await eve.replication.refused()).length > 0)
    assert.deepEqual(eve.refused, ['unknown-outcome:gone'])
    assert.deepEqual((await request('GET', `/v1/tables/${table}/rows`)).items, [])
    await eve.replication.discard('e')
    await allShow('', eve, ada, bob)
    await eve.replication.cancel()
  }

  // A forgotten device goes on, and documents that are pushed anew add nothing to a sum.
  await bob.replication.cancel()
  for (const { todos } of [ada, bob]) await todos.insert({ id: 'c', title: 'same', done: false, hours: 2 })
  await until(async () => (await request('GET', `/v1/tables/${table}/rows`)).items.length > 0)
  bob.start()
  await bob.replication.awaitInSync()
  const row = await request('GET', `/v1/tables/${table}/rows/ada/c`)
  assert.deepEqual([row, ada.refused, bob.refused], [{ title: 'same', done: false, hours: 2 }, [], []])
  for (const { replication } of [ada, bob]) await replication.cancel()
}

// No id stops the pull: neither one that the cluster rejects, nor one that no URL can name.
await request('PUT', '/v1/tables/odd', {})
const odd = await device('odd', 'odd', '')
const rejected = ['a\u0000b', 'cut\ud83d', 'é'.repeat(600), 'x'.repeat(100_000)]
await odd.todos.bulkInsert([...rejected, '.', '..'].map(id => ({ id, title: 'odd' })))
await until(async () => (await odd.replication.refused()).length === rejected.length)
assert.deepEqual(odd.refused, rejected.map(() => 'malformed:odd'))
for (const id of rejected) await odd.replication.discard(id)
await request('PUT', '/v1/tables/odd/rows/news', { title: 'news' })
await allShow('.=odd ..=odd news=news', odd)

// A document that JSON would change stays a draft, and blocks no other.
await odd.todos.bulkInsert([{ id: 'nan', title: 'nan', hours: [NaN] }, { id: 'fine', title: 'fine' }])
await until(async () => (await odd.replication.refused()).length === 1)
const [{ refusal }] = await odd.replication.refused()
assert.deepEqual([refusal.code, refusal.detail], ['malformed', 'document.hours[0] is NaN, which JSON cannot hold.'])
assert.deepEqual(await Promise.all(['nan', 'fine'].map(id => odd.client.table('odd').count({ prefix: id }))), [0, 1])
for (const wrong of [{ table: undefined }, { prefix: null }, { prefix: {} }, { readOnly: 'no' }]) {
  const options = { client: odd.client, collection: odd.todos, table: 'odd', ...wrong }
  assert.throws(() => replicateRaftCluster(options), TypeError)
}

// RxDB limits the number of open collections.
for (const database of databases) await database.close()

// Downloads continue while an upload is forbidden, hangs, or waits for space. A viewer uploads nothing.
await request('PUT', '/v1/tables/full', { maxRows: 1 })
const retitle = title => request('PUT', '/v1/tables/full/rows/ada/a', { title })
await retitle('old')
const names = ['forbidden', 'hanging', 'waiting']
const [forbidden, hanging, waiting] = await Promise.all(names.map(name => device(name, 'full')))
const viewer = await device('viewer', 'full', 'ada/', { readOnly: true })
await viewer.replication.awaitInSync()
forbidden.gateway = () => Response.json({ code: 'forbidden', outcome: 'not-applied' }, { status: 403 })
hanging.gateway = () => new Promise(() => undefined)
for (const { todos } of [forbidden, hanging, waiting, viewer]) await todos.insert({ id: 'b', title: 'mine' })
await until(() => forbidden.refused.length + waiting.refused.length === 2)
await retitle('new')
await allShow('a=new b=mine', forbidden, hanging, waiting, viewer)
await request('PUT', '/v1/tables/full', {})
await until(async () => (await waiting.replication.refused()).length === 0)
assert.deepEqual(await request('GET', '/v1/tables/full/rows/ada/b'), { title: 'mine' })
assert.deepEqual([forbidden.refused, waiting.refused], [['forbidden:mine'], ['quota-exceeded:mine']])
assert.deepEqual(viewer.targets.filter(target => target.endsWith('/uploads')), [])

// A viewer who becomes an editor gets what she has missed, and her edits arrive. Her earlier change stays a draft.
await request('PUT', '/v1/tables/roles', {})
for (const id of 'abcd') await request('PUT', `/v1/tables/roles/rows/ada/${id}`, { title: 'v1' })
const role = { readOnly: true }
const promoted = await device('promoted', 'roles', 'ada/', role)
await allShow('a=v1 b=v1 c=v1 d=v1', promoted)
await promoted.todos.insert({ id: 'e', title: 'draft' })
await until(async () => (await promoted.replication.refused()).length > 0)
await promoted.replication.cancel()
await request('DELETE', '/v1/tables/roles/rows/ada/a')
await request('PUT', '/v1/tables/roles/rows/ada/b', { title: 'v2' })
role.readOnly = false
promoted.start()
await promoted.patch('c', { title: 'mine' })
await (await promoted.todos.findOne('d').exec()).remove()
await allShow('b=v2 c=mine e=draft', promoted)
await promoted.replication.awaitInSync()
const titlesOf = async table => (await request('GET', `/v1/tables/${table}/rows`)).items.map(({ value }) => value.title)
assert.deepEqual([await titlesOf('roles'), promoted.refused], [['v2', 'mine'], ['forbidden:draft']])

// A list that is only read can't join a collection that has other rows.
const beside = { client: promoted.client, collection: promoted.todos, table: 'roles', copyDocuments: true }
assert.throws(() => replicateRaftCluster({ ...beside, prefix: 'list/', readOnly: true }), /a collection of its own/)
await promoted.todos.database.close()

// A replication is of who began it, else of who ran it last, else of the first who may read. Bob may in the first two.
for (const known of ['at-start', 'stored', 'never']) {
  const [ada, bob] = ['ada', 'bob'].map(sub => `h.${btoa(JSON.stringify({ sub }))}.s`)
  let user = known === 'never' ? null : ada
  const owned = await device(`owned-${known}`, 'roles', `${known}/`, { autoStart: false }, () => user)
  const senders = new Set()
  owned.authenticate = headers => {
    const isBob = headers.get('Authorization') === `Bearer ${bob}`
    headers.delete('Authorization')
    if (isBob && known === 'never') return Response.json({ code: 'forbidden', outcome: 'not-applied' }, { status: 403 })
    senders.add(isBob ? 'bob' : 'ada')
  }
  if (known === 'stored') {
    await owned.replication.start().then(() => owned.replication.awaitInSync()).then(() => owned.replication.cancel())
    user = null
    owned.start()
  }
  await owned.todos.insert({ id: 'o', title: known })
  user = bob
  const failed = new Promise(resolve => owned.replication.error$.subscribe(resolve))
  await owned.replication.start()
  await failed
  user = ada
  await until(async () => (await titlesOf('roles')).includes(known))
  assert.deepEqual([[...senders], owned.refused, (await titlesOf('roles')).includes(known)], [['ada'], [], true])

  // A removed collection leaves no prefix behind.
  const { database } = owned.todos
  await owned.todos.remove()
  const { todos } = await database.addCollections({ todos: { schema } })
  await todos.insert({ id: 'w', title: 'welcome' })
  replicateRaftCluster({ client: owned.client, collection: todos, table: 'roles', prefix: `next-${known}/` })
  await until(async () => (await fetch(`${url}/v1/tables/roles/rows/next-${known}/w`)).ok)
  await request('GET', `/v1/tables/roles/rows/next-${known}/w`)
  await database.close()
}

// A document that exceeds the bytes of its user's scope is sent again.
const limited = await device('limited', 'roles', 'limited/')
await limited.replication.awaitInSync()
const full = { id: '0', code: 'too-large', columns: [], detail: 'quota-exceeded: roles/limited/ may hold 9 bytes' }
limited.gateway = () => Response.json({ refused: [full] })
await limited.todos.insert({ id: 'l', title: 'late' })
await until(() => limited.refused.length > 0)
limited.gateway = undefined
await until(async () => (await titlesOf('roles')).includes('late'))
assert.deepEqual([limited.refused, (await titlesOf('roles')).includes('late')], [['quota-exceeded:late'], true])
await limited.todos.database.close()

// A collection goes to no second prefix, neither at once nor in a later run, unless the app says so.
const second = { client: waiting.client, collection: waiting.todos, table: 'full', prefix: 'bob/' }
assert.throws(() => replicateRaftCluster(second), /belongs to full\/ada\//)
await waiting.replication.cancel()
const later = replicateRaftCluster(second)
const failure = await new Promise(resolve => later.error$.subscribe(resolve))
assert.match(failure.parameters.errors[0].message, /belongs to full\/ada\//)
await later.cancel()
const countOfBob = async () => (await request('GET', '/v1/tables/full/rows?prefix=bob/')).items.length
assert.equal(await countOfBob(), 0)
await replicateRaftCluster({ ...second, copyDocuments: true }).awaitInSync()
assert.equal(await countOfBob(), 2)

// A tab that does not lead sees and discards the refusals of the tab that does.
const [leading, following] = await Promise.all([true, false].map(async autoStart => {
  const database = await createRxDatabase({ name: `tab-${autoStart}`, storage: getRxStorageMemory() })
  const { todos } = await database.addCollections({ todos: { schema } })
  database.name = 'tabs'
  const options = { ...second, collection: todos, table: 'absent', autoStart, onRefused() {} }
  return replicateRaftCluster({ ...options, waitForLeadership: false })
}))
await leading.collection.insert({ id: 't', title: 'tab' })
await until(async () => (await following.refused()).length > 0)
assert.deepEqual((await following.refused()).map(({ refusal }) => refusal.code), ['table-absent'])
await following.discard('t')
assert.deepEqual(await leading.refused(), [])

// A tab that does not lead learns that another has other rows.
const isTabOpen = async () => (await navigator.locks.query()).held.some(({ name }) => name.startsWith('raftcluster:'))
await Promise.all([leading.cancel(), following.cancel()])
await until(async () => !await isTabOpen())
const inTab = ({ collection }, prefix) => replicateRaftCluster({ ...second, collection, prefix, autoStart: false })
inTab(leading, 'shared/')
await until(isTabOpen)
const mismatch = await new Promise(resolve => inTab(following, 'own/').error$.subscribe(resolve))
assert.match(mismatch.parameters.errors[0].message, /belongs to full\/shared\//)
await assert.rejects(following.collection.insert({ id: 'diary', title: 'own' }), /belongs to full\/shared\//)

// No other tab is open, but the stored documents belong to other rows.
await assert.rejects(leading.collection.insert({ id: 'diary', title: 'own' }), /belongs to absent\/bob\//)
console.log('done')
process.exit(0)
