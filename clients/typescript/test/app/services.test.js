// Leases, locks, elections and requests that wait, against a scripted node.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { jwt, lost, open, problem, silent, stopClock } from './scripted.js'

const granted = headers =>
  Response.json({ id: 5, lease: 5, fence: 9 }, { headers: { 'Raft-Session': 'S', ...headers } })
const linesOf = sent => sent.map(({ line }) => line)
const RENEWAL = 'PUT /v1/leases/5'

const HOLDS = {
  lease: [client => client.leases.hold(9000), 'DELETE /v1/leases/5'],
  lock: [client => client.lock('job', { ttl: 9000 }), 'DELETE /v1/locks/job'],
  leadership: [client => client.elections.campaign('job', 'me', { ttl: 9000 }), 'DELETE /v1/locks/job'],
}

for (const [kind, [hold, release]] of Object.entries(HOLDS)) {
  test(`a ${kind} is renewed until its block ends`, async t => {
    const pass = stopClock(t)
    const { client, sent } = open(() => granted())
    await assert.rejects(async () => {
      await using held = await hold(client)
      sent.length = 0
      await pass(10_000)
      throw new Error(`lost: ${held.lost.aborted}`)
    }, { message: 'lost: false' })
    await pass(10_000)
    assert.deepEqual([linesOf(sent), sent[0].headers['raft-session']], [[RENEWAL, RENEWAL, RENEWAL, release], 'S'])
  })

  for (const [name, respond, time] of [
    ['it has ended', () => problem(404, 'lease-absent'), 3000],
    ['the cluster was restored', () => problem(400, 'malformed', { field: 'Raft-Session' }), 3000],
    ['no renewal arrives', lost, 9000],
  ]) {
    test(`a ${kind} is lost if ${name}`, async t => {
      const pass = stopClock(t)
      const held = await hold(open(() => performance.now() > 0 ? respond() : granted()).client)
      const seen = []
      for (const step of [time - 100, 100]) seen.push(await pass(step) ?? held.lost.aborted)
      assert.deepEqual(seen, [false, true])

      // Its disposal neither throws nor waits long.
      await Promise.all([held[Symbol.asyncDispose](), pass(1500)])
    })
  }

  test(`the next user neither renews nor ends a ${kind}`, async t => {
    const pass = stopClock(t)
    let user = 'ada'
    const { client, sent } = open(() => granted(), { currentToken: () => jwt(user) })
    {
      await using held = await hold(client)
      ;[user, sent.length] = ['bob', 0]
      if (held.proclaim) await assert.rejects(held.proclaim('bob'), { code: 'signed-out' })
      await pass(3000)
      assert.equal(held.lost.aborted, true)
    }
    assert.deepEqual(sent, [])
  })
}

test('a lock that is granted after its waiter\'s sign-out is released', async () => {
  let user = 'ada'
  const release = Promise.withResolvers()
  const { client, sent } = open(request => {
    if (request.line === 'DELETE /v1/locks/job') release.resolve(request)
    user = 'bob'
    return granted()
  }, { currentToken: () => jwt(user) })
  await assert.rejects(client.lock('job'), { code: 'signed-out', outcome: 'not-applied' })
  const { query, headers } = await release.promise
  assert.deepEqual([query.owner, headers.authorization], [sent[0].query.owner, `Bearer ${jwt('ada')}`])
})

test('a replayed lease is renewed before it is trusted', async () => {
  const respond = ({ line }) => line === RENEWAL ? problem(404, 'lease-absent') : granted({ 'Raft-Replayed': 'true' })
  const { client, sent } = open(respond)
  const lease = await client.leases.hold(600_000, { idempotencyKey: 'mine', owner: 'web' })
  assert.deepEqual([lease.lost.aborted, sent[0].json], [true, { ttl: '600000ms', owner: 'web' }])
})

test('the calls of a lease say whether it exists', async () => {
  const { leases } = open(({ line }) => line.endsWith('/5') ? granted() : problem(404, 'lease-absent')).client
  const ask = async id => [await leases.keepAlive(id), (await leases.get(id))?.id, await leases.revoke(id)]
  assert.deepEqual([await ask(5), await ask(6)], [[true, 5, true], [false, undefined, false]])
})

