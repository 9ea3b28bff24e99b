// It is only compiled, against the installed package.
import { RaftCluster, RaftClusterError, type Schemas } from 'raftcluster'

interface Todo { title: string, done: boolean }

const client = new RaftCluster({ nodes: ['http://127.0.0.1:8001'], token: async ({ rejected }) => `${rejected}` })
const todos = client.table<Todo>('todos')
const lock = await client.lock('jobs')
await todos.patch('a', { done: true }, { lock, signal: lock.lost, ifRevision: (await todos.get('a'))?.revision })
for await (const { value } of todos.list({ prefix: 'a' })) value.title.toUpperCase()
for await (const { changes } of client.follow<Todo>({ from: 0 })) changes[0]?.after?.title.toUpperCase()
const { role } = await client.request<Schemas['Cluster']>('GET', '/v1/cluster')

// @ts-expect-error A row has the table's type.
await todos.put('a', { title: role, done: 'no' })

// @ts-expect-error The operations are those of openapi.json.
await client.transact({ then: [{ op: 'multiply', key: 'a' }] })

// @ts-expect-error So are the codes.
export const isMisspelt = (error: RaftClusterError) => error.code === 'forbiden'
