// It runs in Node.js and in a page, so it imports nothing else. `control` acts on the cluster.
import { RaftCluster } from 'raftcluster'

const TIMEOUT = 120_000

function equal(actual, expected) {
  const [one, other] = [JSON.stringify(actual), JSON.stringify(expected)]
  if (one !== other) throw new Error(`expected ${other}, but got ${one}`)
}

const codeOf = call => call.then(() => 'no error', error => error.code ?? error.message)

async function all(items) {
  const list = []
  for await (const item of items) list.push(item)
  return list
}

async function until(isMet) {
  for (const startedAt = Date.now(); !await isMet();) {
    if (Date.now() - startedAt > TIMEOUT) throw new Error(`never true: ${isMet}`)
    await new Promise(resolve => setTimeout(resolve, 20))
  }
}

async function rows({ client, name }) {
  const table = client.table(name)
  await table.define({ columns: [{ name: 'title', type: 'string' }, { name: 'count', type: 'number', default: 0 }] })
  const odd = 'a/../b ?#%+é😀'
  const { revision } = await table.put(odd, { title: 'tea' }, { ifRevision: 0 })
  equal(await table.get(odd), { key: odd, value: { title: 'tea', count: 0 }, revision })
  equal(await codeOf(table.put(odd, { title: 'jam' }, { ifRevision: 0 })), 'precondition-failed')
  await table.patch(odd, { count: 2 }, { ifRevision: revision })
  equal((await table.get(odd, { consistency: 'session' })).value.count, 2)
  equal(await codeOf(table.patch('none', { count: 1 })), 'absent')
  equal(await codeOf(table.put('k', { tilte: 'tea' })), 'malformed')
  equal(await codeOf(client.table('none').get('k')), 'table-absent')
  for (const count of [1, 2, 3]) await table.insert({ title: 'new', count })
  equal((await all(table.list({ pageSize: 1, where: ['count:ge:2', 'title:eq:new'] }))).length, 2)
  const level = await all(table.list({ prefix: 'a/', separator: '/' }))
  equal(level.map(item => [item.key, item.folder]), [['a/../', true]])
  equal([await table.count(), await table.delete(odd), await table.delete(odd)], [4, true, false])
  const changes = await all(table.history(odd))
  equal(changes.map(({ op, value }) => [op, value?.count]), [['delete', undefined], ['update', 2], ['insert', 0]])
  equal((await table.historyPage(odd, { revision })).items.map(item => item.revision), [revision])
  equal(await table.get(odd), undefined)

  await client.kv.put(name, Uint8Array.of(0, 255), { ttl: 600_000 })
  equal([...(await client.kv.getBytes(name)).value], [0, 255])
  const swap = { if: [{ key: name, exists: true }], then: [{ op: 'put', key: name, value: 'é' }] }
  equal([(await client.transact(swap)).succeeded, (await client.kv.get(name)).value], [true, 'é'])
  equal((await all(client.kv.history(name))).map(item => item.value ?? item.value64), ['é', 'AP8='])
  equal((await client.request('GET', `/v1/tables/${name}`)).name, name)

  const carts = client.table(`${name}_carts`)
  await carts.define({ leaderless: {} })
  await carts.put('a', { title: 'tea' })
  equal([(await carts.get('a')).value, await carts.delete('a')], [{ title: 'tea' }, true])
}

