// The rules of retries, against scripted nodes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RaftCluster, Session } from 'raftcluster'

const ok = (body = {}, headers = {}) => () => Response.json(body, { headers })
const problem = (status, code, more = {}, headers = {}) => () =>
  Response.json({ status, code, detail: code, outcome: 'not-applied', retryable: false, ...more }, { status, headers })
const limited = seconds => problem(429, 'rate-limited', { retryable: true }, { 'Retry-After': `${seconds}` })
const lost = () => Promise.reject(new TypeError('fetch failed'))
const refused = () => Promise.reject(new TypeError('fetch failed', { cause: { code: 'ECONNREFUSED' } }))
const silent = ({ signal }) => new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
const lines = (...all) => () =>
  new Response(all.map(line => `${JSON.stringify(line)}\n`).join(''), { headers: { 'Raft-Session': 'S' } })
const event = (revision, op) => ({ revision, changes: [{ op, table: 'kv', key: `k${revision}` }] })
const jwt = (id, lifetime, iat = Date.now() / 1000) => `h.${btoa(JSON.stringify({ id, iat, exp: iat + lifetime }))}.s`

/** A client of the nodes a and b, whose requests get these responses in turn. */
function scripted(script, { probe = ok(), ...options } = {}) {
  const sent = []
  async function fetch(target, init) {
    const { hostname: node, pathname, search } = new URL(target)
    if (pathname === '/readyz') return probe({ ...init, node })
    sent.push({ node, search, signal: init.signal, at: performance.now(), ...Object.fromEntries(init.headers) })
    return script[sent.length - 1](init)
  }
  const client = new RaftCluster({ nodes: ['http://a', 'http://b'], timeout: 100_000, fetch, ...options })
  return { client, sent, each: name => sent.map(request => request[name]) }
}

const slow = ok({}, { 'Raft-Slow': 'true' })
for (const [other, status, headers, next] of [
  ['ready', 200, {}, 'b'],
  ['not ready', 503, {}, 'a'],
  ['slow too', 200, { 'Raft-Slow': 'true' }, 'a'],
]) {
  test(`a client of a slow node goes on at ${next} if the other is ${other}`, async () => {
    const { client, each } = scripted([slow, slow], { probe: () => new Response(null, { status, headers }) })
    await client.kv.put('k', 'v')
    await new Promise(resolve => setImmediate(resolve))
    await client.kv.put('k', 'v')
    assert.deepEqual(each('node'), ['a', next])
  })
}

test('a call that needs its result raises the durability leader', async () => {
  const { client, each } = scripted([ok(), ok(), ok(), ok()])
  const [table, options] = [client.table('t'), { durability: 'leader' }]
  await table.put('k', {}, options)
  await table.insert({}, options)
  await table.define({}, options)
  await table.insert({}, { durability: 'all' })
  assert.deepEqual(each('raft-durability'), ['leader', 'quorum', 'quorum', 'all'])
})

