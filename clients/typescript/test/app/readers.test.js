// Where `readFrom` sends reads. The nodes are scripted, and the tests move the clock.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate, setTimeout } from 'node:timers/promises'
import { RaftCluster } from 'raftcluster'

function cluster(t, readFrom, nodes = ['http://a']) {
  const it = { now: 0, leader: 'b', members: { a: {}, b: {}, c: {} }, sent: [], busy: 0, mayList: true }
  t.mock.method(performance, 'now', () => it.now)
  async function fetch(target, init) {
    const { hostname: node, pathname: path } = new URL(target)
    const { isDown, isUnready, isFar, history = 'A', hold } = it.members[node]
    it.sent.push({ node, path, token: init.headers?.get('Authorization') })
    if (isDown) throw new TypeError('fetch failed')
    if (isFar && path === '/readyz') {
      it.busy++
      await setTimeout(5)
      it.now += 16
      it.busy--
    }
    const headers = { 'Raft-Node': node, 'Raft-Leader': it.leader, 'Raft-Session': history.repeat(40) }
    if (path === '/readyz') return { ok: !isUnready, headers: new Headers(headers), text: () => '' }
    if (path !== '/v1/cluster') return new Response(await hold ?? node, { headers })
    if (!it.mayList) return Response.json({ code: 'forbidden', outcome: 'not-applied' }, { status: 403, headers })
    const members = Object.keys(it.members).map(id => ({ id, url: `http://${id}` }))
    return Response.json({ members, leader: { id: it.leader } }, { headers })
  }
  it.client = new RaftCluster({ nodes, readFrom, fetch, token: 'secret', timeout: 1e6, silenceTimeout: 1e6 })
  it.read = async () => (await it.client.kv.get('k')).value

  /** The nodes that serve reads once a survey has ended. */
  it.readers = async () => {
    await it.read()
    do await setImmediate()
    while (it.busy > 0)
    const served = new Set()
    for (let count = 0; count < 100; count++) served.add(await it.read())
    return [...served].sort().join('')
  }
  return it
}

for (const [readFrom, readers] of [[undefined, 'a'], ['leader', 'b'], ['listed', 'ac'], ['nearest', 'abc']]) {
  test(`readFrom ${readFrom} reads at ${readers}`, async t => {
    assert.equal(await cluster(t, readFrom, ['http://a', 'http://c']).readers(), readers)
  })
}

for (const state of [{ isFar: true }, { isUnready: true }, { isDown: true }, { history: 'B' }]) {
  test(`a member with ${Object.keys(state)} gets no read and no token`, async t => {
    const it = cluster(t, 'nearest')
    it.members.c = state
    assert.equal(await it.readers(), 'ab')
    assert.deepEqual(it.sent.filter(({ node, token }) => node === 'c' && token), [])
  })
}

test('reads follow members that come, fail and are taken over', async t => {
  const it = cluster(t, 'nearest')
  await it.readers()
  Object.assign(it.members, { b: { isDown: true }, c: { history: 'B' }, d: {} })
  assert.equal(await it.readers(), 'a')
  it.now += 2000
  assert.equal(await it.readers(), 'ad')
  it.members.e = {}
  it.now += 30_000
  assert.equal(await it.readers(), 'ade')
})

test('reads leave the members of a cluster that the listed node has left', async t => {
  const it = cluster(t, 'nearest')
  await it.readers()
  it.members.a.history = 'B'
  it.mayList = false
  it.now += 30_000
  assert.equal(await it.readers(), 'a')
})

test('reads follow a new leader', async t => {
  const it = cluster(t, 'leader')
  assert.equal(await it.read(), 'b')
  it.leader = 'c'
  await it.read()
  it.now += 2000
  assert.equal(await it.readers(), 'c')
})

test('a node that holds a read gets no second one', async t => {
  const it = cluster(t, 'nearest')
  await it.readers()
  let release
  it.members.c.hold = new Promise(resolve => release = resolve)
  const reads = []
  for (let count = 0; count < 100; count++) await Promise.race([reads[count] = it.read(), setImmediate()])
  release()
  assert.equal((await Promise.all(reads)).filter(node => node === 'c').length, 1)
})

test('a token that may not list the members asks once, and reads at the listed nodes', async t => {
  const it = Object.assign(cluster(t, 'nearest', ['http://a', 'http://c']), { mayList: false })
  await it.readers()
  it.now += 30_000
  assert.deepEqual([await it.readers(), it.sent.filter(({ path }) => path === '/v1/cluster').length], ['ac', 1])
})

test('a client with TLS uses no address without it', async t => {
  assert.equal(await cluster(t, 'nearest', ['https://a']).readers(), 'a')
})

test('an unknown readFrom is rejected', t => assert.throws(() => cluster(t, 'near'), RangeError))