async function indexes({ client, name }) {
  const orders = client.table(name, { dates: ['placed'] })
  const time = { name: 'placed', type: 'string', format: 'date-time' }
  await orders.define({ columns: [{ name: 'customer', type: 'string' }, time] })
  const day = number => new Date(Date.UTC(2027, 2, number))
  const rows = [['a/1', 'null', 3], ['a/2', 'null', 1], ['a/3', 'null', 2], ['b/1', '7', 2]]
  await client.transact({ then: rows.map(([key, customer, at]) => orders.row(key).put({ customer, placed: day(at) })) })
  equal((await orders.indexes.create('newest', { columns: ['customer', 'placed'] })).state, 'ready')

  const range = { index: 'newest', where: [['customer', 'eq', 'null'], ['placed', 'ge', day(2)]] }
  const first = await orders.page({ ...range, order: 'desc', pageSize: 1 })
  const second = await orders.page({ ...range, order: 'desc', pageSize: 2, after: first.next })
  equal(
    [...first.items, ...second.items].map(({ key, value }) => [key, value.placed.getUTCDate()]),
    [['a/1', 3], ['a/3', 2]],
  )
  equal([second.next, await orders.count(range), await orders.count({ prefix: 'a/', start: 'a/2' })], [undefined, 2, 2])
  equal(await orders.count({ where: [['customer', 'in', ['7', 'null","7']], ['placed', 'in', [day(2), day(3)]]] }), 1)
  equal(await orders.count({ where: [['customer', 'prefix', 'nu']] }), 3)
  equal(await codeOf(orders.count({ where: [['placed', 'in', [undefined]]] })), 'JSON has no value for undefined.')
  const listed = { if: [orders.row('b/1').where('customer', 'in', ['7', '8'])], then: [orders.row('none').delete()] }
  equal((await client.transact(listed)).succeeded, true)
  const [latest] = (await orders.page({ sort: 'placed', order: 'desc', prefix: 'a/', columns: ['placed'] })).items
  equal([latest.key, Object.keys(latest.columns), latest.columns.placed.getUTCDate()], ['a/1', ['placed'], 3])
  equal('value' in latest, false)
  equal((await orders.get('b/1')).value.placed.getTime(), day(2).getTime())
  equal(await codeOf(orders.patch('b/1', { placed: new Date('soon') })), 'JSON has no value for Invalid Date.')
  equal(await codeOf(orders.count({ where: [['customer', 'eq', undefined]] })), 'JSON has no value for undefined.')

  equal(await codeOf(orders.indexes.create('one', { columns: ['customer'], unique: true })), 'index-failed')
  equal([await orders.indexes.drop('one'), await orders.indexes.drop('one')], [true, false])
  await orders.addColumn({ name: 'number', type: 'number', nullable: true })
  await orders.indexes.create('number', { columns: ['number'], unique: true })
  const [one, other] = [orders.row('a/1'), orders.row('b/1')]
  const numbered = { if: [one.exists(), one.where('placed', 'eq', day(3))], then: [one.patch({ number: 1 })] }
  equal((await client.transact(numbered)).succeeded, true)
  const taken = await client.transact({ then: [other.patch({ number: 1 })] }).catch(error => error)
  equal([taken.code, taken.outcome, taken.problem.indexName], ['unique-violation', 'not-applied', 'number'])
  const { revision } = await orders.get('a/1')
  await client.transact({ if: [one.atRevision(revision)], then: [one.add('number', 1), other.delete()] })
  equal([(await orders.get('a/1')).value.number, await orders.get('b/1')], [2, undefined])
  await orders.indexes.drop('number')
  equal((await orders.dropColumn('number')).columns.map(column => column.name), ['customer', 'placed'])
  equal((await orders.indexes.list()).map(index => index.name), ['newest'])

  const paid = { name: 'paid', type: 'boolean', default: false }
  const wider = { columns: [paid], indexes: [{ name: 'paid', columns: ['paid'] }] }
  const kindsOf = async options => (await orders.ensure(wider, options)).changes.map(change => change.kind)
  const kinds = ['column-added', 'table-protected', 'index-created']
  equal([await kindsOf({ dryRun: true }), await kindsOf(), await kindsOf()], [kinds, kinds, []])
  equal(await codeOf(orders.ensure({ columns: [{ name: 'paid', type: 'string' }] })), 'table-conflict')
}

