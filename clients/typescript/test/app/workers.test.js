// A worker's loop, against a scripted node.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { jwt, lost, open, problem, silent, stopClock } from './scripted.js'

const claimOf = (...ids) => () =>
  ({ claim: 7, until: '30s', events: ids.map(id => ({ id, key: id, before: null, after: { id } })) })
const empty = () => ({ events: [] })

/** Each take gets the next of these responses. After the last, the subscription is gone. */
function openJobs(takes, { settle = empty, extend = empty, ...options } = {}) {
  const take = request => (takes.shift() ?? (() => problem(404, 'absent')))(request)
  const actionOf = ({ line }) => line.split('/').at(-1)
  const { client, sent } = open(request => ({ take, settle, extend })[actionOf(request)](request), options)
  const all = action => sent.filter(request => actionOf(request) === action)
  const verdicts = () => all('settle').map(({ json: { claim, ...lists } }) => (assert.equal(claim, 7), lists))
  return { client, jobs: client.subscription('jobs'), sent, all, verdicts }
}

/** Runs a loop, and returns the code or message of the error that ends it. */
async function work(events, body) {
  try {
    for await (const event of events) if (await body(event) === 'break') break
  } catch (error) {
    return error.code ?? error.message
  }
}

const left = { id: 'b', why: 'the worker left its loop while it was handling this event' }
for (const [name, body, ending, verdicts] of [
  ['ends', () => undefined, 'absent', [{ done: ['a', 'b', 'c'] }]],
  [
    'calls again',
    job => job.again({ after: 60_000, why: 'busy' }),
    'absent',
    [{ done: ['a', 'c'], again: [{ id: 'b', after: '60000ms', why: 'busy' }] }],
  ],
  ['breaks', () => 'break', undefined, [{ done: ['a'], again: [left], release: ['c'] }]],
  ['throws', () => assert.fail(new Error('bug')), 'bug', [{ done: ['a'], again: [left], release: ['c'] }]],
  [
    'calls done and breaks',
    async job => await job.done() && 'break',
    undefined,
    [{ done: ['a', 'b'] }, { release: ['c'] }],
  ],
  ['ends after an abort', (_, end) => end.abort(), undefined, [{ done: ['a', 'b'], release: ['c'] }]],
  ['breaks after an abort', (_, end) => end.abort() ?? 'break', undefined, [{ done: ['a'], release: ['b', 'c'] }]],
]) {
  test(`a loop settles its events if its body ${name}`, async t => {
    stopClock(t)
    const [it, end] = [openJobs([empty, claimOf('a', 'b', 'c')]), new AbortController()]
    assert.equal(await work(it.jobs.take({ signal: end.signal }), job => job.key === 'b' && body(job, end)), ending)
    assert.deepEqual(it.verdicts(), verdicts)
  })
}

test('a batch is done together, apart from the events that failed', async t => {
  stopClock(t)
  const { jobs, all, verdicts } = openJobs([claimOf('a', 'b')])
  await work(jobs.takeBatches({ most: 500, worker: 'w' }), ([, job]) => job.again({ why: `${'x'.repeat(199)}😀` }))
  assert.deepEqual(verdicts(), [{ done: ['a'], again: [{ id: 'b', why: `${'x'.repeat(199)}\ufffd` }] }])
  const [{ query, headers }] = all('take')
  assert.deepEqual([query, headers['raft-wait']], [{ worker: 'w', most: '500', wait: '10000ms' }, undefined])
})

test('the value of a delete is the row before it', async () => {
  const { jobs } = openJobs([() => ({ claim: 7, until: '1h', events: [{ id: 'a', before: { n: 1 }, after: null }] })])
  const values = []
  await work(jobs.take(), ({ value }) => void values.push(value))
  assert.deepEqual(values, [{ n: 1 }])
})

