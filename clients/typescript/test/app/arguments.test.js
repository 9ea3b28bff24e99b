// Each public call gets values of every type. It must send what the caller meant, or throw before it sends anything.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inspect, isDeepStrictEqual } from 'node:util'
import * as exported from 'raftcluster'
import { nested, SAMPLES } from './values.js'

const { RaftCluster, Session } = exported

function open(options) {
  const sent = []
  async function fetch(target, { method, headers, body }) {
    // These differ from call to call.
    const shown = [...headers].filter(([name, value]) => name !== 'raft-wait' && !/^[\da-f]{32}$/.test(value))
    sent.push({ method, target: target.replace(/owner=\w+|wait=\d+/g, ''), headers: shown, body })
    const reply = { items: [], building: [], fence: 1, lease: 1, id: 1, revision: 1, changes: [{}], until: '1h' }
    if (target.includes('/take')) reply.events = [{ id: 'e' }]
    return new Response(`${JSON.stringify(reply)}\n`, { headers: { ETag: '"1"' } })
  }
  const client = new RaftCluster({ nodes: 'http://a', timeout: 100_000, fetch, ...options })
  const table = client.table('t')
  const [{ kv, leases, elections }, jobs] = [client, client.subscription('jobs')]
  const run = step => client.transact({ then: [step] })
  return { sent, client, table, kv, leases, elections, jobs, row: table.row('k'), run }
}

const first = async items => (await Promise.all([items.next(), items.return()]))[0]
const locked = async (client, ...args) => (await client.lock(...args)).release()
const ended = async holding => (await holding)[Symbol.asyncDispose]()