async function updates({ client, name }) {
  const table = client.table(name)
  await table.define({ columns: [{ name: 'n', type: 'number', default: 0 }, { name: 'more', type: 'any' }] })
  equal((await table.update('k', () => ({ more: { lines: [{ count: 1 }, 2], note: 'a' } }))).value.n, 0)
  await table.update('k', row => row, { ttl: 600_000 })
  const [{ lease }] = (await table.page()).items
  await Promise.all(Array.from({ length: 8 }, () => table.update('k', row => void row.n++)))
  await table.patch('k', steps => steps.set(['more', 'lines', 0, 'count'], null).remove(['more', 'note']))
  await client.transact({ then: [table.row('k').patch(steps => steps.remove(['more', 'lines', 1]))] })
  await table.patch('k', () => undefined)
  const [row] = (await table.page()).items
  equal([row.value, lease > 0, row.lease], [{ n: 8, more: { lines: [{ count: null }] } }, true, lease])
  equal(await codeOf(table.patch('k', steps => steps.set(['more', 'lines', 5], 1))), 'conflict')

  const carts = client.table(`${name}_carts`)
  await carts.define({ leaderless: {} })
  await carts.put('a', { n: 1 })
  for (const key of ['a', 'b']) equal(await codeOf(carts.update(key, () => ({ n: 2 }))), 'malformed')
  equal([(await carts.get('a')).value, await carts.get('b')], [{ n: 1 }, undefined])
}

/** The node keeps the digits that a double would lose. */
async function numbers({ client, name }) {
  const table = client.table(name)
  await table.define({ columns: ['id', 'share', 'likes'].map(column => ({ name: column, type: 'number' })) })
  const [id, share] = [1234567890123456789n, '33.333333333333333333333333333']
  await table.put('k', { id, share: JSON.rawJSON(share), likes: 0 })
  await table.put('k', { ...(await table.get('k')).value, likes: 1 })
  await table.update('k', row => void row.likes++)
  const [{ value }] = (await table.page({ where: [['id', 'eq', id]] })).items
  equal([value.id === id, value.share.rawJSON, value.likes], [true, share, 2])
}

async function leases({ client, name }) {
  const [{ kv, leases }, key] = [client, `${name}/web`]
  {
    await using lease = await leases.hold(TIMEOUT, { owner: 'web' })
    await kv.put(key, 'up', { lease: lease.id })
    const { owner, rows } = await leases.get(lease.id)
    equal([owner, rows.map(row => row.key)], ['web', [key]])
  }
  equal(await kv.get(key), undefined)

  const taken = await leases.hold(1500)
  await leases.revoke(taken.id)
  await until(() => taken.lost.aborted)
  equal([await taken.revoke(), await leases.get(taken.id)], [false, undefined])
  const { id } = await leases.grant(TIMEOUT)
  equal([await leases.keepAlive(id), await leases.revoke(id), await leases.keepAlive(id)], [true, true, false])

  const hasLease = async () => (await kv.page({ prefix: key })).items[0].lease > 0
  await kv.put(key, 'up', { ttl: TIMEOUT })
  await kv.touch(key, Infinity)
  equal([await hasLease(), (await kv.get(key)).value], [false, 'up'])
  await kv.touch(key, 1000)
  await until(async () => await kv.get(key) === undefined)
  equal(await codeOf(kv.touch(key, 1000)), 'absent')
}

async function elections({ client: { elections }, name }) {
  const observer = elections.observe(name)
  const next = async () => (await observer.next()).value?.value
  equal(await next(), undefined)
  const first = await elections.campaign(name, 'a', { ttl: TIMEOUT })
  equal([await next(), await codeOf(elections.campaign(name, 'c', { wait: 0 }))], ['a', 'held'])
  const waiting = elections.campaign(name, 'b', { ttl: TIMEOUT })
  await first.proclaim('a2')
  equal(await next(), 'a2')
  await first.resign()
  {
    await using second = await waiting
    equal([second.fence > first.fence, await next()], [true, 'b'])
    equal(['fenced', 'lease-absent'].includes(await codeOf(first.proclaim('late'))), true)
    equal((await elections.getLeader(name)).value, 'b')
  }
  equal([await next(), await elections.getLeader(name)], [undefined, undefined])
  await observer.return()
}

