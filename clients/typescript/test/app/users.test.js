// Who the client is, and what it tells the app, against scripted nodes.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { RaftCluster } from 'raftcluster'

let issued = 0
const jwt = (sub, iat = Date.now() / 1000) => `h.${btoa(JSON.stringify({ sub, iat, exp: iat + 3600, n: ++issued }))}.s`
const subOf = token => JSON.parse(atob(token.split('.')[1])).sub
const ok = () => Response.json({})
const problem = (status, code, more) =>
  Response.json({ status, code, detail: code, outcome: 'not-applied', retryable: false, ...more }, { status })
const turn = () => new Promise(setImmediate)

/** A client of the nodes a and b. `respond` gets the token of each request. */
function open(respond, options) {
  const [sent, probed, statuses] = [[], [], []]
  async function fetch(target, { headers, signal }) {
    const { hostname, pathname } = new URL(target)
    if (pathname === '/readyz') return new Response(probed.push(hostname) && hostname === 'a' ? '[-]leader:' : 'ok')
    const token = headers.get('Authorization').slice('Bearer '.length)
    sent.push(subOf(token))
    return respond(token, signal, hostname)
  }
  const onStatus = status => statuses.push(status)
  const client = new RaftCluster({ nodes: ['http://a', 'http://b'], timeout: 100_000, fetch, onStatus, ...options })
  return { client, sent, probed, statuses }
}

/** A feed's response, and the function that sends its next line. */
function feed() {
  let controller
  const response = new Response(new ReadableStream({ start: started => controller = started }))
  return { response, send: line => controller.enqueue(new TextEncoder().encode(`${JSON.stringify(line)}\n`)) }
}

test('each call is of the user that currentToken names', async () => {
  let user = jwt('ada')
  const { client, sent, statuses } = open(ok, { currentToken: () => user })
  await client.kv.put('k', 'v')
  user = null
  await assert.rejects(client.kv.put('k', 'v'), { code: 'signed-out', outcome: 'not-applied' })
  assert.equal(await client.token(), undefined)
  user = jwt('bob')
  await client.kv.put('k', 'v')
  assert.deepEqual([sent, statuses], [['ada', 'bob'], ['online', 'signed-out', 'online']])
})

/** Opens a client that finds itself in a browser. */
function openInBrowser(respond, options) {
  const { process, navigator } = Object.getOwnPropertyDescriptors(globalThis)
  const browser = { value: { product: 'Gecko' }, configurable: true }
  Object.defineProperties(globalThis, { process: { value: undefined }, navigator: browser })
  try {
    return open(respond, options)
  } finally {
    Object.defineProperties(globalThis, { process, navigator })
  }
}

test('calls in a browser share a run of currentToken, but none from before they began', async () => {
  let [user, running, runs] = ['ada', 0, 0]
  async function currentToken() {
    const token = jwt(user)
    assert.equal(++running, 1)
    await turn().then(turn)
    running--
    runs++
    return token
  }
  const { client } = openInBrowser(ok, { currentToken })
  const first = client.token()
  await turn()
  user = 'bob'
  assert.deepEqual((await Promise.all([first, client.token(), client.token()])).map(subOf), ['ada', 'bob', 'bob'])
  assert.equal(runs, 2)
})

test('a cached token goes with forgetToken, or after a refusal for lack of rights', async () => {
  const tokens = [jwt('ada'), jwt('ada'), jwt('eve')]
  const [first] = tokens
  const respond = token => token === first ? problem(403, 'forbidden') : ok()
  const { client, sent } = open(respond, { token: () => tokens.shift() })
  await client.kv.put('k', 'v')
  client.forgetToken()
  await client.kv.put('k', 'v')
  assert.deepEqual(sent, ['ada', 'ada', 'eve'])
})

for (const status of [401, 403]) {
  test(`a write that gets ${status} is not sent with another subject's token`, async () => {
    const users = ['ada', 'bob']
    const respond = token => subOf(token) === 'ada' ? problem(status, 'x') : ok()
    const { client, sent } = open(respond, { token: () => jwt(users.shift()) })
    await assert.rejects(client.kv.put('k', 'v'), { code: 'signed-out', outcome: 'not-applied' })
    await client.kv.put('k', 'v')
    assert.deepEqual(sent, ['ada', 'bob'])
  })
}

test('a feed ends when the callback token has named another subject', async () => {
  const [users, { response, send }] = [['ada', 'bob'], feed()]
  const { client } = open(() => response, { token: () => jwt(users.shift()) })
  const events = client.follow()
  send({ revision: 1, changes: [{ op: 'insert' }] })
  await events.next()
  await client.token(await client.token())
  send({ revision: 2, changes: [{ op: 'insert' }] })
  await assert.rejects(events.next(), { code: 'signed-out' })
})