/** For each call, how to pass a value `v` as each of its arguments, and how to pass the options `o`. */
const CALLS = {
  'Rows.list': { options: ({ table }, o) => first(table.list(o)), takes: ['prefix', 'start', 'end', 'index', 'sort'] },
  'Rows.page': {
    options: ({ kv }, o) => kv.page(o),
    takes: ['prefix', 'separator', 'after', 'pageSize'],
    text: [({ table }, v) => table.page({ where: [[v, 'eq', 1]] })],
    json: [({ table }, v) => table.page({ where: [['c', 'eq', v]] })],
  },
  'Rows.count': { options: ({ table }, o) => table.count(o), takes: ['prefix'] },
  'Rows.delete': { text: [({ kv }, v) => kv.delete(v)], options: ({ table }, o) => table.delete('k', o) },
  'Rows.touch': { text: [({ kv }, v) => kv.touch(v, 1000)], options: ({ table }, o) => table.touch('k', 1000, o) },
  'KeyValues.get': { text: [({ kv }, v) => kv.get(v)], options: ({ kv }, o) => kv.get('k', o) },
  'KeyValues.getBytes': { text: [({ kv }, v) => kv.getBytes(v)], options: ({ kv }, o) => kv.getBytes('k', o) },
  'KeyValues.history': {
    text: [({ kv }, v) => first(kv.history(v))],
    options: ({ kv }, o) => first(kv.history('k', o)),
  },
  'KeyValues.historyPage': { text: [({ kv }, v) => kv.historyPage(v)], options: ({ kv }, o) => kv.historyPage('k', o) },
  'KeyValues.put': {
    text: [({ kv }, v) => kv.put(v, 'v')],
    body: [({ kv }, v) => kv.put('k', v)],
    options: ({ kv }, o) => kv.put('k', 'v', o),
    takes: ['ttl'],
  },
  'Table.get': { text: [({ table }, v) => table.get(v)], options: ({ table }, o) => table.get('k', o) },
  'Table.history': {
    text: [({ table }, v) => first(table.history(v))],
    options: ({ table }, o) => first(table.history('k', o)),
  },
  'Table.historyPage': {
    text: [({ table }, v) => table.historyPage(v)],
    options: ({ table }, o) => table.historyPage('k', o),
  },
  'Table.put': {
    text: [({ table }, v) => table.put(v, {})],
    json: [({ table }, v) => table.put('k', v)],
    options: ({ table }, o) => table.put('k', {}, o),
    takes: ['ttl'],
  },
  'Table.insert': { json: [({ table }, v) => table.insert(v)], options: ({ table }, o) => table.insert({}, o) },
  'Table.patch': {
    text: [({ table }, v) => table.patch(v, {})],
    json: [({ table }, v) => table.patch('k', { list: [v] })],
    options: ({ table }, o) => table.patch('k', {}, o),
  },
  'Table.update': {
    text: [({ table }, v) => table.update(v, () => ({}))],
    json: [
      ({ table }, v) => table.update('k', row => ({ ...row, list: [v] })),
      ({ table }, v) => table.update('k', row => void row.items.push(v)),
    ],
    options: ({ table }, o) => table.update('k', () => ({}), o),
    takes: ['ttl'],
  },
  'Table.ensure': { json: [({ table }, v) => table.ensure([v])], options: ({ table }, o) => table.ensure({}, o) },
  'Table.define': { json: [({ table }, v) => table.define([v])], options: ({ table }, o) => table.define({}, o) },
  'Table.addColumn': {
    text: [({ table }, name) => table.addColumn({ name })],
    json: [({ table }, v) => table.addColumn({ name: 'c', default: [v] })],
    options: ({ table }, o) => table.addColumn({ name: 'c' }, o),
  },
  'Table.dropColumn': {
    text: [({ table }, v) => table.dropColumn(v)],
    options: ({ table }, o) => table.dropColumn('c', o),
  },
  'Table.row': { textInJson: [({ table, run }, v) => run(table.row(v).put({}))] },
  'Indexes.create': {
    text: [({ table }, v) => table.indexes.create(v, {})],
    json: [({ table }, v) => table.indexes.create('i', { columns: [v] })],
    options: ({ table }, o) => table.indexes.create('i', {}, o),
  },
  'Indexes.list': { options: ({ table }, o) => table.indexes.list(o) },
  'Indexes.drop': {
    text: [({ table }, v) => table.indexes.drop(v)],
    options: ({ table }, o) => table.indexes.drop('i', o),
  },
  'RowSteps.exists': { json: [({ row, run }, v) => run(row.exists([v]))] },
  'RowSteps.atRevision': { json: [({ row, run }, v) => run(row.atRevision([v]))] },
  'RowSteps.where': {
    textInJson: [({ row, run }, v) => run(row.where(v, 'eq', 1))],
    json: [({ row, run }, v) => run(row.where('c', 'eq', v))],
  },
  'RowSteps.put': {
    json: [({ row, run }, v) => run(row.put(v))],
    options: ({ row, run }, o) => run(row.put({}, o)),
    takes: ['ttl'],
  },
  'RowSteps.patch': { json: [({ row, run }, v) => run(row.patch({ list: [v] }))] },
  'RowSteps.add': {
    textInJson: [({ row, run }, v) => run(row.add(v, 1))],
    json: [({ row, run }, v) => run(row.add('c', [v]))],
  },
  'PatchSteps.set': {
    json: [
      ({ table }, v) => table.patch('k', steps => steps.set(['c'], v)),
      ({ row, run }, v) => run(row.patch(steps => steps.set(['c'], v))),
    ],
  },
  'PatchSteps.remove': { segment: [({ table }, v) => table.patch('k', steps => steps.remove(['c', v]))] },
  'RaftCluster.table': {
    text: [({ client }, v) => client.table(v).get('k'), ({ client, run }, v) => run(client.table(v).row('k').delete())],
    options: ({ client }, o) => client.table('t', o).get('k'),
  },
  'RaftCluster.transact': {
    json: [({ run }, v) => run({ op: 'put', key: 'k', value: [v] })],
    options: ({ client }, o) => client.transact({}, o),
  },
  'RaftCluster.follow': { options: ({ client }, o) => first(client.follow(o)), takes: ['table', 'prefix'] },
  'RaftCluster.lock': {
    text: [({ client }, v) => locked(client, v), ({ client }, v) => locked(client, 'l', { guard: [v] })],
    options: ({ client }, o) => locked(client, 'l', o),
    takes: ['guardTable'],
  },
  'RaftCluster.subscription': { text: [({ client }, v) => client.subscription(v).get()] },
  'Subscription.define': {
    json: [({ jobs }, v) => jobs.define({ where: [v] })],
    options: ({ jobs }, o) => jobs.define({}, o),
  },
  'Subscription.get': { options: ({ jobs }, o) => jobs.get(o) },
  'Subscription.delete': { options: ({ jobs }, o) => jobs.delete(o) },
  'Subscription.take': { options: ({ jobs }, o) => first(jobs.take(o)), takes: ['worker'] },
  'Subscription.takeBatches': { options: ({ jobs }, o) => first(jobs.takeBatches(o)) },
  'Leases.hold': { options: ({ leases }, o) => ended(leases.hold(600_000, o)), takes: ['owner'] },
  'Leases.grant': { options: ({ leases }, o) => leases.grant(1000, o), takes: ['owner'] },
  'Leases.keepAlive': {
    text: [({ leases }, v) => leases.keepAlive(v)],
    options: ({ leases }, o) => leases.keepAlive(1, o),
  },
  'Leases.get': { text: [({ leases }, v) => leases.get(v)], options: ({ leases }, o) => leases.get(1, o) },
  'Leases.revoke': { text: [({ leases }, v) => leases.revoke(v)], options: ({ leases }, o) => leases.revoke(1, o) },
  'Elections.campaign': {
    text: [
      ({ elections }, v) => ended(elections.campaign(v, 'a')),
      ({ elections }, v) => ended(elections.campaign('e', v)),
    ],
    options: ({ elections }, o) => ended(elections.campaign('e', 'a', o)),
  },
  'Elections.getLeader': {
    text: [({ elections }, v) => elections.getLeader(v)],
    options: ({ elections }, o) => elections.getLeader('e', o),
  },
  'Elections.observe': {
    text: [({ elections }, v) => first(elections.observe(v))],
    options: ({ elections }, o) => first(elections.observe('e', o)),
  },
  'RaftCluster.request': {
    json: [({ client }, v) => client.request('POST', '/v1/batch', { body: { items: [v] } })],
    options: ({ client }, o) => client.request('POST', '/v1/batch', o),
  },
}