async function workers({ client, name }) {
  const [table, jobs] = [client.table(name), client.subscription(name)]
  await table.define()
  await jobs.define({ table: name, on: ['insert'], retries: ['1ms'] })
  for (const key of ['fine', 'busy', 'crash']) await table.put(key, { key })
  const attempts = []
  async function work() {
    for await (const job of jobs.take({ worker: 'w' })) {
      attempts.push(`${job.value.key} ${job.attempt}`)
      if (job.key === 'busy' && job.attempt === 1) job.again({ after: 0, why: 'the printer is busy' })
      if (job.key === 'crash' && job.attempt === 1) throw new Error('crash')
      if (attempts.length === 5) return equal(await job.done(), true)
    }
  }
  equal([await codeOf(work()), await codeOf(work())], ['crash', 'no error'])
  equal(attempts.sort(), ['busy 1', 'busy 2', 'crash 1', 'crash 2', 'fine 1'])

  const path = `/v1/subscriptions/${name}`
  const taking = client.request('POST', `${path}/take?worker=w&wait=100s`)
  const { revision } = await table.put('late', {})
  const { claim, events: [{ id, key }] } = await taking
  await client.request('POST', `${path}/settle`, { body: { claim, release: [id] } })
  equal(await client.request('GET', `/v1/changes?table=${name}&from=${revision + 1}&wait=200ms`), undefined)

  const end = new AbortController()
  for await (const batch of jobs.takeBatches({ signal: end.signal })) end.abort(equal(batch.map(job => job.key), [key]))
  equal([(await jobs.get()).claimed, await jobs.delete(), await jobs.get()], [0, true, undefined])
  equal(await codeOf(jobs.take().next()), 'absent')
}

async function locks({ client, name }) {
  const job = `${name}/a job;é`
  const lock = await client.lock(job, { ttl: TIMEOUT, guard: [`${name}/`] })
  equal(await codeOf(client.lock(job, { wait: 0 })), 'held')
  equal(await codeOf(client.lock(job, { wait: 200 })), 'held')
  equal(await codeOf(client.kv.put(`${name}/k`, 'v')), 'fenced')
  await client.kv.put(`${name}/k`, 'v', { lock })

  const waiters = async () => (await client.request('GET', `/v1/locks/${encodeURIComponent(job)}`)).waiters.length
  const end = new AbortController()
  const aborted = codeOf(client.lock(job, { signal: end.signal }))
  await until(async () => await waiters() === 1)
  end.abort()
  equal(await aborted, 'aborted')
  await until(async () => await waiters() === 0)

  const waiting = client.lock(job, { ttl: 1500 })
  await lock.release()
  const next = await waiting
  equal([next.fence > lock.fence, lock.lost.aborted], [true, false])
  equal(await codeOf(client.kv.put(`${name}/k`, 'v', { lock })), 'fenced')
  await client.request('DELETE', `/v1/locks/${encodeURIComponent(job)}?force=true`)
  await until(() => next.lost.aborted)
  await next.release()

  {
    await using scoped = await client.lock(job)
    await client.kv.put(`${name}/k`, 'v', { lock: scoped })
  }
  await (await client.lock(job, { wait: 0 })).release()
}

async function revokedToken({ nodes, control, name }) {
  const tokens = []
  const token = async () => tokens[tokens.push(await control('token', { role: 'write', on: [`kv/${name}/`] })) - 1]
  const client = new RaftCluster({ nodes, token, timeout: TIMEOUT })
  await client.kv.put(`${name}/a`, 'v')
  await control('request', 'DELETE', `/v1/tokens/${tokens[0].split('.')[0]}`)
  await until(async () => await client.kv.put(`${name}/a`, 'v') && tokens.length === 2)
  equal(await codeOf(client.kv.put('other', 'v')), 'forbidden')
}

/** A page must be allowed to read a 429 and its Retry-After. */
async function rateLimit({ nodes, control, name }) {
  const token = await control('token', { role: 'write', limits: { requests: 10 } })
  const pauses = []
  async function recordingFetch(target, init) {
    const response = await fetch(target, init)
    if (response.status === 429) pauses.push(Number(response.headers.get('Retry-After')))
    return response
  }
  const client = new RaftCluster({ nodes, token, timeout: TIMEOUT, fetch: recordingFetch })
  let added = 0
  for (; pauses.length === 0; added += 20) {
    await client.transact({ then: Array(20).fill({ op: 'add', key: name }) })
  }
  equal([pauses[0] > 0, Number((await client.kv.get(name)).value)], [true, added])
}