test('a pause that the node would reject fails only its own event', async t => {
  stopClock(t)
  const { jobs, verdicts } = openJobs([claimOf('a', 'b')])
  assert.match(await work(jobs.take(), job => job.key === 'b' && job.again({ after: Infinity })), /30 days/)
  assert.deepEqual(verdicts(), [{ done: ['a'], again: [left] }])
})

test('a quick loop takes more events, and a slow one releases them', async t => {
  const pass = stopClock(t)
  const { jobs, all, verdicts } = openJobs([claimOf('a'), claimOf('b', 'c', 'd', 'e'), claimOf('slow', 'f')])
  await work(jobs.take({ most: 10 }), job => job.key === 'slow' && pass(6000))
  assert.deepEqual(all('take').map(({ query }) => query.most), ['1', '4', '10', '1'])
  assert.deepEqual(verdicts().at(-1), { done: ['slow'], release: ['f'] })
})

test('a long job keeps its claim, and earlier events are settled', async t => {
  const pass = stopClock(t)
  const { jobs, all, verdicts } = openJobs([claimOf('a', 'long')])
  const seen = []
  await work(jobs.take(), async job => job.key === 'long' && seen.push(await pass(65_000) ?? job.lost.aborted))
  await pass(20_000)
  assert.deepEqual([seen, all('extend').length, verdicts()], [[false], 6, [{ done: ['a'] }, { done: ['long'] }]])
})

for (const [name, extend, time] of [['refused', () => problem(409, 'conflict'), 10_000], ['lost', lost, 30_000]]) {
  test(`a claim is lost if its extension is ${name}`, async t => {
    const pass = stopClock(t)
    const [{ jobs }, seen] = [openJobs([claimOf('a', 'b')], { extend, settle: extend }), []]
    const events = jobs.take()
    const { value: job } = await events.next()
    for (const step of [time - 100, 100]) seen.push(await pass(step) ?? job.lost.aborted)
    await Promise.all([assert.rejects(events.next(), { code: 'absent' }), pass(20_000)])
    assert.deepEqual(seen, [false, true])
  })
}

test('a loop outlasts an outage, until its timeout', async t => {
  const pass = stopClock(t)
  const keys = []
  const isUp = () => performance.now() > 50_000 && keys.length === 0
  const take = () => isUp() ? claimOf('a')() : problem(503, 'no-leader', { retryable: true })
  const { jobs } = openJobs(Array(1000).fill(take))
  const ending = work(jobs.take({ timeout: 60_000 }), job => void keys.push(job.key))
  await pass(105_000)
  assert.deepEqual([keys, await Promise.race([ending, 'running'])], [['a'], 'running'])
  await pass(30_000)
  assert.equal(await ending, 'no-leader')
})

test('an abort ends the wait for events without an error', async () => {
  const end = new AbortController()
  const { jobs } = openJobs([request => (queueMicrotask(() => end.abort()), silent(request))])
  assert.deepEqual(await jobs.take({ signal: end.signal }).next(), { done: true, value: undefined })
})

for (const option of ['token', 'currentToken']) {
  test(`a worker with ${option} gets and settles nothing as the next user`, async t => {
    stopClock(t)
    let user = 'ada'
    const [{ client, jobs, sent }, keys] = [openJobs([claimOf('a', 'b')], { [option]: () => jwt(user) }), []]
    const ending = await work(jobs.take(), job => {
      keys.push(job.key)
      user = 'bob'
      if (option === 'token') client.forgetToken()
    })
    assert.deepEqual([ending, keys, sent.length], ['signed-out', ['a'], 1])
  })
}

test('a running job is lost when its user signs out', async t => {
  const pass = stopClock(t)
  let token = jwt('ada')
  const events = openJobs([claimOf('a')], { currentToken: () => token }).jobs.take()
  const { value: job } = await events.next()
  token = null
  await pass(10_000)
  assert.equal(job.lost.aborted, true)
  await assert.rejects(events.next(), { code: 'signed-out' })
})