/** These are internal, or take no key or value. `test/rxdb/stories.js` covers the documents of RxDB. */
const OTHERS = [
  'RaftCluster.session',
  'RaftCluster.status',
  'RaftCluster.as',
  'RaftCluster.forgetToken',
  'RaftCluster.token',
  'Rows.revived',
  'Rows.readRow',
  'Rows.writeRow',
  'Rows.pathOf',
  'Table.revived',
  'RowSteps.delete',
  'Lock.release',
  'Session.token',
  'Session.tokenOfOtherSites',
  'Session.restart',
  'Session.observe',
]

test('the property tests cover every public call', async () => {
  const { client, table, row, jobs } = open()
  const [found, seen] = [new Set(), new Set()]
  const addFunctions = (type, object) =>
    Object.keys(object).forEach(name => typeof object[name] === 'function' && found.add(`${type}.${name}`))
  function visit(object) {
    if (typeof object !== 'object' || seen.has(object) || object === client.dispatcher) return
    seen.add(object)
    for (let type = object.constructor; type.prototype; type = Object.getPrototypeOf(type)) {
      for (const name of Object.getOwnPropertyNames(type.prototype)) {
        if (name !== 'constructor') found.add(`${type.name}.${name}`)
      }
    }
    addFunctions(object.constructor.name, object)
    Object.values(object).forEach(visit)
  }
  [client, table, row, jobs, new Session()].forEach(visit)
  row.patch(steps => addFunctions('PatchSteps', steps))
  const lock = await client.lock('l')
  addFunctions('Lock', lock)
  await lock.release()

  assert.deepEqual([...found].sort(), [...Object.keys(CALLS), ...OTHERS].sort())
  assert.deepEqual(Object.keys(exported), ['RaftCluster', 'RaftClusterError', 'Session'])
})

async function attempt(call, value) {
  const it = open()
  const error = await (async () => call(it, value))().then(() => undefined, error => error)
  return { error, sent: it.sent }
}

/** @param meant The plain value that `value` stands for, or undefined if it can't be stored. */
async function check(call, value, meant, path = '') {
  const { error, sent } = await attempt(call, value)
  const expect = isMet => isMet || assert.fail(`${call} with ${inspect({ value, error, sent }, { depth: 8 })}`)
  if (meant !== undefined) {
    expect(!error && sent.length > 0)
    expect(value === meant || isDeepStrictEqual(sent, (await attempt(call, meant)).sent))
    return sent
  }

  // A filter has always thrown a RangeError for these.
  const isOperand = error instanceof RangeError && /^JSON has no value/.test(error.message)
  expect(isOperand || (error instanceof TypeError && / (must be|which) /.test(error.message)))
  expect(error.message.includes(path))
  expect(sent.every(({ method }) => method === 'GET' && `${call}`.includes('update')))
  return sent
}

const MEANINGS = {
  text: ({ text }) => text,
  textInJson: ({ text, json }) => typeof json === 'string' ? json : text,
  json: ({ json }) => json,
  body: ({ body }) => body,
  segment: ({ value, json }) =>
    value === json && (typeof json === 'string' || Number.isInteger(json)) ? json : undefined,
}