/** The client starts at the leader, with a feed, a worker, a lease, a lock, a waiter for it, and four writers. */
const failover = fault => async ({ client, control, name }) => {
  const end = new AbortController()
  const seen = []
  let isFollowing = false
  const following = (async () => {
    for await (const { changes, cursor } of client.follow({ table: 'kv', prefix: name, from: 0, signal: end.signal })) {
      isFollowing ||= cursor !== undefined
      seen.push(...changes.map(({ after }) => Number(after.value)))
    }
  })()
  await until(() => isFollowing)
  const [jobs, worked] = [client.subscription(name), new Set()]
  await jobs.define({ table: 'kv', prefix: name, claimFor: '5s' })
  const working = (async () => {
    for await (const job of jobs.take({ signal: end.signal })) worked.add(Number(job.value.value))
  })()
  const lease = await client.leases.hold(TIMEOUT)
  const lock = await client.lock(name, { ttl: TIMEOUT })
  const waiting = client.lock(name, { ttl: TIMEOUT })

  const counters = client.table(name)
  await counters.define()
  let [added, goal, slowest] = [0, Infinity, 0]
  const writers = Promise.all([1, 2, 3, 4].map(async () => {
    while (added < goal) {
      const startedAt = Date.now()
      await client.transact({ then: [{ op: 'add', key: name }] }, { lock })
      await counters.update('k', row => ({ n: (row?.n ?? 0) + 1 }))
      slowest = Math.max(slowest, Date.now() - startedAt)
      added++
    }
  }))
  await Promise.race([writers, until(() => added >= 20)])
  await control(fault)
  goal = added + 20
  await writers

  // Each write counted once, and the feed has each once and in order.
  equal([Number((await client.kv.get(name)).value), (await counters.get('k')).value.n], [added, added])
  await Promise.race([following, until(() => seen.length >= added)])
  equal(seen, Array.from({ length: added }, (_, at) => at + 1))

  // The worker may get a change twice, but none out of order.
  await Promise.race([working, until(() => worked.size >= added)])
  equal([...worked], seen)
  equal([lock.lost.aborted, lease.lost.aborted, await lease.revoke()], [false, false, true])
  await lock.release()
  await (await waiting).release()
  end.abort()
  await Promise.all([following, working])
  await jobs.delete()
  await control('heal')
  return `the slowest of ${added} writes took ${slowest} ms`
}

/** The client knows one node, and finds the others. */
async function nearest({ nodes, control, name }) {
  const served = new Set()
  const client = new RaftCluster({
    nodes: nodes[0],
    readFrom: 'nearest',
    token: await control('token', { role: 'write' }),
    timeout: TIMEOUT,
    fetch(url, init) {
      if (init.method === 'GET' && url.includes('/v1/kv/')) served.add(new URL(url).origin)
      return fetch(url, init)
    },
  })
  for (let value = 0; value < 30 || served.size < nodes.length; value++) {
    equal(value < 10_000, true)
    await client.kv.put(name, `${value}`)
    const feed = client.follow({ table: 'kv', prefix: name, from: 0 })
    const [row, first] = await Promise.all([client.kv.get(name, { consistency: 'session' }), feed.next()])
    equal([row.value, first.value.changes[0].after.value], [`${value}`, `${value}`])
    await feed.return()
  }
}

export async function runAll(platform, control) {
  const scenarios = {
    rows,
    indexes,
    updates,
    numbers,
    leases,
    elections,
    workers,
    locks,
    revokedToken,
    rateLimit,
    nearest,
    killedLeader: failover('kill'),
    frozenLeader: failover('freeze'),
  }
  const token = await control('token', { role: 'admin' })
  for (const [title, scenario] of Object.entries(scenarios)) {
    const nodes = await control('nodes')
    const client = new RaftCluster({ nodes, token, timeout: TIMEOUT })
    const remark = await scenario({ client, nodes, control, name: `${platform}_${title.toLowerCase()}` })
    await control('log', `ok: ${title} in ${platform}${remark ? `: ${remark}` : ''}`)
  }
}