for (const [name, before, after, between, continues] of [
  ['a rotation of a plain token', 'a.1', 'b.2', () => undefined, true],
  ['forgetToken and another plain token', 'a.1', 'b.2', client => client.forgetToken(), false],
  ['a plain token in place of a JWT', jwt('ada'), 'b.2', () => undefined, false],
  ['a JWT in place of a plain token', 'a.1', jwt('bob'), () => undefined, false],
]) {
  test(`a list ${continues ? 'continues' : 'ends'} after ${name}`, async () => {
    let token = before
    const fetch = async () => Response.json({ items: [{}], next: 'k' })
    const { client } = open(undefined, { currentToken: () => token, fetch })
    const rows = client.kv.list()
    await rows.next()
    between(client)
    token = after
    assert.equal(await rows.next().then(() => 'row', error => error.code), continues ? 'row' : 'signed-out')
  })
}

test('a plain token\'s lock does not pass to the token after a sign-out', async () => {
  let token = 'a.1'
  const fetch = async () => Response.json({ fence: 1, lease: 1 })
  const lock = await open(undefined, { currentToken: () => token, fetch }).client.lock('job', { ttl: 600_000 })
  for (token of [null, 'b.2']) await assert.rejects(lock.release(), { code: 'signed-out' })
})

test('a write is never retried as another user', async () => {
  let user = jwt('ada')
  const { client, sent } = open(() => Promise.reject(new TypeError(user = jwt('bob'))), { currentToken: () => user })
  await assert.rejects(client.kv.put('k', 'v'), { code: 'outcome-unknown' })
  assert.deepEqual(sent, ['ada'])
})

for (const next of [null, jwt('bob')]) {
  test(`a feed shows nothing once ${next ? 'another user has signed in' : 'its user has signed out'}`, async () => {
    let user = jwt('ada')
    const { response, send } = feed()
    const events = open(() => response, { currentToken: () => user }).client.follow()
    send({ revision: 1, changes: [{ op: 'insert' }] })
    await events.next()
    user = next
    send({ revision: 2, changes: [{ op: 'insert' }] })
    await assert.rejects(events.next(), { code: 'signed-out' })
  })
}

test('a feed shows no event that arrived before its user left', async () => {
  let user = jwt('ada')
  const lines = [1, 2].map(revision => `${JSON.stringify({ revision, changes: [{ op: 'insert' }] })}\n`).join('')
  const events = open(() => new Response(lines), { currentToken: () => user }).client.follow()
  await events.next()
  user = jwt('bob')
  await assert.rejects(events.next(), { code: 'signed-out' })
})

const throwing = () => Promise.reject(new Error('login required'))

for (const option of ['token', 'currentToken']) {
  test(`a feed ends after forgetToken, although ${option} only throws`, async () => {
    let callback = () => jwt('ada')
    const { response, send } = feed()
    const { client } = open(() => response, { [option]: () => callback() })
    const events = client.follow()
    send({ revision: 1, changes: [{ op: 'insert' }] })
    await events.next()
    callback = throwing
    client.forgetToken()
    send({ revision: 2, changes: [{ op: 'insert' }] })
    await assert.rejects(events.next(), { code: 'signed-out' })
    assert.equal(client.status, 'signed-out')
  })

  test(`a write that waits for ${option} is not sent as the next user`, async () => {
    let [user, finish] = ['ada']
    const callback = () => finish ? jwt(user) : new Promise(resolve => finish = () => resolve(jwt('ada')))
    const { client, sent } = open(ok, { [option]: callback })
    const asked = client.token()
    await turn()
    const put = client.kv.put('k', 'v')
    user = 'bob'
    if (option === 'token') client.forgetToken()
    finish()
    await assert.rejects(put, { code: 'signed-out', outcome: 'not-applied' })
    await asked
    assert.deepEqual(sent, [])
  })
}

test('a feed shows nothing while currentToken throws, and misses nothing', async () => {
  let callback = () => jwt('ada')
  const feeds = [feed(), feed()]
  const onStatus = status => status === 'no-token' && (callback = () => jwt('ada'))
  const { client, sent } = open(() => feeds[sent.length - 1].response, { currentToken: () => callback(), onStatus })
  const events = client.follow()
  feeds[0].send({ revision: 1, changes: [{ op: 'insert' }] })
  await events.next()
  callback = throwing
  feeds.forEach(({ send }, at) => send({ revision: 2, changes: [{ op: 'insert', key: at }] }))
  assert.equal((await events.next()).value.changes[0].key, 1)
  await events.return()
})

test('the next user gets no response of the last', async () => {
  let user
  const { client } = open(() => (user = 'bob') && ok(), { currentToken: () => jwt(user) })
  user = 'ada'
  await assert.rejects(client.kv.get('k'), { code: 'signed-out', outcome: 'not-applied' })
  user = 'ada'
  await assert.rejects(client.kv.put('k', 'v'), { code: 'signed-out', outcome: 'applied' })
})