for (const [name, { options, takes = [], ...slots }] of Object.entries(CALLS)) {
  test(`${name} sends what was meant, or nothing`, async () => {
    let state = 125
    const random = limit => (state = state * 48_271 % 2_147_483_647) % limit
    for (const [kind, calls] of Object.entries(slots)) {
      for (const call of calls) {
        assert.match(inspect((await attempt(call, 'marker')).sent, { depth: 8 }), /marker/)
        for (const sample of SAMPLES) {
          const meant = MEANINGS[kind](sample)
          const [{ target = '', body = '' } = {}] = (await check(call, sample.value, meant)).slice(-1)
          if (meant !== undefined && kind === 'body') assert.deepEqual(body, meant)
          if (meant !== undefined && kind === 'json') {
            assert.ok((decodeURIComponent(target) + body).includes(JSON.stringify(meant)), `${call}: ${body}`)
          }
          if (kind !== 'json') continue
          const { value, json, path } = nested(sample, random)
          await check(call, value, json, path)
        }
      }
    }
    for (const option of takes) {
      const kind = ['ttl', 'pageSize'].includes(option) ? 'number' : 'text'
      const call = Object.assign((it, value) => options(it, { [option]: value }), { toString: () => `${options}` })
      for (const sample of SAMPLES.filter(({ value }) => value !== undefined && value !== null)) {
        await check(call, sample.value, sample.value === true ? undefined : sample[kind])
      }
    }
    if (!options) return
    for (const wrong of ['prefix', 0, 5, true, ['a'], new Map(), Promise.resolve({}), AbortSignal.abort()]) {
      await check(options, wrong, undefined, 'The options of')
    }
    for (const unknown of [{ ifNoneMatch: '*' }, Object.create({ ifNoneMatch: '*' })]) {
      const { error, sent } = await attempt(options, unknown)
      assert.deepEqual([error?.name, /has no option "ifNoneMatch"/.test(error), sent], ['TypeError', true, []])
    }
  })
}

