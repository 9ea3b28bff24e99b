// node users.js URL-OF-A-NODE: a database belongs to its first user, however the client gets its token.
import assert from 'node:assert/strict'
import { RaftCluster } from 'raftcluster'
import { replicateRaftCluster } from 'raftcluster/rxdb'
import { createRxDatabase, now } from 'rxdb'
import { getRxStorageMemory } from 'rxdb/plugins/storage-memory'
import { errorOf, until } from './common.js'

const nodes = process.argv[2]
const schema = { version: 0, primaryKey: 'id', type: 'object', properties: { id: { type: 'string', maxLength: 100 } } }
const admin = new RaftCluster({ nodes })
const rows = admin.table('t')
await admin.request('PUT', '/v1/tables/t', { body: {} })

const jwtOf = sub => `h.${btoa(JSON.stringify({ iss: 'app', sub }))}.s`

/** The token of each upload that had writes. */
const senders = []

const clientWith = options => new RaftCluster({
  nodes,
  ...options,
  fetch(target, init) {
    if (init.body?.includes('"rows"')) senders.push(init.headers.get('Authorization').slice('Bearer '.length))
    init.headers.delete('Authorization')
    return fetch(target, init)
  },
})

const [ada, ben] = ['ada', 'ben'].map(sub => clientWith({ token: jwtOf(sub) }))

/** RxDB opens a database once for each name of a storage, so each tab has its own. */
async function open(name, multiInstance = false) {
  const storage = { ...getRxStorageMemory(), name: `${Math.random()}` }
  const database = await createRxDatabase({ name, storage, multiInstance })
  return { database, ...await database.addCollections({ todos: { schema }, notes: { schema } }) }
}

const replicate = (client, collection, prefix, options) =>
  replicateRaftCluster({ client, collection, table: 't', prefix, retryTime: 50, waitForLeadership: false, ...options })

/** The replication fails, and so does a local write. */
async function assertShutOut(client, collection, prefix, options) {
  const replication = replicate(client, collection, prefix, options)
  assert.match(await errorOf(replication), /belongs to another user/)
  await assert.rejects(collection.insert({ id: 'planted' }), /belongs to another user/)
  await replication.cancel()
}

// Each of these returns a function that signs a user in, and gives the client.
const sources = {
  text: () => token => clientWith({ token }),
  view: () => token => clientWith({}).as(token),
  callback(current, client = clientWith({ token: () => current })) {
    return token => {
      current = token
      client.forgetToken()
      return client
    }
  },
  current(current, client = clientWith({ currentToken: () => current })) {
    return token => {
      current = token
      return client
    }
  },
}

// What Ada writes while no replication runs waits for her, also over a restart of the app.
for (const [name, source] of Object.entries(sources)) {
  for (const options of [{}, { singleUser: true }, { singleUser: false }]) {
    const [signIn, prefix] = [source(), `${name}-${options.singleUser}/`]
    const first = await open(prefix.slice(0, -1))
    const replication = replicate(signIn(jwtOf('ada')), first.todos, prefix, options)
    await replication.awaitInSync()
    await replication.cancel()
    await first.todos.insert({ id: 'a' })
    await assertShutOut(signIn(jwtOf('ben')), first.todos, prefix, options)
    await first.database.close()

    const { database, todos, notes } = await open(prefix.slice(0, -1))
    await assertShutOut(signIn(jwtOf('ben')), todos, prefix, options)
    await assertShutOut(signIn('a-token-that-names-no-user'), todos, prefix, options)
    await assertShutOut(signIn(jwtOf('ben')), notes, 'notes/', options)
    replicate(signIn(jwtOf('ada')), todos, prefix, options)
    await until(() => rows.get(`${prefix}a`))
    assert.deepEqual(senders.splice(0), [jwtOf('ada')])
    await database.close()
  }
}

