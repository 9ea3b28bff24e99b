// Every read returns a number exactly, and every write stores it again.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { open } from './scripted.js'

/** A client whose node has this row, wherever a response has one. */
function openWith(row) {
  const change = `{"id":"e","op":"insert","before":null,"after":${row}}`
  const everywhere = `{"revision":1,"items":[{"value":${row}}],"results":[{"row":${row}}],"changes":[${change}],`
    + `"until":"1h","events":[${change}]}\n`
  const respond = ({ line }) => new Response(line === 'GET /v1/tables/t/rows/k' ? row : everywhere, {
    headers: { ETag: '"1"' },
  })
  const { client, sent } = open(respond)
  return { client, sent, table: client.table('t', { dates: ['at'] }) }
}

async function first(items) {
  for await (const item of items) return item
}

const READS = {
  get: async ({ table }) => (await table.get('k')).value,
  list: async ({ table }) => (await first(table.list())).value,
  update: async ({ table }) => (await table.update('k', row => row)).value,
  transact: async ({ client }) => (await client.transact({})).results[0].row,
  request: ({ client }) => client.request('GET', '/v1/tables/t/rows/k'),
  follow: async ({ client }) => (await first(client.follow())).changes[0].after,
  take: async ({ client }) => (await first(client.subscription('s').take())).value,
}

const raw = text => [text, JSON.rawJSON(text)]
for (const [text, value] of [
  ['9007199254740991', 9007199254740991],
  ['0.30000000000000004', 0.1 + 0.2],
  ['1.7976931348623157e+308', Number.MAX_VALUE],
  ['5e-324', Number.MIN_VALUE],
  ['"id:1234567890123456789"', 'id:1234567890123456789'],
  ['9007199254740992', 9007199254740992n],
  ['-1234567890123456789', -1234567890123456789n],
  ['1234567890123456800', 1234567890123456800n],
  ...['33.333333333333333333333333333', '9007199254740993.0', '12345678.123456789', '1e400', '-1E-400'].map(raw),
  raw('1.23456789012e20'),
]) {
  test(`${text} is read and written exactly`, async () => {
    const row = `{"n":[${text}]}`
    const it = openWith(row)
    for (const [name, read] of Object.entries(READS)) assert.deepEqual(await read(it), { n: [value] }, name)

    const { client, table, sent } = it
    sent.length = 0
    await table.put('k', { ...(await table.get('k')).value })
    await table.patch('k', steps => steps.set(['n'], [value]))
    await client.transact({ then: [table.row('k').put({ n: [value] })] })
    await table.count({ where: [['n', 'eq', [value]]] })
    for (const { body, query } of sent.slice(1)) assert.ok((body ?? query.where).includes(`[${text}]`), body)
  })
}

test('a long integer is written with the digits of its double', async () => {
  const { table, sent } = openWith('{}')
  await table.put('k', { n: 2 ** 60, list: [-(2 ** 60), 1e21] })
  await table.update('k', () => ({ n: 2 ** 60 }))
  await table.count({ where: [['n', 'eq', 2 ** 60]] })
  assert.deepEqual(await READS.get(openWith(sent[0].body)), { n: 2n ** 60n, list: [-(2n ** 60n), 1e21] })
  assert.deepEqual([sent[2].body, sent[3].query.where], [`{"n":${2n ** 60n}}`, `n:eq:${2n ** 60n}`])
})

test('trailing zeros do not make a number inexact', async () => {
  const it = openWith('{"a": 1.500000000000000000000, "b": 0.000000000000000000, "c": 1.0e019, "d": 12345678901234567}')
  assert.deepEqual(await READS.get(it), { a: 1.5, b: 0, c: 1e19, d: 12345678901234567n })
})

test('arithmetic with a number that a double can\'t hold throws', async () => {
  const { id, share } = await READS.get(openWith('{"id":1234567890123456789,"share":0.33333333333333333333}'))
  for (const value of [id, share]) assert.throws(() => value + 1, TypeError)
})

test('a time keeps its microseconds until it is changed', async () => {
  const { table, sent } = openWith('{"at":"2027-03-01T00:00:00.123456Z"}')
  const { value } = await table.get('k')
  await table.put('k', value)
  await table.count({ where: [['at', 'gt', value.at]] })
  value.at.setUTCDate(2)
  await table.put('k', value)
  assert.deepEqual(
    [sent[1].json.at, sent[2].query.where, sent[3].json.at],
    ['2027-03-01T00:00:00.123456Z', 'at:gt:"2027-03-01T00:00:00.123456Z"', '2027-03-02T00:00:00.123Z'],
  )
})

test('a read throws in an engine that would round the number', () => {
  const program = `
    const { parse } = JSON
    JSON.parse = (text, reviver) => parse(text, reviver && ((name, value) => reviver(name, value)))
    delete JSON.rawJSON
    delete JSON.isRawJSON
    const { open } = await import('./scripted.js')
    for (const row of ['{"n":1234567890123456789}', '{"n":"id:1234567890123456789"}']) {
      const read = open(() => new Response(row)).client.table('t').get('k')
      console.log(await read.then(({ value }) => value.n, error => error.code))
    }`
  const options = { cwd: import.meta.dirname, encoding: 'utf8' }
  const { stdout } = spawnSync(process.execPath, ['--input-type=module', '-e', program], options)
  assert.equal(stdout, 'bad-response\nid:1234567890123456789\n')
})