const commitTimeout = problem(504, 'commit-timeout', { outcome: 'unknown' })
const proxyError = () => new Response('<h1>Bad Gateway</h1>', { status: 502 })
const applied = problem(504, 'durability-timeout', { outcome: 'applied', retryable: true })
for (const [name, script, code, outcome] of [
  ['a rejection', [problem(403, 'forbidden')], 'forbidden', 'not-applied'],
  ['a refused connection and a rejection', [refused, problem(403, 'forbidden')], 'forbidden', 'not-applied'],
  ['a 429 beyond the timeout', [limited(1000)], 'rate-limited', 'not-applied'],
  ['a full disk', [problem(507, 'disk-full', { retryable: true })], 'disk-full', 'not-applied'],
  ['a loss and a 403', [lost, problem(403, 'forbidden')], 'outcome-unknown', 'unknown'],
  ['a loss and a 401', [lost, problem(401, 'unauthenticated')], 'outcome-unknown', 'unknown'],
  ['a loss and a 429', [lost, limited(1000)], 'outcome-unknown', 'unknown'],
  ['a commit timeout and a 429', [commitTimeout, limited(0), limited(1000)], 'outcome-unknown', 'unknown'],
  ['a proxy\'s error and a 404', [proxyError, problem(404, 'table-absent')], 'outcome-unknown', 'unknown'],
  ['a loss and the log\'s decision', [lost, problem(412, 'precondition-failed')], 'precondition-failed', 'not-applied'],
  ['a loss and a taken value', [lost, problem(409, 'unique-violation')], 'unique-violation', 'not-applied'],
  ['a later release\'s code', [problem(409, 'later')], 'later', 'not-applied'],
  [
    'a later release\'s outcome',
    [problem(409, 'later', { outcome: 'partly' }), problem(403, 'forbidden')],
    'outcome-unknown',
    'unknown',
  ],
  [
    'a forced failover',
    [problem(504, 'commit-timeout', { outcome: 'unknown', field: 'Idempotency-Repeat' })],
    'outcome-unknown',
    'unknown',
  ],
  ['a leaderless timeout', [problem(504, 'copies-timeout', { outcome: 'unknown' })], 'outcome-unknown', 'unknown'],
  ['an applied write and a 403', [applied, problem(403, 'forbidden')], 'durability-timeout', 'applied'],
]) {
  test(`the outcome after ${name} is ${outcome}`, async () => {
    const { client, sent } = scripted(script)
    await assert.rejects(client.kv.put('k', 'v'), { code, outcome })
    assert.equal(sent.length, script.length)
  })
}

test('a retry goes to the next node with the same key, and is marked', async () => {
  const { client, each } = scripted([lost, ok(), ok()])
  await client.transact({ then: [] })
  await client.transact({ then: [] })
  const [first, second, third] = each('idempotency-key')
  assert.deepEqual([each('node'), first === second, second === third], [['a', 'b', 'b'], true, false])
  assert.match(each('idempotency-repeat').join(), /^false,true; age=\d+; same-key,false$/)
})

test('a limited call waits for Retry-After at its node', async () => {
  const { client, sent, each } = scripted([limited(1), ok()])
  await client.kv.put('k', 'v')
  assert.deepEqual(each('node'), ['a', 'a'])
  assert.ok(sent[1].at - sent[0].at >= 1000)
})

test('an abort leaves a write unknown only if it has left', async () => {
  const end = new AbortController()
  const { client } = scripted([init => (queueMicrotask(() => end.abort()), silent(init))])
  await assert.rejects(client.kv.put('k', 'v', { signal: end.signal }), { outcome: 'unknown' })
  await assert.rejects(client.kv.put('k', 'v', { signal: end.signal }), { code: 'aborted', outcome: 'not-applied' })
})

for (const [name, probe] of [
  ['silent', init => init.node === 'a' ? silent(init) : ok()()],
  ['cut-off', ({ node }) => new Response(node === 'a' ? '[-]leader: none' : 'ok')],
]) {
  test(`a ${name} node is left`, async () => {
    const { client, sent } = scripted([silent, ok()], { probe, silenceTimeout: 20 })
    await client.kv.put('k', 'v')
    assert.match(sent[0].signal.reason.message, /silent/)
  })
}

test('a read leaves a silent node behind a load balancer', async () => {
  const { client, sent } = scripted([silent, silent, ok()], { nodes: 'http://a', silenceTimeout: 20 })
  await client.kv.get('k')
  assert.deepEqual(sent.map(({ signal }) => signal.aborted), [true, true, false])
})

/** The options for one URL, behind which each probe finds another node. */
const balanced = (probes = 0) => ({
  nodes: 'http://a',
  silenceTimeout: 20,
  hedgeWrites: true,
  probe: () => ok({}, { 'Raft-Node': `n${++probes}`, 'Raft-Session': 'Ab14aQ-r-PD_AAAAAQAAAAAAAAAC' })(),
})

