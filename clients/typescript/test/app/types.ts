// It is only compiled, against the installed package.
import { RaftCluster, RaftClusterError, type RangeOptions, type Schemas } from 'raftcluster'

interface Todo { title: string, done: boolean }

const client = new RaftCluster({ nodes: ['http://127.0.0.1:8001'], token: async ({ rejected }) => `${rejected}` })
const todos = client.table<Todo>('todos')
const lock = await client.lock('jobs')
await todos.patch('a', { done: true }, { lock, signal: lock.lost, ifRevision: (await todos.get('a'))?.revision })
for await (const { value } of todos.list({ prefix: 'a' })) value.title.toUpperCase()
for await (const item of todos.list({ separator: '/' })) (item.folder ? item.key : item.value.title).toUpperCase()
for await (const { value } of todos.history('a')) value?.title.toUpperCase()
for await (const { changes } of client.follow<Todo>({ from: 0 })) changes[0]?.after?.title.toUpperCase()
const { role } = await client.request<Schemas['Cluster']>('GET', '/v1/cluster')

const range: RangeOptions = { prefix: 'a', where: ['done:eq:true'] }
await Promise.all([todos.count(range), todos.page(range), client.kv.count(range)])
const orders = client.table<{ placed: Date, note?: string }>('orders', { dates: ['placed'] })
const page = await orders.page({ index: 'placed', where: [['placed', 'ge', new Date()], ['note', 'eq', null]] })
await orders.patch('a', { placed: new Date() })
for await (const part of orders.list({ sort: 'placed', columns: ['placed'] })) {
  part.columns.placed.getTime()
  // @ts-expect-error Only the chosen columns are there.
  part.columns.note?.trim()
  // @ts-expect-error A part of a row has no value to write back.
  await orders.put(part.key, part.value)
}
await client.transact({ then: [orders.row('a').patch({ placed: page.items[0].value.placed })] })
await client.table('any', { dates: ['at'] }).put('a', { at: new Date(), other: 1 })

interface Order {
  placed: Date
  note?: string
  lines: { count: number, gift: boolean | null }[]
  prices: Record<string, number>
  byYear: Record<number, string>
  parent?: Order
}
const typed = client.table<Order>('orders')
const at: number = 1
await typed.patch('a', steps => steps
  .set(['lines', at, 'count'], 2).set(['parent', 'parent', 'placed'], new Date()).set(['prices', role], 1)
  .set(['byYear', '2027'], 'a').remove(['note']).remove(['lines', 0]).remove(['lines', 0, 'gift']).remove(['prices', 'a']))
typed.row('a').patch(steps => {
  steps.set(['note'], 'a')
  // @ts-expect-error A path has the row's names.
  steps.set(['lines', 0, 'cuont'], 2)
  // @ts-expect-error A value has its path's type.
  steps.set(['lines', 0, 'count'], '2')
  // @ts-expect-error Only an array has indexes.
  steps.set(['note', 0], 'a')
  // @ts-expect-error A path ends at a Date.
  steps.remove(['placed', 'getTime'])
  // @ts-expect-error Undefined is not a value.
  steps.set(['note'], undefined)
  // @ts-expect-error A required property stays.
  steps.remove(['lines', 0, 'count'])
  // @ts-expect-error A path is not empty.
  steps.remove([])
})
await client.table('any').patch('a', steps => steps.set(['a', 0, 'b'], 1).remove(['c']))
const done: boolean = (await todos.update('a', todo => ({ title: 'Tea', ...todo, done: true }))).value.done
const changed = await todos.update('a', async todo => {
  if (todo) todo.done = done
}, { lock })
await todos.update('a', todo => todo && { ...todo, done })

// @ts-expect-error An update in place may write nothing.
changed.revision.toFixed()

// @ts-expect-error An update returns the whole row.
await todos.update('a', () => ({ done: true }))

// @ts-expect-error A filter has its column's type.
await orders.count({ where: [['placed', 'ge', 7]] })

const posts = client.table<{ title: string, likes: number, tags?: string[] }>('posts')
await posts.count({ where: [['likes', 'in', [1, 2]], ['title', 'prefix', 'A'], ['tags', 'contains', 'tea']] })
posts.row('a').where('tags', 'contains', 'tea')

// @ts-expect-error Only text has a prefix.
await posts.count({ where: [['likes', 'prefix', '1']] })

// @ts-expect-error A put in a transaction has the table's type.
todos.row('a').put({ title: 'Tea' })

// @ts-expect-error A row has the table's type.
await todos.put('a', { title: role, done: 'no' })

// @ts-expect-error The operations are those of openapi.json.
await client.transact({ then: [{ op: 'multiply', key: 'a' }] })

// @ts-expect-error So are the codes.
export const isMisspelt = (error: RaftClusterError) => error.code === 'forbiden'

{
  await using held = await client.lock('jobs')
  await using lease = await client.leases.hold(10_000)
  await using lead = await client.elections.campaign('scheduler', 'me')
  await todos.put('a', { title: 'Tea', done: false }, { lease: lease.id, lock: lead, signal: held.lost })
  for await (const job of client.subscription<Todo>('jobs').take()) job.again({ why: job.value.title + job.key })
}
