// node migrations.js URL-OF-A-NODE: a schema migration loses no edit, overwrites nobody's, and hides no conflict.
import assert from 'node:assert/strict'
import { isDeepStrictEqual } from 'node:util'
import { RaftCluster } from 'raftcluster'
import { addRxPlugin, createRxDatabase } from 'rxdb'
import { RxDBMigrationSchemaPlugin, RxMigrationState } from 'rxdb/plugins/migration-schema'
import { getRxStorageMemory } from 'rxdb/plugins/storage-memory'
import { until } from './common.js'

const withoutAdapter = RxMigrationState.prototype.getConnectedStorageInstances
const { replicateRaftCluster } = await import('raftcluster/rxdb')
const withAdapter = RxMigrationState.prototype.getConnectedStorageInstances
addRxPlugin(RxDBMigrationSchemaPlugin)

const nodes = process.argv[2]
const admin = new RaftCluster({ nodes })
const columns = [{ name: 'title', type: 'string' }]
await admin.request('PUT', '/v1/tables/free', { body: {} })
await admin.request('PUT', '/v1/tables/typed', { body: { columns } })

const addPriority = doc => ({ ...doc, priority: 0 })
const toCents = doc => ({ ...doc, price: doc.price * 100 })
const rename = ({ name, ...doc }) => ({ ...doc, title: name })

/** An app on one device. Each start with more strategies is a later version of it. */
class App {
  refused = []
  bases = []

  constructor(name, table, prefix) {
    Object.assign(this, { name, table, prefix })
  }

  async open(...strategies) {
    await this.todos?.database.close()
    const database = await createRxDatabase({ name: this.name, storage: getRxStorageMemory(), multiInstance: false })
    const properties = { id: { type: 'string', maxLength: 100 } }
    const schema = { version: strategies.length, primaryKey: 'id', type: 'object', properties }
    const migrationStrategies = Object.fromEntries(strategies.map((strategy, at) => [at + 1, strategy]))
    this.todos = (await database.addCollections({ todos: { schema, migrationStrategies } })).todos
  }

  async sync() {
    await this.replication?.cancel()
    this.start()
    await this.replication.awaitInSync()
  }

  start() {
    const client = new RaftCluster({ nodes, fetch: (target, init) => this.fetch(target, init) })
    const { todos: collection, table, prefix } = this
    const onRefused = ({ code, columns }, { id }) => this.refused.push([id, code, ...columns].join(' '))
    this.replication = replicateRaftCluster({ client, collection, table, prefix, retryTime: 50, onRefused })
  }

  /** `onUpload` runs once, in place of the next upload that has writes. It gets the function that sends that. */
  fetch(target, init) {
    const writes = target.endsWith('/v1/uploads') ? JSON.parse(init.body).writes : []
    if (writes.length === 0) return fetch(target, init)
    this.bases.push(...writes.map(({ rows }) => rows[0].base))
    const { onUpload = send => send() } = this
    this.onUpload = undefined
    return onUpload(() => fetch(target, init))
  }

  /** The cluster applies the edit, and the app is killed before the response arrives. */
  async loseResponseOf(edit) {
    const applied = Promise.withResolvers()
    this.onUpload = send => send().then(applied.resolve).then(() => new Promise(() => {}))
    await edit()
    await applied.promise
    await this.replication.cancel()
  }

  patch = async (id, change) => (await this.todos.findOne(id).exec()).incrementalPatch(change)
  remove = async id => (await this.todos.findOne(id).exec()).incrementalRemove()

  async rows() {
    const docs = (await this.todos.find().exec()).map(doc => doc.toJSON())
    return Object.fromEntries(docs.map(({ id, ...row }) => [id, row]))
  }
}

let stories = 0

/** Runs a story on a device that has pulled these rows. It compares the stored rows and the refusals. */
async function story(title, rows, expected, tell, table = 'free') {
  const prefix = `${++stories}/`
  const put = (id, row) => admin.table(table).put(prefix + id, row)
  for (const [id, row] of Object.entries(rows)) await put(id, row)
  const apps = []
  async function device() {
    const app = new App(`app-${stories}-${apps.length}`, table, prefix)
    apps.push(app)
    await app.open()
    await app.sync()
    return app
  }

  const app = await device()
  await tell(app, put, device)
  await app.sync()
  const { items } = await admin.request('GET', `/v1/tables/${table}/rows?prefix=${prefix}`)
  const stored = Object.fromEntries(items.map(({ key, value }) => [key.slice(prefix.length), value]))
  const refused = apps.flatMap(one => one.refused).sort()
  assert.deepEqual({ title, rows: stored, refused }, { title, refused: [], ...expected })
  for (const { todos } of apps) await todos.database.close()
}

