// A client of one scripted node, and a clock that only the test moves.
import { RaftCluster } from 'raftcluster'

export const jwt = sub => `h.${btoa(JSON.stringify({ sub }))}.s`
export const lost = () => Promise.reject(new TypeError('fetch failed'))

export const problem = (status, code, more) =>
  Response.json({ status, code, detail: code, outcome: 'not-applied', retryable: false, ...more }, { status })

export const silent = ({ signal }) =>
  new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))

/** @param respond Gets each request, and returns a response or its JSON. */
export function open(respond, options) {
  const sent = []
  async function fetch(target, { method, headers, body, signal }) {
    const { pathname: path, searchParams } = new URL(target)
    if (path === '/readyz') return new Response('ok')
    const json = headers.get('Content-Type') === 'application/json' ? JSON.parse(body) : undefined
    const query = Object.fromEntries(searchParams)
    const request = { line: `${method} ${path}`, query, headers: Object.fromEntries(headers), body, json, signal }
    sent.push(request)
    const response = await respond(request)
    return response instanceof Response ? response : Response.json(response ?? {})
  }
  return { client: new RaftCluster({ nodes: 'http://a', fetch, ...options }), sent }
}

/** Stops the clock, and returns the function that lets so many milliseconds pass. */
export function stopClock(context) {
  let time = 0
  context.mock.timers.enable({ apis: ['setTimeout'] })
  context.mock.method(performance, 'now', () => time)
  return async function pass(milliseconds) {
    for (const end = time + milliseconds; ; context.mock.timers.tick(100)) {
      for (let turn = 0; turn < 5; turn++) await new Promise(setImmediate)
      if (time >= end) return
      time += 100
    }
  }
}
