// node model.js URL-OF-A-NODE [FIRST-SEED] [RUNS]: devices edit at any moment, also during their uploads.
// Each device has columns of its own, so nobody contradicts anybody. No edit may be lost, and none is a conflict.
import assert from 'node:assert/strict'
import { isDeepStrictEqual } from 'node:util'
import { RaftCluster } from 'raftcluster'
import { replicateRaftCluster } from 'raftcluster/rxdb'
import { createRxDatabase } from 'rxdb'
import { getRxStorageMemory } from 'rxdb/plugins/storage-memory'

const [url, firstSeed = 1, runs = 4] = process.argv.slice(2)
const names = ['a', 'b']
const schema = { version: 0, primaryKey: 'id', type: 'object', properties: { id: { type: 'string', maxLength: 100 } } }
const columns = [
  ...names.map(name => ({ name, type: 'string', default: '' })),
  { name: 'hours', type: 'number', default: 0 },
]
const turn = () => new Promise(resolve => setTimeout(resolve, 2))

async function request(method, path, body) {
  const headers = { 'Content-Type': 'application/json' }
  const response = await fetch(url + path, { method, headers, body: JSON.stringify(body) })
  assert.ok(response.ok, path)
  return response.json()
}

async function until(what, read, expected) {
  for (const begun = Date.now(); !isDeepStrictEqual(await read(), expected) && Date.now() - begun < 120_000;) {
    await new Promise(resolve => setTimeout(resolve, 20))
  }
  assert.deepEqual({ [what]: await read() }, { [what]: expected })
}

async function run(seed) {
  let state = seed
  const random = below => (state = (Math.imul(state, 1103515245) + 12345) >>> 0, (state >>> 16) % below)
  const table = `model${seed}`
  const expected = { s1: { a: '', b: '', hours: 0 }, s2: { a: '', b: '', hours: 0 } }
  await request('PUT', `/v1/tables/${table}`, { columns })
  for (const id of Object.keys(expected)) await request('PUT', `/v1/tables/${table}/rows/${id}`, {})
  const devices = await Promise.all(names.map(name => openDevice(name, table)))
  for (const device of devices) await until('the first rows', device.rows, expected)

  let edits = 0
  async function edit({ name, todos }, value) {
    const id = ['s1', 's2', `${name}1`, `${name}2`][random(4)]
    const doc = await todos.findOne(id).exec()
    if (!expected[id]) {
      await todos.upsert({ id, [name]: value })
      expected[id] = { a: '', b: '', hours: 0, [name]: value }
    } else if (id[0] === name && random(4) === 0) {
      await doc.incrementalRemove()
      delete expected[id]
    } else {
      await doc.incrementalPatch({ [name]: value })
      expected[id][name] = value
    }
  }

  // The seed decides which request goes on, gets its response, or loses it. A number is refused by its column.
  for (let step = 0; step < 150; step++) {
    const device = devices[random(devices.length)]
    const choice = random(100)
    if (choice < 30) await edit(device, `${device.name}${++edits}`)
    else if (choice < 33) await edit(device, ++edits)
    else if (choice < 36) await device.restart()
    else device.held.splice(random(device.held.length || 1), 1)[0]?.(choice < 44)
    await turn()
  }

  for (const device of devices) {
    device.release()
    for (const [id, row] of Object.entries(expected)) {
      if (typeof row[device.name] !== 'number') continue
      row[device.name] = 'corrected'
      await (await device.todos.findOne(id).exec()).incrementalPatch({ [device.name]: 'corrected' })
    }
  }
  const stored = async () => Object.fromEntries(
    (await request('GET', `/v1/tables/${table}/rows`)).items.map(({ key, value }) => [key, value]),
  )
  await until(`the cluster, seed ${seed}`, stored, expected)
  for (const device of devices) {
    await until(`device ${device.name}, seed ${seed}`, device.rows, expected)
    assert.deepEqual(device.refused.filter(code => code !== 'malformed'), [], `seed ${seed}`)
    assert.deepEqual(await device.replication.refused(), [])
    await device.todos.database.close()
  }
}

async function openDevice(name, table) {
  const database = await createRxDatabase({ name: table + name, storage: getRxStorageMemory(), multiInstance: false })
  const { todos } = await database.addCollections({ todos: { schema } })
  const device = { name, todos, held: [], refused: [] }
  const sending = new Set()
  let isHolding = false
  const isLost = () => isHolding && new Promise(resolve => device.held.push(resolve))

  // The client retries after a broken connection. RxDB retries after a failure that the client takes for final.
  let losses = 0
  const lose = () => losses++ % 2 ? Promise.reject(new Error('it broke')) : new Response('', { status: 403 })
  const client = new RaftCluster({
    nodes: url,
    async fetch(target, { signal, ...init }) {
      if (init.headers.get('Accept')?.includes('ndjson')) return fetch(target, { ...init, signal })
      if (await isLost()) return lose()
      const sent = fetch(target, init)
      sending.add(sent)
      const response = await sent.finally(() => sending.delete(sent))
      return await isLost() ? lose() : response
    },
  })

  function start() {
    device.replication = replicateRaftCluster({
      client,
      collection: todos,
      table,
      retryTime: 1,
      onRefused: ({ code }) => device.refused.push(code),
    })
  }

  // As when the app is killed: what has left the device arrives, and no response does.
  device.restart = async () => {
    await device.replication.cancel()
    await Promise.allSettled(sending)
    await turn()
    device.held.splice(0).forEach(go => go(true))
    start()
  }
  device.release = () => {
    isHolding = false
    device.held.splice(0).forEach(go => go(false))
  }
  device.rows = async () => Object.fromEntries((await todos.find().exec()).map(doc => {
    const { id, ...row } = doc.toJSON()
    return [id, row]
  }))
  start()
  await device.replication.awaitInSync()
  isHolding = true
  return device
}

for (let seed = Number(firstSeed); seed < Number(firstSeed) + Number(runs); seed++) await run(seed)
console.log('done')
process.exit(0)