const [A, B, C] = [{ title: 'A' }, { title: 'B' }, { title: 'C' }]

await story('edits and deletes arrive, with the rows of the cluster as their bases', { a: A, b: B, c: C, d: A }, {
  rows: { a: { title: 'A', priority: 5 }, c: { title: 'C2', priority: 0 }, d: A },
}, async app => {
  await app.open(addPriority)
  await app.sync()
  await app.patch('a', { priority: 5 })
  await app.remove('b')
  await app.patch('c', { title: 'C2' })
  await app.replication.awaitInSync()
  assert.deepEqual(app.bases, [A, B, C])
})

for (const [name, strategies] of Object.entries({
  'changes nothing': [doc => doc],
  'adds a random value': [doc => ({ ...doc, salt: Math.random() })],
  'has two steps': [addPriority, doc => ({ ...doc, priority: 1 })],
})) {
  await story(`deletes from before and after a migration that ${name}`, { a: A, b: B }, { rows: {} }, async app => {
    await app.replication.cancel()
    await app.remove('a')
    for (let count = 1; count <= strategies.length; count++) await app.open(...strategies.slice(0, count))
    await app.remove('b')
  })
}

await story('two migrations with a replication between them', { a: { price: 1 }, b: { price: 2 } }, {
  rows: { a: { price: 150, priority: 0 } },
}, async app => {
  await app.open(toCents)
  await app.sync()
  await app.open(toCents, addPriority)
  await app.patch('a', { price: 150 })
  await app.remove('b')
})

await story('an offline edit of a renamed field', { a: { name: 'A' } }, {
  rows: { a: { name: 'A', title: 'A2' } },
}, async app => {
  await app.replication.cancel()
  await app.patch('a', { name: 'A2' })
  await app.open(rename)
})

await story('a migration overwrites no value', { a: { ...A, priority: 5 }, b: B }, {
  rows: { a: { title: 'A2', priority: 5 }, b: { title: 'B2', priority: 7 } },
}, async (app, put) => {
  await app.open(addPriority)
  await put('b', { ...B, priority: 7 })
  for (const id of 'ab') await app.patch(id, { title: `${id.toUpperCase()}2` })
})

await story('nor one that is written during its upload', { a: A }, {
  rows: { a: { title: 'A2', priority: 7 } },
}, async (app, put) => {
  await app.open(addPriority)
  await app.patch('a', { title: 'A2' })
  app.onUpload = send => put('a', { ...A, priority: 7 }).then(send)
})

await story('the value that another device has added is no conflict', { a: A }, {
  rows: { a: { title: 'A2', priority: 5 } },
}, async (app, put, device) => {
  const other = await device()
  for (const one of [app, other]) await one.open(addPriority)
  await app.patch('a', { priority: 5 })
  await other.patch('a', { title: 'A2' })
  await other.sync()
})

await story('real conflicts are reported', { a: A, b: B, c: { ...C, priority: 1 } }, {
  rows: { a: { ...A, priority: 7 }, b: { title: 'B2' }, c: C },
  refused: ['a conflict priority', 'b conflict title', 'c conflict priority'],
}, async (app, put) => {
  await app.open(addPriority)
  for (const id of 'ac') await app.patch(id, { priority: 5 })
  await app.remove('b')
  await Promise.all([put('a', { ...A, priority: 7 }), put('b', { title: 'B2' }), put('c', C)])
})

await story('a pull ends what is known of a migration', { a: { price: 1 } }, {
  rows: { a: { price: 1, note: 'x' } },
  refused: ['a conflict price'],
}, async (app, put) => {
  await app.open(toCents)
  await put('a', { price: 100, note: 'x' })
  await app.sync()
  await app.replication.cancel()
  await put('a', { price: 1, note: 'x' })
  await app.patch('a', { price: 150 })
})

