// One client serves many users, against scripted nodes.
import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { test } from 'node:test'
import { RaftCluster, Session } from 'raftcluster'

const jwt = (sub, n) => `h.${btoa(JSON.stringify({ sub, n }))}.s`
const problem = (status, code, headers) =>
  Response.json({ status, code, detail: code, outcome: 'not-applied', retryable: status === 503 }, { status, headers })
const clientOf = (fetch, options) => new RaftCluster({ nodes: 'http://a', timeout: 200_000, fetch, ...options })

/** The session token of a site at a revision. */
function at(site, revision) {
  const bytes = Buffer.alloc(69)
  bytes[1] = bytes[31] = site
  bytes[20] = revision
  return bytes.toString('base64url')
}

for (let seed = 1; seed <= 8; seed++) {
  test(`every request has its own user's token and session, seed ${seed}`, async () => {
    let state = seed
    const random = limit => (state = state * 48_271 % 2_147_483_647) % limit
    const [caller, renewed, wrong] = [new AsyncLocalStorage(), new Set(), []]
    async function pause() {
      for (let turns = random(4); turns > 0; turns--) await new Promise(setImmediate)
    }
    async function tokenOf(user, rejected) {
      await pause()
      if (rejected === jwt(user, 0)) renewed.add(user)
      else if (rejected) wrong.push(rejected)
      return jwt(user, Number(renewed.has(user)))
    }
    async function node(target, { headers }) {
      if (target.includes('/readyz')) return new Response('ok')
      const user = Number(/(?:user-|leases\/)(\d)/.exec(target)[1])
      const [token, session] = [headers.get('Authorization').slice('Bearer '.length), headers.get('Raft-Session')]
      await pause()
      if (token === jwt(user, 0)) return problem(401, 'unauthenticated')
      if (token !== jwt(user, 1) || (session && session !== at(user, 1))) wrong.push(target)
      if (random(10) === 0) throw new TypeError('the connection broke')
      const body = { user, items: [{ user }], fence: 1, lease: user, revision: 1, changes: [{ user }] }
      return new Response(`${JSON.stringify(body)}\n`, { headers: { 'Raft-Session': at(user, 1) } })
    }
    const nodes = seed % 2 === 0 ? 'http://a' : ['http://a', 'http://b']
    const shared = clientOf(node, { nodes, currentToken: ({ rejected }) => tokenOf(caller.getStore(), rejected) })
    const calls = [
      async (client, key, session) => (await client.table('t').get(key, { session, consistency: 'session' })).value,
      (client, key, session) => client.table('t').put(key, {}, { session }),
      async (client, prefix, session) => (await client.table('t').list({ prefix, session }).next()).value,
      async (client, prefix) => {
        for await (const { changes } of client.follow({ prefix })) return changes[0]
      },
      async (client, name) => {
        const lock = await client.lock(name, { ttl: 3_600_000 })
        await lock.release()
        return { user: lock.lease }
      },
    ]

    await Promise.all([1, 2, 3, 4, 5, 6, 1, 2, 3].map(user => caller.run(user, async () => {
      const session = new Session()
      for (let step = 0; step < 12; step++) {
        await pause()
        const [call, key] = [calls[random(calls.length)], `user-${user}`]
        const view = shared.as(({ rejected }) => tokenOf(user, rejected), session)
        const result = random(2) === 0 ? call(shared, key, session) : caller.run(9, () => call(view, key))
        assert.equal((await result).user, user)
      }
    })))

    assert.deepEqual(wrong, [])
  })
}