const cluster = 'bd78690fabf8f0ff-00000001'
const misdirected = problem(400, 'malformed', { field: 'raft-hedge' })
for (const [name, copy, next] of [['rejected', misdirected, undefined], ['lost', lost, cluster]]) {
  test(`a write whose copy is ${name} ${next ? 'stays at' : 'may leave'} its cluster`, async () => {
    let finish
    const slow = () => new Promise(resolve => finish = resolve)
    const last = () => (finish(misdirected()), misdirected())
    const { client, each } = scripted([slow, copy, last, ok()], balanced())
    await client.kv.put('k', 'v')
    assert.deepEqual(each('raft-hedge'), [cluster, cluster, cluster, next])
  })
}

test('a write leaves a silent node behind a load balancer', async () => {
  const { client, each } = scripted([silent, problem(403, 'forbidden'), ok()], balanced())
  await client.kv.put('k', 'v')
  assert.deepEqual([new Set(each('idempotency-key')).size, each('signal')[0].aborted], [1, true])
  assert.match(each('idempotency-repeat')[2], /same-key; hedge$/)
})

test('a lost write stays at its cluster although no copy was sent', async () => {
  const { client, each } = scripted([lost, misdirected, ok()], { ...balanced(), silenceTimeout: 60_000 })
  await assert.rejects(client.kv.put('k', 'v'), { outcome: 'unknown' })
  assert.deepEqual(each('raft-hedge'), [cluster, cluster])
})

test('a slow write is sent once by default', async () => {
  let finish
  const slow = () => new Promise(resolve => finish = resolve)
  const { client, sent } = scripted([slow, ok()], { ...balanced(), hedgeWrites: undefined })
  const writing = client.kv.put('k', 'v')
  await scripted([silent, silent, ok()], balanced()).client.kv.put('k', 'v')
  finish(ok()())
  await writing
  assert.equal(sent.length, 1)
})

test('a rejected write is unknown if its copy was lost', async () => {
  let finish
  const slow = () => new Promise(resolve => finish = resolve)
  const last = () => (finish(problem(403, 'forbidden')()), refused())
  const { client } = scripted([slow, lost, last, problem(403, 'forbidden')], balanced())
  await assert.rejects(client.kv.put('k', 'v'), { outcome: 'unknown' })
})

test('a slow read outlasts its copies', async () => {
  let finish
  const slow = () => new Promise(resolve => finish = resolve)
  const last = init => (finish(ok()()), silent(init))
  const { client, sent } = scripted([slow, silent, last], { nodes: 'http://a', silenceTimeout: 20 })
  await client.kv.get('k')
  assert.deepEqual(sent.map(({ signal }) => signal.aborted), [false, true, true])
})

for (const [name, response] of [['its node responds to probes', ok()], ['no node responds to probes', lost]]) {
  test(`a slow call continues while ${name}`, async () => {
    let [probes, finish] = [0]
    function probe() {
      if (++probes === 6) finish(ok()())
      return response()
    }
    const { client, sent } = scripted([() => new Promise(resolve => finish = resolve)], { probe, silenceTimeout: 20 })
    await client.kv.put('k', 'v')
    assert.equal(sent[0].signal.aborted, false)
  })
}

test('calls share one renewal of a rejected token', async () => {
  const asked = []
  const respond = ({ headers }) => (headers.get('Authorization') === 'Bearer t1' ? problem(401, 'x') : ok())()
  const { client } = scripted(Array(6).fill(respond), { token: ({ rejected }) => `t${asked.push(rejected)}` })
  await Promise.all(['a', 'b', 'c'].map(key => client.kv.put(key, 'v')))
  assert.deepEqual(asked, [undefined, 't1'])
})

test('a new token that is rejected too ends the call', async () => {
  let tokens = 0
  const { client } = scripted(Array(2).fill(problem(401, 'unauthenticated')), { token: () => `t${++tokens}` })
  await assert.rejects(client.kv.get('k'), { code: 'unauthenticated' })
})

