// The connections of Node.js, against local servers that offer HTTP/2 over TLS as a node does.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createSecureServer } from 'node:http2'
import { test } from 'node:test'
import { setDefaultCACertificates } from 'node:tls'
import { RaftCluster } from 'raftcluster'

const request = 'req -x509 -newkey ed25519 -nodes -keyout - -subj /CN=test -addext subjectAltName=IP:127.0.0.1'
const certify = () => spawnSync('openssl', request.split(' '), { encoding: 'utf8' })
const [{ stdout: pem, error }, { stdout: ca }] = [certify(), certify()]
const skip = error && 'needs openssl'
if (!skip) setDefaultCACertificates([pem])

const trusted = () => createSecureServer({ key: pem, cert: pem, allowHTTP1: true })

/** Starts a server, and returns its URL. By default only the option `ca` makes its certificate trusted. */
async function start(context, respond, server = createSecureServer({ key: ca, cert: ca, allowHTTP1: true })) {
  const sockets = []
  server.on('request', respond).on('connection', socket => sockets.push(socket))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  context.after(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return `https://127.0.0.1:${server.address().port}`
}

/** A balancer that passes TLS through: each connection leads to one node. `freeze` silences those that are open. */
async function startBalancer(context) {
  const [ports, frozen] = [[], new Set()]
  const server = trusted().on('connection', socket => ports.push(socket.remotePort))
  const nodes = await start(context, ({ socket }, response) => {
    if (!frozen.has(socket.remotePort)) response.writeHead(200, { ETag: '"1"' }).end('{"revision":1}')
  }, server)
  return { nodes, freeze: () => ports.forEach(port => frozen.add(port)) }
}

/** A client whose connection leads to a frozen node. */
async function openFrozen(context) {
  const { nodes, freeze } = await startBalancer(context)
  const client = new RaftCluster({ nodes, silenceTimeout: 100, timeout: 30_000 })
  await client.kv.get('k')

  // A connection is free for the next request only after this turn.
  await new Promise(setImmediate)
  freeze()
  return client
}

test('a read over TLS escapes a frozen node behind a balancer', { skip }, async context => {
  const client = await openFrozen(context)
  assert.equal((await client.kv.get('k')).revision, 1)
})

test('a write over TLS does not follow a late one into its connection', { skip }, async context => {
  const view = (await openFrozen(context)).as('token')
  await Promise.allSettled([view.kv.put('k', 'late', { timeout: 200 })])
  assert.equal((await view.kv.put('k', 'v')).revision, 1)
})

test('requests go through the global agent of the program', { skip }, async context => {
  const { nodes } = await startBalancer(context)
  const client = new RaftCluster({ nodes })
  await client.kv.put('k', 'v')
  const dispatch = context.mock.method(globalThis[Symbol.for('undici.globalDispatcher.2')], 'dispatch')
  await client.kv.put('k', 'v')
  assert.equal(dispatch.mock.calls[0].arguments[0].path, '/v1/kv/k')
})

test('a fetch of the caller gets no dispatcher that could replace its own', async () => {
  const fetch = async (_, init) => Response.json({ revision: 'dispatcher' in init ? 0 : 1 })
  assert.equal((await new RaftCluster({ nodes: 'https://a', fetch }).kv.put('k', 'v')).revision, 1)
})

async function echo(request, response) {
  const body = Buffer.concat(await Array.fromAsync(request)).toString()
  response.end(JSON.stringify({ body, authorization: request.headers.authorization, port: request.socket.remotePort }))
}

test('a client and its views trust the option ca', { skip }, async context => {
  const client = new RaftCluster({ nodes: await start(context, echo), ca: [pem, Buffer.from(ca)] })
  const first = await client.kv.put('k', 'é')
  await new Promise(setImmediate)
  const second = await client.as('ada').request('DELETE', '/v1/x', { body: 'é' })
  assert.deepEqual([first.body, second], ['é', { body: '"é"', authorization: 'Bearer ada', port: first.port }])
})

test('with the option ca, a feed streams and a wait may end empty', { skip }, async context => {
  let closed
  const nodes = await start(context, (request, response) => {
    if (request.url.includes('wait=')) return response.writeHead(204).end()
    closed = once(response, 'close')
    response.write('{"revision":1,"changes":[{"op":"insert"}]}\n')
  })
  const client = new RaftCluster({ nodes, ca })
  assert.equal(await client.request('GET', '/v1/changes?wait=1s'), undefined)
  const feed = client.follow()
  assert.equal((await feed.next()).value.revision, 1)
  await feed.return()
  await closed
})

const forever = { timeout: Infinity }
for (const [name, options, plain] of [
  ['an unknown CA', {}],
  ['another CA than the option\'s', { ca: pem }],
  ['a node without TLS', {}, true],
  ['a node without TLS, and the option ca', { ca }, true],
]) {
  test(`a call fails at once with ${name}`, { skip }, async context => {
    const nodes = await Promise.all([1, 2].map(() => start(context, assert.fail, plain && createServer())))
    const client = new RaftCluster({ nodes, ...forever, ...options })
    const failure = { code: 'handshake-failed', outcome: 'not-applied', message: /the option ca/ }
    await assert.rejects(client.kv.put('k', 'v'), failure)
    await assert.rejects(client.follow().next(), failure)
    await assert.rejects(client.lock('job'), failure)
    await assert.rejects(client.subscription('jobs').take(forever).next(), failure)
  })
}

test('a client leaves the one node whose certificate is wrong', { skip }, async context => {
  const nodes = [await start(context, assert.fail), (await startBalancer(context)).nodes]
  assert.equal((await new RaftCluster({ nodes }).kv.put('k', 'v')).revision, 1)
})

for (const [name, options] of [['', {}], [', with the option ca', { ca: pem }]]) {
  test(`a reset leaves a write unknown only after the handshake${name}`, { skip }, async context => {
    const forbidden = JSON.stringify({ status: 403, code: 'forbidden', detail: '', outcome: 'not-applied' })
    const last = await start(context, (_, response) => response.writeHead(403).end(forbidden), trusted())
    const early = await start(context, assert.fail, createServer().on('connection', socket => socket.destroy()))
    const late = await start(context, ({ socket }) => socket.destroy(), trusted())
    const put = first => new RaftCluster({ nodes: [first, last], ...forever, ...options }).kv.put('k', 'v')
    await assert.rejects(put(early), { code: 'forbidden', outcome: 'not-applied' })
    await assert.rejects(put(late), { outcome: 'unknown' })
  })
}

test('the option ca is never ignored', { skip }, () => {
  for (const wrong of ['certs/ca.crt', [ca, 'certs/ca.crt'], []]) {
    assert.throws(() => new RaftCluster({ nodes: 'https://a', ca: wrong }), /not its path/)
  }
  assert.throws(() => new RaftCluster({ nodes: 'https://a', ca, fetch }), /not both/)
  assert.throws(() => new RaftCluster({ nodes: ['https://a', 'http://b'], ca }), /must begin with https/)
})