for (const [users, exp] of [[1], [4], [4, 1]]) {
  test(`200 calls of ${users} users overlap, and renew ${exp ? 'expired' : 'rejected'} JWTs once`, async () => {
    const [caller, renewed] = [new AsyncLocalStorage(), []]
    let [running, waits] = [0, 0]
    async function currentToken({ rejected }) {
      const sub = caller.getStore()
      if (running++ === 0) waits++
      await new Promise(setImmediate)
      if (rejected) renewed.push(running === 1 ? sub : 'not alone')
      running--
      return renewed.includes(sub) ? jwt(sub, 1) : `h.${btoa(JSON.stringify({ sub, exp }))}.s`
    }
    async function node(_, { headers }) {
      const { sub, n } = JSON.parse(atob(headers.get('Authorization').split('.')[1]))
      return n ? Response.json({ sub }) : problem(401, 'unauthenticated')
    }
    const table = clientOf(node, { currentToken, overlapCurrentToken: true }).table('t')
    const callers = Array.from({ length: 200 }, (_, call) => `user-${call % users}`)

    const rows = await Promise.all(callers.map(user => caller.run(user, () => table.get('k'))))

    assert.deepEqual([rows.map(row => row.value.sub), renewed.sort()], [callers, callers.slice(0, users)])
    assert.ok(waits < 40, `${waits} waits`)
  })
}

for (const [result, options, expected] of [
  ['take turns by default, however slow', {}, { overlap: false, isShared: false }],
  ['take turns on request', { overlapCurrentToken: false }, { overlap: false, isShared: false }],
  ['overlap on request', { overlapCurrentToken: true }, { overlap: true, isShared: false }],
  ['are shared on request', { shareCurrentToken: true }, { overlap: false, isShared: true }],
]) {
  test(`runs of currentToken ${result}`, async t => {
    let [time, runs, running, most] = [0, 0, 0, 0]
    t.mock.method(performance, 'now', () => time)
    async function currentToken() {
      most = Math.max(most, ++running)
      await new Promise(setImmediate)
      time += 500
      running--
      return jwt('ada', ++runs)
    }
    const table = clientOf(async () => Response.json({}), { currentToken, ...options }).table('t')
    await Promise.all(Array.from({ length: 60 }, () => table.get('k', { signal: new AbortController().signal })))
    assert.deepEqual({ overlap: most > 1, isShared: runs < 60 }, expected)
  })
}

test('addColumn sends erase only on request', async () => {
  const sent = []
  const node = async target => sent.push(new URL(target).searchParams.get('erase')) && Response.json({})
  const table = clientOf(node).table('t')
  for (const erase of [true, false]) await table.addColumn({ name: 'x', type: 'any' }, { erase })
  assert.deepEqual(sent, ['true', null])
})

test('a view without a token is refused', () => {
  for (const token of [undefined, null, '']) assert.throws(() => clientOf(fetch, { token: 'a' }).as(token), TypeError)
})

const replayed = headers => Response.json({}, { headers: { ...headers, 'Raft-Replayed': 'true' } })
const unmet = headers => problem(412, 'precondition-failed', headers)

for (const [name, respond, cookie, told, kept = told] of [
  ['a replayed write', replayed, at(1, 5), at(1, 6)],
  ['more than an old replay', replayed, at(1, 5), at(1, 4), at(1, 5)],
  ['a failed condition', unmet, at(1, 5), at(1, 6)],
  ['a failed condition at another site', unmet, at(1, 5), at(2, 3) + at(1, 5)],
  ['a failed condition at the home', unmet, at(2, 3) + at(1, 5), at(2, 3) + at(1, 6)],
  ['more than a lagging node', replayed, at(2, 3) + at(1, 5), at(1, 4), at(1, 5) + at(2, 3)],
]) {
  test(`the session of a cookie remembers ${name}`, async () => {
    const session = new Session(cookie)
    const client = clientOf(async () => respond({ 'Raft-Session': told }))
    await client.table('t').put('k', {}, { session }).catch(error => assert.equal(error.status, 412))
    assert.equal(session.token, kept)
  })
}

test('a feed names a table that does not exist', async () => {
  const client = clientOf(async () => new Response('', { headers: { 'Raft-Table-Absent': 'true' } }))
  await assert.rejects(client.follow({ table: 'prodcts', onAbsentTable: assert.fail }).next(), { message: 'prodcts' })
})

test('a reader finds an index that exists, and no other', async () => {
  const items = [{ name: 'i', columns: ['a'], unique: false, state: 'ready' }]
  const client = clientOf(async (_, { body }) => body ? problem(403, 'forbidden') : Response.json({ items }))
  assert.deepEqual(await client.table('t').indexes.create('i', { columns: ['a'] }), items[0])
  await assert.rejects(client.table('t').indexes.create('i', { columns: ['b'] }), { code: 'forbidden' })
})