test('a JWT is renewed early, and serves while its provider is down', async t => {
  let [time, calls] = [0, 0]
  t.mock.method(Date, 'now', () => time)
  const token = () => [2, 3].includes(++calls) ? Promise.reject(new Error('down')) : jwt(calls, 60)
  const { client } = scripted([], { token })
  const tokenAt = async seconds => (time = seconds * 1000, [await client.token(), await new Promise(setImmediate)][0])
  assert.deepEqual([await tokenAt(0), await tokenAt(39), calls], [jwt(1, 60, 0), jwt(1, 60, 0), 1])
  assert.deepEqual([await tokenAt(41), calls], [jwt(1, 60, 0), 2])
  time = 61_000
  await assert.rejects(client.kv.put('k', 'v'), { code: 'no-token', outcome: 'not-applied' })
  assert.equal(await tokenAt(62), jwt(4, 60))
})

test('a session never goes back, and starts again after a restore', async () => {
  const at = (history, revision) => ({ 'Raft-Session': history.repeat(17) + revision, 'Raft-Revision': revision })
  const restored = problem(400, 'malformed', { field: 'Raft-Session' }, at('B', 2))
  const { client, each } = scripted([ok({}, at('A', 9)), ok({}, at('A', 5)), restored, ok({}, at('B', 2))])
  await client.kv.put('k', 'v')
  await client.kv.get('k', { consistency: 'local' })
  await client.kv.get('k', { consistency: 'session' })
  assert.deepEqual(each('raft-session').slice(2), [at('A', 9), at('B', 2)].map(headers => headers['Raft-Session']))
})

test('a lagging node does not take an adopted token back', async () => {
  const token = revision => Buffer.alloc(36).fill(revision, 20, 21).toString('base64url')
  const at = revision => ok({}, { 'Raft-Session': token(revision), 'Raft-Revision': revision })
  const { client } = scripted([at(51), at(63)])
  client.session = token(52)
  await client.table('carts').put('7', {})
  assert.equal(client.session, token(52))
  await client.table('carts').put('7', {})
  assert.equal(client.session, token(63))
})

test('a read says that it covers less than its level, or asks for a rejection', async () => {
  const { client, each } = scripted([problem(404, 'absent', {}, { 'Raft-Covers': 'some-replicas' }), ok()])
  const partial = []
  const options = { consistency: 'session', onPartial: covers => partial.push(covers) }
  await client.table('carts').get('7', options)
  await client.table('carts').get('7', { ...options, noFallback: true })
  assert.deepEqual([partial, each('raft-fallback')], [['some-replicas'], [undefined, 'fail']])
})

const tokenOf = (site, revision) => `${revision}`.padEnd(92, site)
const atSite = (site, revision, others = '') =>
  ok({}, { 'Raft-Session': tokenOf(site, revision) + others, 'Raft-Revision': revision })

test('an adopted token outlasts calls that do not send it, and goes with those of tables', async () => {
  const fromEu = tokenOf('e', 90)
  const { client, each } = scripted([atSite('u', 3), atSite('u', 4, fromEu), atSite('u', 4)])
  client.session = fromEu
  await client.kv.put('k', 'v')
  await client.table('orders').put('7', {})
  await client.table('orders').get('7', { consistency: 'local' })
  assert.deepEqual(each('raft-session'), [undefined, tokenOf('u', 3) + fromEu, undefined])
  assert.equal(client.session, tokenOf('u', 4) + fromEu)
})

test('the session of a user stays apart, and starts again if its token is rejected', async () => {
  const { client, each } = scripted([problem(400, 'malformed', { field: 'Raft-Session' }), atSite('u', 3)])
  const session = new Session(tokenOf('x', 1))
  await client.table('orders').put('7', {}, { session })
  assert.deepEqual(each('raft-session'), [tokenOf('x', 1), undefined])
  assert.deepEqual([session.token, client.session], [tokenOf('u', 3), undefined])
})