// Ben writes neither in Ada's tab nor in his own, and his tab does not send what she has left.
{
  const [first, second] = [await open('tabs', true), await open('tabs', true)]
  const signIn = sources.current()
  const hers = replicate(signIn(jwtOf('ada')), first.todos, 'tabs/', { autoStart: false })
  await first.todos.insert({ id: 'a' })
  signIn(jwtOf('ben'))
  await assert.rejects(first.todos.insert({ id: 'b' }), /another user/)
  await assertShutOut(ben, second.todos, 'tabs/', { autoStart: false })
  await assertShutOut(ben, second.todos, 'tabs/')

  // She may continue offline while her token can't be renewed.
  signIn(null)
  await first.todos.insert({ id: 'c' })
  signIn(jwtOf('ada'))
  await hers.start()
  await until(() => rows.get('tabs/c'))
  assert.deepEqual(new Set(senders.splice(0)), new Set([jwtOf('ada')]))
  for (const { database } of [first, second]) await database.close()
}

// A token callback that hangs, as on an offline device, stops no local write.
{
  const { database, todos } = await open('hanging')
  const online = Promise.withResolvers()
  replicate(clientWith({ currentToken: () => online.promise }), todos, 'hanging/')
  for (const id of 'abc') await todos.insert({ id })
  online.resolve(jwtOf('ada'))
  await until(() => rows.get('hanging/c'))
  await assertShutOut(ben, todos, 'hanging/')
  await database.close()
}

// The database stays Ada's after a cancel, and under another prefix, even if it is empty.
for (const copyDocuments of [false, true]) {
  const { database, todos } = await open(`empty-${copyDocuments}`)
  const signIn = sources.current()
  const hers = replicate(signIn(jwtOf('ada')), todos, 'ada/', { copyDocuments })
  await hers.awaitInSync()
  await hers.cancel()
  const client = signIn(jwtOf('ben'))
  await assert.rejects(todos.insert({ id: 'b' }), /another user/)
  await assertShutOut(client, todos, 'ben/', { copyDocuments })
  signIn(jwtOf('ada'))
  await todos.insert({ id: 'a' })
  await database.close()
}

// It is free again when all her collections are removed, or the database is.
{
  const { database, todos, notes } = await open('removed')
  for (const collection of [todos, notes]) await replicate(ada, collection, 'removed/').awaitInSync()
  await todos.remove()
  const { todos: fresh } = await database.addCollections({ todos: { schema } })
  await assertShutOut(ben, fresh, 'removed/')
  await notes.remove()
  await replicate(ben, fresh, 'removed/').awaitInSync()
  await database.remove()

  const next = await open('removed')
  replicate(ada, next.todos, 'removed/')
  await next.todos.insert({ id: 'a' })
  await until(() => rows.get('removed/a'))
  await next.database.close()
}

/** Stores a collection's record as earlier releases did. */
async function storeBinding({ database, name }, data) {
  const key = `raftcluster:${name}`
  const stamps = { _deleted: false, _attachments: {}, _meta: { lwt: now() }, _rev: '1-old' }
  await database.internalStore.bulkWrite([{ document: { id: `OTHER|${key}`, key, context: 'OTHER', data, ...stamps } }])
}

// Release 0.8.0 recorded each collection's last user, and each keeps that one.
{
  const { database, todos, notes } = await open('old')
  for (const collection of [todos, notes]) await collection.insert({ id: collection.name })
  await storeBinding(todos, { rows: ['t/old-ada/'], user: '["app","ada"]', tabs: [] })
  await storeBinding(notes, { rows: ['t/old-ben/'], user: '["app","ben"]', tabs: [] })
  await assertShutOut(ben, todos, 'old-ada/')
  replicate(ada, todos, 'old-ada/')
  replicate(ben, notes, 'old-ben/')
  await until(async () => await rows.get('old-ada/todos') && rows.get('old-ben/notes'))
  await database.close()
}

// A database without a user takes tokens that name none, and adopts the first user that it sees.
{
  const { todos } = await open('unowned')
  await storeBinding(todos, { rows: ['t/unowned/'] })
  for (const token of ['first', 'rotated', jwtOf('ben')]) {
    const replication = replicate(clientWith({ token }), todos, 'unowned/')
    await todos.insert({ id: token.slice(0, 5) })
    await until(() => rows.get(`unowned/${token.slice(0, 5)}`))
    await replication.cancel()
  }
  await assertShutOut(ada, todos, 'unowned/')
}
process.exit(0)
