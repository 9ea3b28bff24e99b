// The global fetch of Node.js, against local servers that offer HTTP/2 over TLS as a node does.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { createSecureServer } from 'node:http2'
import { test } from 'node:test'
import { setDefaultCACertificates } from 'node:tls'
import { RaftCluster } from 'raftcluster'

const request = 'req -x509 -newkey ed25519 -nodes -keyout - -subj /CN=test -addext subjectAltName=IP:127.0.0.1'
const { stdout: pem, error } = spawnSync('openssl', request.split(' '), { encoding: 'utf8' })
const skip = error && 'needs openssl'
if (!skip) setDefaultCACertificates([pem])

/** A balancer that passes TLS through: each connection leads to one node. `freeze` silences those that are open. */
async function startBalancer(context) {
  const [sockets, frozen] = [[], new Set()]
  const server = createSecureServer({ key: pem, cert: pem, allowHTTP1: true }, ({ socket }, response) => {
    if (!frozen.has(socket.remotePort)) response.writeHead(200, { ETag: '"1"' }).end('{"revision":1}')
  })
  await once(server.on('connection', socket => sockets.push(socket)).listen(0, '127.0.0.1'), 'listening')
  context.after(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  const freeze = () => sockets.forEach(socket => frozen.add(socket.remotePort))
  return { nodes: `https://127.0.0.1:${server.address().port}`, freeze }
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