test('the start of a feed, and a write with a bare fence, send a session that has moved', async () => {
  const fromEu = tokenOf('e', 90)
  const { client, each } = scripted([atSite('u', 3), lines(event(5, 'snapshot'))])
  await client.table('orders').put('7', {}, { session: new Session(fromEu), lock: { name: 'job', fence: 2 } })
  client.session = fromEu
  const feed = client.follow({ from: 0 })
  await feed.next()
  await feed.return()
  assert.deepEqual([...each('raft-session'), new Session({ a: 1 }).token], [fromEu, fromEu, undefined])
})

test('a feed resumes its rows after its token has expired', async () => {
  const { client, each } = scripted([
    lines(event(5, 'snapshot'), { event: 'closed', reason: 'unauthenticated', next: 0 }),
    lines(event(5, 'snapshot'), { event: 'progress', revision: 5 }),
  ])
  const resets = []
  for await (const { cursor, isReset } of client.follow({ from: 0 })) {
    resets.push(isReset)
    if (cursor) break
  }
  assert.deepEqual(resets, [true, false, false])
  assert.deepEqual([each('search')[1], each('raft-session')[1]], ['?from=0&resume=5%2Fkv%2Fk5', 'S'])
})

test('a waiter for a lock asks again with each new token, as the same owner', async () => {
  const issued = []
  const token = () => issued[issued.push(jwt(issued.length, issued.length < 2 ? 0.3 : 1000)) - 1]
  const respond = init => init.headers.get('Authorization') === `Bearer ${issued[2]}`
    ? ok({ fence: 1, lease: 1 })()
    : silent(init)
  const { client, each } = scripted(Array(4).fill(respond), { token })
  await (await client.lock('job', { ttl: 600_000 })).release()
  assert.equal(new Set(each('search').map(search => new URLSearchParams(search).get('owner'))).size, 1)
  assert.deepEqual(each('node'), ['a', 'a', 'a', 'a'])
})

test('a feed restarts rows that are compacted, and resumes its changes', async () => {
  const { client, each } = scripted([
    lines(event(5, 'snapshot')),
    problem(410, 'compacted'),
    lines(event(6, 'snapshot'), { event: 'progress', revision: 6 }, { event: 'news' }, event(7, 'insert')),
    lines(event(7, 'insert'), event(8, 'update'), { event: 'error', status: 401 }),
    problem(410, 'compacted'),
  ])
  const seen = []
  await assert.rejects(async () => {
    for await (const { changes, cursor, isReset } of client.follow({ from: 0 })) {
      seen.push([changes[0]?.key, cursor, isReset])
    }
  }, { code: 'compacted' })
  assert.deepEqual(seen, [
    ['k5', undefined, true],
    ['k6', undefined, true],
    [undefined, '7@S', false],
    ['k7', '8@S', false],
    ['k8', '9@S', false],
  ])
  assert.deepEqual(each('search'), ['?from=0', '?from=0&resume=5%2Fkv%2Fk5', '?from=0', '?from=8', '?from=9'])
})

test('a key that a URL would resolve is never sent', async () => {
  const { client, sent } = scripted([])
  for (const key of ['', '.', '..']) await assert.rejects(client.table('t').delete(key), RangeError)
  assert.deepEqual(sent, [])
})

test('a read waits for an index, and the client stays online', async () => {
  const [building, statuses] = [problem(503, 'index-not-ready', { retryable: true }), []]
  const { client } = scripted([building, building, ok({ count: 7 })], { onStatus: status => statuses.push(status) })
  assert.deepEqual([await client.table('t').count({ index: 'i' }), statuses], [7, ['online']])
})

test('a later release\'s state of an index ends the wait for its build', async () => {
  const { client } = scripted([ok({ state: 'building' }), ok({ state: 'paused' })])
  assert.equal((await client.table('t').indexes.create('i', { columns: ['a'] })).state, 'paused')
})
