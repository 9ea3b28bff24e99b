// Runs the examples of each page as one program. CodeBlockTests fails for a page with examples that is not named here.
import assert from 'node:assert/strict'
import { generateKeyPairSync, sign } from 'node:crypto'
import { symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { createRxDatabase } from 'rxdb'
import { getRxStorageMemory } from 'rxdb/plugins/storage-memory'
import { blocksOf } from '../../../samples/local/pages.js'

const encode = json => Buffer.from(JSON.stringify(json)).toString('base64url')

/**
 * Runs the examples of a page, and returns the variables that `results` names.
 * @param options Replace the nodes of the client that the page creates.
 * @param variables What the page uses and does not declare.
 */
async function run({ app, cluster }, page, { options, variables, results = [], edit = code => code }) {
  const file = join(app, `${page.replaceAll('/', '-')}.ts`)
  const code = edit(blocksOf(page, 'ts', 'js').join('\n'))
    .replace(/nodes: \[.*?\]/gs, `...${JSON.stringify({ nodes: cluster.urls, ...options })}`)
  writeFileSync(file, `${code}\nexport { ${results.join()} }\n`)
  Object.assign(globalThis, variables)
  return import(pathToFileURL(file))
}

async function tokenWith({ cluster }, name, rights) {
  return (await cluster.request('PUT', `/v1/tokens/${name}`, rights)).token
}

/** Returns the package's first client, which the pages without one of their own then use. */
async function runReadme(place) {
  const options = { token: await tokenWith(place, 'readme', { role: 'admin' }) }
  const { client } = await run(place, 'clients/typescript/README.md', { options, results: ['client'] })
  assert.equal((await client.kv.get('greeting')).value, 'hello')
  return client
}

async function runFirstPage(place) {
  const options = { token: await tokenWith(place, 'first', { role: 'admin' }) }
  const { items } = await run(place, 'README.md', { options, results: ['items'] })
  assert.deepEqual(items.map(row => row.value), [{ email: 'ada@example.com' }])
}

async function runAsService(place, client) {
  const [end, shown] = [new AbortController(), []]
  await run(place, 'docs/develop/typescript.md', {
    options: { token: await tokenWith(place, 'service', { role: 'admin' }) },
    variables: { signal: end.signal, render: rows => end.abort(shown.push(...rows.values())) },
  })
  assert.deepEqual(shown, [{ title: 'Tea', done: true }])
  assert.equal((await client.table('orders').get('1')).value.customer, 'ada')
}

async function runAsUser(place, client) {
  const page = 'docs/develop/sign-in.md'
  const issuer = JSON.parse(blocksOf(page, 'json').find(code => code.includes('todos/{sub}/')))
  const { privateKey: key, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const keys = { keys: [publicKey.export({ format: 'jwk' })] }
  await place.cluster.request('PUT', '/v1/issuers/app', { ...issuer, keys })

  const profile = { iss: issuer.issuer, aud: issuer.audience, sub: 'auth0|ada', exp: Date.now() / 1000 + 3600 }
  const signed = `${encode({ alg: 'ES256' })}.${encode(profile)}`
  const signature = sign('sha256', Buffer.from(signed), { key, dsaEncoding: 'ieee-p1363' }).toString('base64url')
  const statuses = []
  const auth = { getUser: async () => ({ profile, access_token: `${signed}.${signature}` }) }

  await run(place, page, { variables: { auth, showStatus: status => statuses.push(status) } })
  const { items } = await client.table('todos').page({ prefix: `${profile.sub}/` })
  assert.deepEqual([statuses.at(-1), items.map(row => row.value)], ['online', [{ title: 'Tea', done: true }]])
}

async function runAsServer(place, client) {
  // The table "orders" of another page has other columns.
  for (const table of ['payments', 'notes']) await client.table(table).ensure()
  const request = { cookies: {} }
  const response = { cookie: (name, value) => request.cookies[name] = value }
  const { order } = await run(place, 'docs/develop/sessions.md', {
    variables: { client, request, response },
    results: ['order'],
    edit: code => code.replaceAll('\'orders\'', '\'payments\''),
  })
  assert.deepEqual([order.value, typeof request.cookies.raft], [{ paid: true }, 'string'])

  await client.table('notes').put('team/red/1', { text: 'Hi' })
  const jwt = await tokenWith(place, 'red', { role: 'read', on: ['notes/team/red/'] })
  const { note } = await run(place, 'docs/develop/servers.md', { variables: { jwt }, results: ['note'] })
  assert.deepEqual(note.value, { text: 'Hi' })
}

async function runOffline(place, client) {
  for (const peer of ['rxdb', 'rxjs']) {
    const installed = fileURLToPath(new URL(`../node_modules/${peer}`, import.meta.url))
    symlinkSync(installed, join(place.app, 'node_modules', peer), 'junction')
  }
  const database = await createRxDatabase({ name: 'manual', storage: getRxStorageMemory(), multiInstance: false })
  const properties = { id: { type: 'string', maxLength: 100 } }
  const schema = { version: 0, primaryKey: 'id', type: 'object', properties }
  const { todos: collection } = await database.addCollections({ todos: { schema } })
  const kept = []
  try {
    await collection.bulkInsert([{ id: 'jam', title: 'Jam' }, { id: 'wrong', title: NaN }])
    const variables = { client, collection, keep: doc => kept.push(doc.id) }
    const { replication } = await run(place, 'docs/replicate/offline.md', { variables, results: ['replication'] })
    await replication.awaitInSync()
    assert.deepEqual([(await client.table('todos').get('ada/jam')).value, kept], [{ title: 'Jam' }, ['wrong']])
  } finally {
    await database.close()
  }
}

/** @param app The folder in which the package is installed. */
export async function runManual(cluster, app) {
  const place = { cluster, app }
  const client = await runReadme(place)
  for (const runPages of [runFirstPage, runAsService, runAsUser, runAsServer, runOffline]) await runPages(place, client)
  console.log('ok: the examples of the manual work for a service, a signed-in user, a server and a device')
}
