// node sharing.js URL-OF-A-NODE: tabs and replications that share a collection, and a download that breaks.
import assert from 'node:assert/strict'
import { RaftCluster } from 'raftcluster'
import { replicateRaftCluster } from 'raftcluster/rxdb'
import { createRxDatabase } from 'rxdb'
import { getRxStorageMemory } from 'rxdb/plugins/storage-memory'
import { errorOf, until } from './common.js'

const nodes = process.argv[2]
const schema = { version: 0, primaryKey: 'id', type: 'object', properties: { id: { type: 'string', maxLength: 100 } } }
const admin = new RaftCluster({ nodes })
const rows = admin.table('t')
const headers = { 'Content-Type': 'application/json' }
assert.ok((await fetch(`${nodes}/v1/tables/t`, { method: 'PUT', headers, body: '{}' })).ok)

// A page without TLS has no Web Locks.
Object.defineProperty(globalThis, 'navigator', { value: {} })

/** RxDB opens a database once for each name of a storage, so each tab has its own. */
async function openTab(name) {
  const database = await createRxDatabase({ name, storage: { ...getRxStorageMemory(), name: `${Math.random()}` } })
  return (await database.addCollections({ todos: { schema } })).todos
}

const replicate = (collection, prefix, options) => replicateRaftCluster({
  client: admin,
  collection,
  table: 't',
  prefix,
  retryTime: 50,
  waitForLeadership: false,
  onRefused() {},
  ...options,
})

// A tab stops when another has bound the empty collection to its own prefix.
{
  const [first, second] = [await openTab('tabs'), await openTab('tabs')]
  const shared = replicate(first, 'shared/')
  await shared.awaitInSync()
  const failed = errorOf(shared)
  replicate(second, 'own/', { autoStart: false })
  await second.insert({ id: 'diary' })
  assert.match(await failed, /belongs to t\/own\//)
  await assert.rejects(first.insert({ id: 'x' }), /belongs to t\/own\//)
  assert.equal(await rows.get('shared/diary'), undefined)
  await shared.cancel()
}

// The other tab binds it between this tab's check and its write.
{
  const [first, second] = [await openTab('race'), await openTab('race')]
  replicate(first, 'private/', { autoStart: false })
  const open = replicate(second, 'public/', { autoStart: false })
  first.preInsert(() => second.insert({ id: 'list' }), false)
  await first.insert({ id: 'diary' })
  await open.start()
  await until(async () => (await open.refused()).length > 0 && rows.get('public/list'))
  await open.retry('diary')
  assert.equal(await rows.get('public/diary'), undefined)
  await open.cancel()
}

// A site is restored after an upload whose response was lost, and another site may have its change of a sum.
{
  let accepted = 0
  async function restored(target, init) {
    if (init.body?.includes('hours')) {
      const problem = { status: 400, code: 'malformed', field: 'Raft-Session', outcome: 'not-applied' }
      if (accepted > 0 && init.headers.has('Raft-Session')) return Response.json(problem, { status: 400 })
      if (accepted++ === 0) throw new Error('the connection was closed')
    }
    const response = await fetch(target, init)
    if (!target.endsWith('/v1/tables/t')) return response
    return Response.json({ sites: ['eu', 'us'], columns: [{ name: 'hours', merge: 'sum' }] }, response)
  }
  const todos = await openTab('sums')
  const sums = replicate(todos, 'sums/', { client: new RaftCluster({ nodes, fetch: restored }) })
  await todos.insert({ id: 'a', hours: 1 })
  await until(async () => (await sums.refused()).length > 0)
  assert.deepEqual([(await sums.refused())[0].refusal.code, accepted], ['unknown-outcome', 1])
  await sums.cancel()
}

// A viewer's discard deletes no row of a replication that copies the documents.
{
  const todos = await openTab('copies')
  const viewer = replicate(todos, 'list/', { readOnly: true })
  await viewer.awaitInSync()
  await rows.put('mine/m', {})
  replicate(todos, 'mine/', { copyDocuments: true })
  await until(async () => (await viewer.refused()).length > 0)
  await assert.rejects(viewer.discard('m'), /is saved in t\/mine\//)
}

// A collection that is removed in a run without a replication leaves no prefix behind.
{
  const old = await openTab('removed')
  await replicate(old, 'old/').awaitInSync()
  await old.database.close()
  const reopened = await openTab('removed')
  await reopened.remove()
  const { todos } = await reopened.database.addCollections({ todos: { schema } })
  await todos.insert({ id: 'n' })
  replicate(todos, 'new/')
  await until(() => rows.get('new/n'))
}

// Each response breaks off, as when its JWT expires, and the first has used up the user's rate limit.
{
  for (let id = 0; id < 6; id++) await rows.put(`long/${id}`, { text: 'x'.repeat(600_000) })
  let [batches, resumes] = [0, 0]
  async function breakOff(target, init) {
    if (!target.includes('from=0')) return fetch(target, init)
    if (init.headers.get('Accept') === 'application/json') {
      if (batches++ === 0) throw new Error('the connection was closed')
      return Response.json({ code: 'rate-limited', retryable: true }, { status: 429, headers: { 'Retry-After': '60' } })
    }
    if (target.includes('resume=')) resumes++
    const response = await fetch(target, init)
    let left = 2_000_000
    const transform = (chunk, output) => (left -= chunk.length) < 0 ? output.terminate() : output.enqueue(chunk)
    return new Response(response.body.pipeThrough(new TransformStream({ transform })), response)
  }
  const todos = await openTab('long')
  await replicate(todos, 'long/', { client: new RaftCluster({ nodes, fetch: breakOff }) }).awaitInitialReplication()
  assert.deepEqual([await todos.count().exec(), resumes > 0], [6, true])
  await rows.put('long/later', {})
  await until(() => todos.findOne('later').exec())
}
process.exit(0)