for (const [message, call] of [
  [
    'value.lines[1]["unit price"] is NaN, which JSON cannot hold.',
    ({ table }) => table.put('k', { lines: [0, { 'unit price': NaN }] }),
  ],
  ['transaction.then[0].by is Infinity, which JSON cannot hold.', ({ run }) => run({ op: 'add', by: Infinity })],
  ['key must be a string, but is undefined.', ({ table }) => table.put(undefined, {})],
  ['value must be a string or bytes (use String or JSON.stringify), but is 42.', ({ kv }) => kv.put('k', 42)],
  ['patch is undefined, which JSON cannot hold.', ({ table }) => table.patch('k')],
  ['options.ifRevision must be an integer, but is null.', ({ kv }) => kv.delete('k', { ifRevision: null })],
  [
    'options.idempotencyKey must be a string, but is an object of type Object.',
    ({ table }) => table.insert({}, { idempotencyKey: { order: 1 } }),
  ],
  [
    'options.lock must be a lock, but is an object of type Promise.',
    ({ kv }) => kv.delete('k', { lock: Promise.resolve() }),
  ],
  ['options.session must be a Session, but is a string.', ({ kv }) => kv.delete('k', { session: 'cookie' })],
  ['session must be a Session, but is a string.', ({ client }) => client.as('token', 'cookie')],
  ['options.dates must be an array, but is a string.', ({ client }) => client.table('t', { dates: 'placed' })],
  ['options.erase must be a boolean, but is a string.', ({ table }) => table.addColumn({ name: 'c' }, { erase: 'no' })],
  [
    'options.headers must be a plain object, but is an object of type Headers.',
    ({ client }) => client.request('DELETE', '/v1/kv/k', { headers: new Headers({ 'If-Match': '"1"' }) }),
  ],
  [
    'The result of patch must be its argument or nothing, but is an object of type Promise.',
    ({ table }) => table.patch('k', async () => undefined),
  ],
  [
    'patch passes steps and not the row, so it cannot assign or delete count. Use update.',
    ({ table }) => table.patch('k', row => { row.count = 5 }),
  ],
  [
    'patch passes steps and not the row, so it cannot assign or delete note. Use update.',
    ({ table }) => table.patch('k', row => { delete row.note }),
  ],
  ['by must be a number, but is undefined.', ({ row, run }) => run(row.add('c', undefined))],
  ['key must be a string, but is an object of type Array.', ({ table }) => table.delete(['user', 7])],
  ['put has no option "ifRevison". Did you mean "ifRevision"?', ({ table }) => table.put('k', {}, { ifRevison: 1 })],
  ['put has no option "ifMatch". Did you mean "ifRevision"?', ({ kv }) => kv.put('k', 'v', { ifMatch: 1 })],
  ['list has no option "filter". Did you mean "where"?', ({ table }) => first(table.list({ filter: [] }))],
  ['list has no option "limit".', ({ table }) => first(table.list({ limit: 1 }))],
  ['new RaftCluster has no option "timout". Did you mean "timeout"?', () => open({ timout: 5 })],
  ['delete has no option "ttl".', ({ table }) => table.delete('k', { ttl: 1000 })],
  ['patch has no option "lease".', ({ table }) => table.patch('k', {}, { lease: 1 })],
  ['insert has no option "ifRevision".', ({ table }) => table.insert({}, { ifRevision: 0 })],
  ['Argument 1 of row.delete must be left out, but is 3.', ({ row }) => row.delete(3)],
  ['exists must be a boolean, but is undefined.', ({ row }) => row.exists(undefined)],
  [
    'options.lease must be a string or a bigint beyond 2^53, where a number is rounded, but is 10000000000000000.',
    ({ kv }) => kv.put('k', 'v', { lease: 1e16 }),
  ],
  [
    'options.headers.If-Match must be a string, but is undefined.',
    ({ client }) => client.request('DELETE', '/v1/kv/k', { headers: { 'If-Match': undefined } }),
  ],
  [
    'options.where[0] must be a string or [column, op, value], but is an object of type Array.',
    ({ table }) => table.count({ where: [['c', 'ge', 1, 'le', 5]] }),
  ],
  ['a GET request has no option "body".', ({ client }) => client.request('GET', '/v1/kv', { body: {} })],
  [
    'a POST request has no option "consistency".',
    ({ client }) => client.request('POST', '/v1/txn', { consistency: 'local' }),
  ],
  ['ttl must be a number, but is undefined.', ({ kv }) => kv.touch('k')],
  ['options.table must be a string, but is undefined.', ({ client }) => first(client.follow({ table: undefined }))],
  ['transaction.then[0].key must be a string, but is undefined.', ({ run }) => run({ op: 'put', key: undefined })],
  [
    'transaction.else[0].prefix is empty. To delete all rows, write all: true in its place.',
    ({ client }) => client.transact({ else: [{ op: 'deleteRange', prefix: '', end: 'm' }] }),
  ],
  [
    'value.wallet has the private field #cents, which JSON omits. Give it a toJSON.',
    ({ table }) => table.put('k', { wallet: SAMPLES.find(({ value }) => value?.balance).value }),
  ],
]) {
  test(`an error says: ${message.slice(0, 55)}`, async () => {
    const { error, sent } = await attempt(call)
    assert.deepEqual([error?.name, error?.message, sent], ['TypeError', message, []])
  })
}

for (const prefix of [undefined, null]) {
  test(`${prefix} is not a prefix`, async () => {
    const deletion = { op: 'deleteRange', prefix, end: 'm' }
    for (const call of [
      ({ table }) => first(table.list({ prefix })),
      ({ kv }) => kv.page({ prefix }),
      ({ table }) => table.count({ prefix }),
      ({ client }) => first(client.follow({ prefix })),
      ({ jobs }) => jobs.define({ prefix }),
      ({ run }) => run(deletion),
      ({ run }) => run({ op: 'range', prefix }),
      ({ client }) => client.request('POST', '/v1/txn', { body: { then: [deletion] } }),
      ({ client }) => client.request('POST', '/v1/batch', { body: { items: [{ then: [deletion] }] } }),
    ]) {
      await check(call, undefined, undefined, `.prefix must be a string, but is ${prefix}.`)
    }
  })
}

const inTransaction = transaction => [
  ({ client }, o) => client.transact(transaction(o)),
  ({ client }, o) => client.request('POST', '/v1/batch', { body: { items: [transaction(o)] } }),
]
const optionsOf = (...names) => names.map(name => CALLS[name].options)