test('touch sends only the new ttl', async () => {
  const { client, sent } = open(() => ({}))
  await client.kv.touch('k', 60_000)
  await client.table('t').touch('k', Infinity)
  assert.deepEqual(sent.map(({ line, query, body }) => [line, query, body]), [
    ['PATCH /v1/kv/k', { ttl: '60000ms' }, undefined],
    ['PATCH /v1/tables/t/rows/k', { ttl: 'never' }, undefined],
  ])
})

const VALUE = 'PUT /v1/kv/elections%2Fjob'

test('a leader publishes its value with its lease and fence', async () => {
  const { client, sent } = open(() => granted())
  await using lead = await client.elections.campaign('job', 'me', { ttl: 600_000 })
  await lead.proclaim('next')
  await client.kv.put('k', 'v', { lock: lead })
  assert.deepEqual(sent.slice(1).map(({ line, query, body, headers }) => [line, query, body, headers['raft-fence']]), [
    [VALUE, { lease: '5' }, 'me', 'job;9'],
    [VALUE, { lease: '5' }, 'next', 'job;9'],
    ['PUT /v1/kv/k', {}, 'v', 'job;9'],
  ])
})

test('a candidate that can\'t publish its value gives the lock back', async () => {
  const failures = [problem(404, 'lease-absent'), problem(403, 'forbidden')]
  const { client, sent } = open(({ line }) => line === VALUE ? failures.shift() : granted())
  await assert.rejects(client.elections.campaign('job', 'me', { ttl: 600_000 }), { code: 'forbidden' })
  const round = ['PUT /v1/locks/job', VALUE, 'DELETE /v1/locks/job']
  assert.deepEqual(linesOf(sent), [...round, ...round])
})

test('an observer gets each leader once, also across a compaction', async () => {
  const change = revision => ({ revision, changes: [{ op: 'update' }] })
  const feeds = [
    [{ event: 'progress', revision: 1 }, change(2), change(3), { event: 'error', code: 'compacted', status: 410 }],
    [{ event: 'progress', revision: 8 }, change(9)],
  ]
  const leader = (value, revision) => new Response(value, { headers: { ETag: `"${revision}"` } })
  const reads = [problem(404, 'absent'), leader('a', 2), leader('a', 2), leader('a', 2), leader('b', 9)]
  const { client } = open(({ line }) => line === 'GET /v1/changes'
    ? new Response(feeds.shift().map(one => `${JSON.stringify(one)}\n`).join(''))
    : reads.shift())
  const [end, seen] = [new AbortController(), []]
  for await (const one of client.elections.observe('job', { signal: end.signal })) if (seen.push(one) === 3) end.abort()
  assert.deepEqual(seen, [undefined, { value: 'a', revision: 2 }, { value: 'b', revision: 9 }])
})

for (const [method, path, wait] of [
  ['POST', '/v1/subscriptions/jobs/take?worker=w&wait=1m30s&most=1', 90_000],
  ['GET', '/v1/changes?wait=2%20min&worker=w&most=1', 120_000],
]) {
  test(`a ${method} request waits for longer than the timeout`, async t => {
    const pass = stopClock(t)
    const response = Promise.withResolvers()
    const { client, sent } = open(request => Promise.race([response.promise, silent(request)]))
    const result = client.request(method, path)
    await pass(wait)
    response.resolve({ events: [] })
    assert.deepEqual(await result, { events: [] })
    assert.deepEqual(
      sent.map(({ query, headers }) => [query, headers['raft-wait'], headers.accept]),
      [[{ worker: 'w', most: '1', wait: `${wait}ms` }, undefined, 'application/json']],
    )
  })
}

test('the retry of a request waits only for what is left', async t => {
  const pass = stopClock(t)
  const failure = Promise.withResolvers()
  const { client, sent } = open(() => sent.length === 1 ? failure.promise : new Response(null, { status: 204 }))
  const result = client.request('GET', '/v1/changes?wait=30s')
  await pass(20_000)
  failure.reject(new TypeError('fetch failed'))
  await pass(100)
  assert.deepEqual([await result, sent[1].query], [undefined, { wait: '9900ms' }])
})

test('a wait without a unit is not sent', async () => {
  await assert.rejects(open(assert.fail).client.request('GET', '/v1/changes?wait=30'), /a number and a unit/)
})