test('a list fetches no page as the next user', async () => {
  let user = 'ada'
  const { client, sent } = open(() => Response.json({ items: [{}], next: 'k' }), { currentToken: () => jwt(user) })
  const rows = client.kv.list()
  await rows.next()
  user = 'bob'
  await assert.rejects(rows.next(), { code: 'signed-out' })
  assert.deepEqual(sent, ['ada'])
})

test('a lock is lost with its user, and the next user neither renews nor releases it', async () => {
  let user = jwt('ada')
  const { client, sent } = open(() => Response.json({ fence: 1, lease: 1 }), { currentToken: () => user })
  const lock = await client.lock('job', { ttl: 900 })
  user = jwt('bob')
  await once(lock.lost, 'abort')
  await assert.rejects(lock.release(), { code: 'signed-out' })
  assert.ok(!sent.includes('bob'))
})

for (const option of ['token', 'currentToken']) {
  test(`with ${option}, a write under a lock is sent only as the lock's user`, async () => {
    let user = jwt('ada')
    const { client, sent } = open(() => Response.json({ fence: 1, lease: 1 }), { [option]: () => user })
    const options = { ttl: 600_000 }
    const locks = [await client.lock('job', options), await client.elections.campaign('chair', 'ada', options)]
    await client.kv.put('k', 'v', { lock: locks[0] })
    assert.equal(sent.splice(0).at(-1), 'ada')

    user = jwt('bob')
    client.forgetToken()
    for (const lock of locks) {
      const refusal = { code: 'signed-out', outcome: 'not-applied' }
      await assert.rejects(client.kv.put('k', 'v', { lock }), refusal)
      await assert.rejects(client.request('POST', '/v1/txn', { body: {}, lock: { ...lock } }), refusal)
      await assert.rejects(client.table('t').update('k', () => ({}), { lock }), refusal)
      await client.as(jwt('cy')).kv.put('k', 'v', { lock })
    }

    // Bob has only read the row of the update.
    assert.deepEqual(sent, ['bob', 'cy', 'bob', 'cy'])
    await Promise.all(locks.map(lock => lock[Symbol.asyncDispose]()))
  })
}

test('a wait for a lock does not pass to the next user', async () => {
  let user = jwt('ada')
  const held = () => (user = jwt('bob')) && problem(409, 'held')
  const { client, sent } = open(held, { currentToken: () => user })
  await assert.rejects(client.lock('job'), { code: 'signed-out' })
  await turn()
  assert.deepEqual(sent, ['ada'])
})

test('a feed tells that its callback fails, and that no node responds', async () => {
  const [end, statuses] = [new AbortController(), []]
  const token = () => statuses.length === 0 ? Promise.reject(new Error('down')) : jwt('ada')
  const onStatus = status => statuses.push(status) === 2 && end.abort()
  await open(() => Promise.reject(new TypeError()), { token, onStatus }).client.follow({ signal: end.signal }).next()
  assert.deepEqual(statuses, ['no-token', 'offline'])
})

test('an idle feed probes no node until a notice says that its node has no leader', async () => {
  const feeds = { a: feed(), b: feed() }
  const { client, probed } = open((_, __, node) => feeds[node].response, { token: jwt('ada'), silenceTimeout: 100 })
  const next = client.follow().next()
  await new Promise(resolve => setTimeout(resolve, 300))
  assert.deepEqual(probed, [])
  feeds.a.send({ event: 'progress', revision: 1, noLeader: true })
  feeds.b.send({ revision: 2, changes: [{ op: 'insert' }] })
  assert.equal((await next).value.revision, 2)
})

for (const option of ['token', 'currentToken']) {
  test(`${option} replaces a JWT from a cache at its exp, by the clock of the nodes`, async t => {
    const nodeTime = () => Date.now() + 86_400_000
    let time = Date.now()
    t.mock.method(Date, 'now', () => time)
    let cached = jwt('old', nodeTime() / 1000 - 3500)
    const callback = ({ rejected }) => cached = rejected ? jwt('new', nodeTime() / 1000) : cached
    const respond = () => Response.json({}, { headers: { Date: new Date(nodeTime()).toUTCString() } })
    const { client } = open(respond, { [option]: callback })
    await client.kv.put('k', 'v')
    time += 102_000
    assert.equal(subOf(await client.token()), 'new')
  })
}

test('a clock that is ahead costs one more renewal', async () => {
  let calls = 0
  const { client } = open(ok, { token: () => jwt(++calls, Date.now() / 1000 - 86_400) })
  assert.deepEqual([subOf(await client.token()), subOf(await client.token())], [2, 2])
})

test('a JWT whose key is unknown is replaced once', async () => {
  const unknown = () => problem(503, 'not-caught-up', { detail: 'the JWT\'s key is unknown', retryable: true })
  const old = jwt('ada')
  const token = ({ rejected }) => rejected ? jwt('ada') : old
  const { client, sent } = open(jwt => jwt === old ? unknown() : ok(), { token })
  await client.kv.get('k')
  assert.deepEqual(sent, ['ada', 'ada'])
})