for (const [names, calls] of [
  ['ifRevision lock', optionsOf('Table.put', 'Table.patch', 'KeyValues.put', 'Rows.delete', 'Rows.touch')],
  ['lock', optionsOf('Table.insert', 'Table.update', 'Table.define', 'RaftCluster.transact', 'RaftCluster.request')],
  ['lease ttl', optionsOf('Table.put', 'Table.insert', 'Table.update', 'KeyValues.put', 'RowSteps.put')],
  ['where start end', optionsOf('Rows.list', 'Rows.page', 'Rows.count')],
  ['guard guardTable', optionsOf('RaftCluster.lock', 'Elections.campaign')],
  ['where on changed', [({ jobs }, o) => jobs.define(o)]],
  ['if', inTransaction(o => o)],
  ['table revision version created exists column', inTransaction(o => ({ if: [{ key: 'k', ...o }] }))],
  ['table lease ttl start end by', inTransaction(o => ({ then: [{ op: 'put', key: 'k', ...o }] }))],
]) {
  test(`${names.replaceAll(' ', ', ')}: a value is required`, async () => {
    for (const name of names.split(' ')) {
      for (const call of calls) {
        for (const value of [undefined, null]) await check(call, { [name]: value }, undefined, `.${name} must be`)
      }
    }
  })
}

test('an option that only tunes a call may be undefined', async () => {
  const { client, table, row, run, sent } = open()
  await table.put('k', {}, { signal: undefined, timeout: undefined, durability: undefined }, undefined)
  await locked(client, 'l', { ttl: undefined, wait: undefined })
  await client.transact({ if: [row.where('c', 'eq', null)], then: [row.put({}), row.add('c')], else: undefined })
  await run(row.put({}, { ttl: 5, lease: 7 }))
  const { then } = JSON.parse(sent[4].body)
  assert.deepEqual(then, [{ op: 'put', table: 't', key: 'k', value: {}, ttl: '5ms', lease: 7 }])
})

test('every call rejects an argument beyond its last', async t => {
  const { client, table, kv, leases, elections, jobs, row, sent } = open()
  const [lock, lease, lead] = [await client.lock('l'), await leases.hold(600_000), await elections.campaign('e', 'a')]
  const events = jobs.take()
  const { value: job } = await events.next()
  t.after(() => Promise.all([lock.release(), lease.revoke(), lead.resign(), events.return()]))
  const extra = [{}, undefined, undefined, { ifRevision: 0 }]
  const calls = [
    () => new RaftCluster(...extra),
    () => client.as(...extra),
    () => row.delete(...extra),
    ...['set', 'remove'].map(name => () => row.patch(steps => steps[name](...extra))),
    ...[[lock, 'release'], [lease, 'revoke'], [lead, 'proclaim'], [lead, 'resign'], [job, 'again'], [job, 'done']]
      .map(([object, name]) => () => object[name](...extra)),
  ]
  const objects = {
    Rows: table,
    Table: table,
    KeyValues: kv,
    Indexes: table.indexes,
    RowSteps: row,
    RaftCluster: client,
    Subscription: jobs,
    Leases: leases,
    Elections: elections,
  }
  for (const [type, name] of Object.keys(CALLS).map(call => call.split('.'))) {
    if (type !== 'PatchSteps') calls.push(() => objects[type][name](...extra))
  }
  sent.length = 0
  for (const call of calls) {
    await assert.rejects(async () => (await call()).next(), /^TypeError: Argument \d of .* must be left out/)
  }
  assert.deepEqual(sent, [])
})

test('a count takes the range of a page', async () => {
  const { table, sent } = open()
  await table.count({ prefix: '', order: 'desc', pageSize: 5 })
  assert.equal(new URL(sent[0].target).search, '?prefix=&count=true')
})

test('options may be inherited, null, or the false of a condition', async () => {
  const { table, sent } = open()
  await table.put('k', {}, Object.create({ ttl: 100 }))
  await table.put('k', {}, false)
  await table.page({ index: undefined, after: null, signal: null })
  assert.deepEqual(sent.map(({ target }) => new URL(target).search), ['?ttl=100ms', '', '?limit=500'])
})

test('a header that is null is sent', async () => {
  const { client, sent } = open()
  await client.request('DELETE', '/v1/kv/k', { headers: { 'If-Match': null } })
  assert.equal(new Map(sent[0].headers).get('if-match'), 'null')
})

test('a retry sends the bytes that an ArrayBuffer had at the call', async () => {
  const { kv, sent } = open()
  const bytes = Uint8Array.of(1)
  const written = kv.put('k', bytes.buffer)
  bytes[0] = 2
  await written
  assert.deepEqual([...sent[0].body], [1])
})
