// What `update` reads and writes, against scripted nodes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RaftCluster } from 'raftcluster'

const row = (text, revision = 5, headers = {}) => () =>
  new Response(text, { headers: { ETag: `"${revision}"`, ...headers } })
const problem = (status, code) => () =>
  Response.json({ status, code, detail: code, outcome: 'not-applied' }, { status })
const [absent, changed] = [problem(404, 'absent'), problem(412, 'precondition-failed')]
const written = () => Response.json({ revision: 9 })
const lost = () => Promise.reject(new TypeError('fetch failed'))

function scripted(...script) {
  const sent = []
  async function fetch(target, { method, headers, body }) {
    sent.push({ method, search: new URL(target).search, body, ...Object.fromEntries(headers) })
    return script[sent.length - 1]()
  }
  const table = new RaftCluster({ nodes: 'http://a', timeout: 100_000, fetch }).table('t', { dates: ['at'] })
  return { table, sent, puts: name => sent.filter(({ method }) => method === 'PUT').map(put => put[name]) }
}

const increment = value => ({ ...value, n: (value?.n ?? 0) + 1 })

// A double would round A and B to the same number.
const [A, B, C] = ['9007199254740993', '9007199254740992', '12345678901234567891']
for (const [name, before, change, after] of [
  [
    'long numbers',
    `{"id":${A},"x":1.10,"y":1.00000000000000000001,"n":1}`,
    increment,
    `{"id":${A},"x":1.10,"y":1.00000000000000000001,"n":2}`,
  ],
  ['microseconds', '{"at":"2027-03-01T00:00:00.123456Z"}', increment, '{"at":"2027-03-01T00:00:00.123456Z","n":1}'],
  [
    'a changed time',
    '{"at":"2027-03-01T00:00:00.123456Z"}',
    it => void it.at.setUTCDate(2),
    '{"at":"2027-03-02T00:00:00.123Z"}',
  ],
  [
    'nulls and odd names',
    '{"b":null,"2":[ ],"__proto__":{"a\\"":"]},"}}',
    increment,
    '{"b":null,"2":[],"__proto__":{"a\\"":"]},"},"n":1}',
  ],
  ['a removed field', `{"a":{"b":1,"c":${A}}}`, it => void delete it.a.b, `{"a":{"c":${A}}}`],
  ['a renamed number', `{"a":{"b":${C}}}`, it => ({ a: { c: it.a.b } }), `{"a":{"c":${C}}}`],
  ['a deep copy', `{"a":[${A},${B}]}`, it => increment(structuredClone(it)), `{"a":[${A},${B}],"n":1}`],
  ['a longer array', `{"a":[${A},${B}]}`, it => void it.a.unshift(1), `{"a":[1,${A},${B}]}`],
  [
    'reordered objects',
    `{"a":[{"id":${A}},{"id":${B}}]}`,
    it => void (it.a.reverse()[0].n = 1),
    `{"a":[{"id":${B},"n":1},{"id":${A}}]}`,
  ],
  [
    'copied elements',
    `{"a":[{"id":${A},"x":1.0},{"id":${C}}]}`,
    it => ({ a: it.a.map(increment) }),
    `{"a":[{"id":${A},"x":1.0,"n":1},{"id":${C},"n":1}]}`,
  ],
  ['a shorter array', `{"a":[${A},${B}]}`, it => void it.a.shift(), `{"a":[${B}]}`],
  ['an assigned number', `{"a":${A},"b":${B}}`, it => void (it.b = it.a), `{"a":${A},"b":${A}}`],
  ['a sum of bigints', `{"a":${A}}`, it => void (it.a += 2n), '{"a":9007199254740995}'],
  ['moved decimals', '{"a":[1.10,2.50,3.0]}', it => void it.a.shift(), '{"a":[2.50,3.0]}'],
  ['an async function', '{"n":1}', async it => increment(it), '{"n":2}'],
]) {
  test(`an update stores only its change: ${name}`, async () => {
    const { table, puts } = scripted(row(before), written)
    assert.equal((await table.update('k', change)).revision, 9)
    assert.deepEqual(puts('body'), [after])
  })
}

const failure = new SyntaxError('of the function')
for (const [name, before, change, error] of [
  ['gets a number', '{"n":1}', it => it.n++, TypeError],
  ['gets null', '{"n":1}', () => null, TypeError],
  ['gets the part that was assigned', '{"n":1}', it => it.address = { city: 'Oslo' }, TypeError],
  ['gets the part that was removed', '{"a":[{}]}', it => it.a.pop(), TypeError],
  ['gets an error', '{"n":1}', () => Promise.reject(failure), failure],
]) {
  test(`an update writes nothing if it ${name}`, async () => {
    const { table, puts } = scripted(row(before))
    await assert.rejects(table.update('k', change), error)
    assert.deepEqual(puts('body'), [])
  })
}

test('an update writes nothing if its function returns and changes nothing', async () => {
  const { table, puts } = scripted(row('{"n":1}'), absent)
  assert.deepEqual([await table.update('k', () => {}), await table.update('k', () => {})], [undefined, undefined])
  assert.deepEqual(puts('body'), [])
})

test('an update reads again after a conflict, but not after a lost response', async () => {
  const { table, sent, puts } = scripted(absent, changed, row('{"n":7}'), lost, written)
  assert.deepEqual(await table.update('k', increment), { key: 'k', value: { n: 8 }, revision: 9 })
  assert.deepEqual(
    [puts('body'), puts('if-none-match'), puts('if-match')],
    [['{"n":1}', '{"n":8}', '{"n":8}'], ['*', undefined, undefined], [undefined, '"5"', '"5"']],
  )
  const [first, second, third] = puts('idempotency-key')
  assert.deepEqual([first === second, second === third, sent[0]['raft-consistency']], [false, true, 'linearizable'])
})

test('an update does not start again while its write may be applied', async () => {
  const { table } = scripted(row('{}'), lost, problem(403, 'forbidden'))
  await assert.rejects(table.update('k', increment), { code: 'outcome-unknown' })
})

test('an update that keeps losing ends with its timeout', async t => {
  let time = 0
  t.mock.method(performance, 'now', () => time += 0.001)
  const { table } = scripted(row('{}'), changed, row('{}'), changed)
  const slowly = value => increment(value, time += 60_000)
  await assert.rejects(table.update('k', slowly), { code: 'precondition-failed', outcome: 'not-applied' })
})

const leased = row('{}', 5, { 'Raft-Lease': A })
for (const [options, search] of [[{}, `?lease=${A}`], [{ ttl: 100 }, '?ttl=100ms'], [{ lease: 3 }, '?lease=3']]) {
  test(`an update of a leased row sends ${search}`, async () => {
    const { table, puts } = scripted(leased, written)
    await table.update('k', increment, options)
    assert.deepEqual(puts('search'), [search])
  })
}

test('an update starts again if the row\'s lease ends, but not the caller\'s', async () => {
  const ended = problem(404, 'lease-absent')
  const { table, puts } = scripted(leased, ended, absent, written, problem(403, 'forbidden'), leased, ended)
  assert.deepEqual((await table.update('k', increment)).value, { n: 1 })
  await assert.rejects(table.update('k', increment, { lease: 3 }), { code: 'lease-absent' })
  assert.deepEqual(puts('search'), [`?lease=${A}`, '', '?lease=3'])
})

test('an update rejects the options that it sets itself', async () => {
  for (const options of [{ ifRevision: 1 }, { idempotencyKey: 'a' }, { durability: 'leader' }]) {
    await assert.rejects(scripted().table.update('k', increment, options), /not allowed in an update/)
  }
})