await story('the user types during the first upload', { a: { price: 1 } }, {
  rows: { a: { price: 150, note: 'x' } },
}, async app => {
  await app.open(toCents)
  await app.patch('a', { note: 'x' })
  app.onUpload = send => app.patch('a', { price: 150 }).then(send)
})

await story('a response is lost before the migration', { a: { price: 1, note: 'old' } }, {
  rows: { a: { price: 300, note: 'theirs' } },
}, async (app, put) => {
  await app.loseResponseOf(() => app.patch('a', { price: 2, note: 'mine' }))
  await put('a', { price: 2, note: 'theirs' })
  await app.open(toCents)
  await app.patch('a', { price: 300 })
})

await story('and its edit is taken back', { a: A }, { rows: { a: { ...A, priority: 0 } } }, async app => {
  await app.loseResponseOf(() => app.patch('a', { title: 'typo' }))
  await app.patch('a', A)
  await app.open(addPriority)
  await app.sync()
  await until(async () => (await admin.table('free').get(`${app.prefix}a`)).value.title === 'A')
})

await story('a strategy drops the row, and keeps its edit', { a: { done: true } }, {
  rows: { a: { done: false } },
}, async app => {
  await app.replication.cancel()
  await app.patch('a', { done: false })
  await app.open(doc => doc.done ? null : doc)
})

await story('a draft is migrated', { a: A }, { rows: { a: { title: '7' } }, refused: ['a malformed'] }, async app => {
  await app.patch('a', { title: 7 })
  await until(async () => (await app.replication.refused()).length > 0)
  await app.open(doc => ({ ...doc, title: `${doc.title}` }))
  await app.sync()
  assert.deepEqual((await app.replication.refused()).map(({ doc }) => doc.title), ['7'])
  await app.replication.retry('a')
}, 'typed')

await story('a field that the table does not declare blocks no edit', { a: A, b: B }, {
  rows: { a: { title: 'A2' } },
}, async app => {
  await app.open(addPriority)
  await app.patch('a', { title: 'A2' })
  await app.remove('b')
}, 'typed')

await story('a column is added with the migration', { a: A, b: B }, {
  rows: { a: { ...A, priority: 5 } },
}, async app => {
  await app.open(addPriority)
  await app.patch('a', { priority: 5 })
  await app.remove('b')
  const priority = { name: 'priority', type: 'number', default: 1 }
  await admin.request('PUT', '/v1/tables/typed', { body: { columns: [...columns, priority] } })
  await app.sync()
  await until(async () => isDeepStrictEqual(await app.rows(), { a: { ...A, priority: 5 } }))
}, 'typed')

/** Migrates as release 0.8.0 did, or as an app does that has not yet imported the adapter. */
async function openUnseen(app, ...strategies) {
  RxMigrationState.prototype.getConnectedStorageInstances = withoutAdapter
  await app.open(...strategies)
  RxMigrationState.prototype.getConnectedStorageInstances = withAdapter
}

const same = doc => doc

for (const [name, migrate] of Object.entries({
  'the only migration': app => openUnseen(app, addPriority).then(() => app.open(addPriority)),
  'an earlier migration': app => openUnseen(app, addPriority).then(() => app.open(addPriority, same)),
  'a later migration': app => app.open(same).then(() => app.sync()).then(() => openUnseen(app, same, addPriority)),
})) {
  await story(`the adapter has missed ${name}`, { a: A, b: B, c: C }, {
    rows: { a: { ...A, priority: 5 }, c: { ...C, priority: 7 } },
    refused: ['c conflict priority'],
  }, async (app, put) => {
    await migrate(app)
    for (const id of 'ac') await app.patch(id, { priority: 5 })
    await app.remove('b')
    await put('c', { ...C, priority: 7 })
  })
}

await story('a field that is removed after the migration is a conflict', {}, {
  rows: { a: A },
  refused: ['a conflict priority'],
}, async (app, put) => {
  await app.open(addPriority)
  await put('a', { ...A, priority: 1 })
  await app.sync()
  await app.open(addPriority)
  await put('a', A)
  await app.patch('a', { priority: 5 })
})
process.exit(0)
