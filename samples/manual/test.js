// Runs the manual's examples that use other people's libraries: a webhook's receiver, and Yjs in Node.js and Chromium.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { buildSync } from 'esbuild'
import { eventually, launchBrowser } from '../local/browser.js'
import { startCluster } from '../local/cluster.js'
import { blocksOf } from '../local/pages.js'

/** Runs code as a module that has these variables, and returns its exports. */
function run (code, variables) {
  Object.assign(globalThis, variables)
  const resolved = code.replace(/ from ['"](.+?)['"]/g, (_, name) => ` from "${import.meta.resolve(name)}"`)

  // Node.js runs a module once for each URL.
  return import(`data:text/javascript,${encodeURIComponent(`${resolved}\n// ${Math.random()}`)}`)
}

async function checkWebhook (cluster, server, origin) {
  const code = `${blocksOf('docs/develop/webhooks.md', 'js').join('\n')}\nexport { data }`
  await cluster.request('PUT', '/v1/tables/orders', {})
  const { secret } = await cluster.request('PUT', '/v1/subscriptions/paid', { table: 'orders', push: { url: origin } })
  process.env.WEBHOOK_SECRET = secret

  const delivered = once(server, 'request')
  await cluster.request('PUT', '/v1/tables/orders/rows/7', { status: 'paid' })
  const [request, response] = await delivered
  const rawBody = await text(request)
  response.end()

  const { data } = await run(code, { request, rawBody })
  assert.deepEqual([data.key, data.after], ['7', { status: 'paid' }])
  await assert.rejects(run(code, { request, rawBody: rawBody.replace('paid', 'free') }), /signature/)
  console.log('ok: the receiver of the manual verifies a webhook')
}

async function checkDocuments (cluster, server, origin) {
  await cluster.request('PUT', '/v1/tables/notes', {})
  const { token } = await cluster.request('PUT', '/v1/tokens/ada', { role: 'write', on: ['notes/team/'] })
  const address = (await cluster.leaderUrl()).replace('http', 'ws')
  const blocks = blocksOf('docs/replicate/documents.md', 'js').map(code => code.replace('wss://raft.example', address))
  const [[inNode], [opening, ...later]] = [true, false]
    .map(isForNode => blocks.filter(code => code.includes('WebSocketPolyfill') === isForNode))
  assert.equal(blocks.length, 2 + later.length)

  const { doc, provider } = await run(`${inNode}\nexport { doc, provider }`, { token })
  let browser
  try {
    await eventually(() => provider.synced)
    doc.getText('t').insert(0, 'Tea')
    browser = await launchBrowser()
    if (browser) await checkEditor(browser, server, origin, { token, opening, later })
    console.log('ok: the editors of the manual open their document')
  } finally {
    await browser?.close()
    provider.destroy()
    doc.destroy()
  }
}

async function checkEditor (browser, server, origin, { token, opening, later }) {
  const contents = `
    import { EditorView } from '@codemirror/view'
    import * as decoding from 'lib0/decoding'
    import { yCollab } from 'y-codemirror.next'
    import { IndexeddbPersistence } from 'y-indexeddb'
    import { WebsocketProvider } from 'y-websocket'
    import * as Y from 'yjs'
    const [token, parent] = [${JSON.stringify(token)}, document.body]
    const showSaved = bytes => { document.title = 'saved ' + bytes.join() }
    ${opening}
    await new Promise(resolve => provider.once('sync', resolve))
    ${later.join('\n')}`
  const stdin = { contents, resolveDir: import.meta.dirname }
  const [script] = buildSync({ stdin, bundle: true, format: 'esm', write: false }).outputFiles
  const html = '<body><script type="module" src="/page.js"></script>'
  server.on('request', ({ url }, response) => url === '/page.js'
    ? response.writeHead(200, { 'content-type': 'text/javascript; charset=utf-8' }).end(script.text)
    : response.writeHead(200, { 'content-type': 'text/html' }).end(html))
  const page = await browser.newPage()
  const errors = []
  page.on('pageerror', error => errors.push(error))
  await page.goto(origin)
  await eventually(async () => errors[0] ?? [await page.title(), await page.locator('.cm-line').allTextContents()],
    ['saved 7', ['Tea']])
}

const server = createServer().listen(0, '127.0.0.1')
await once(server, 'listening')
const origin = `http://127.0.0.1:${server.address().port}`
const cluster = await startCluster({ origin, options: ['--webhook-allow', new URL(origin).host] })
try {
  await checkWebhook(cluster, server, origin)
  await checkDocuments(cluster, server, origin)
} finally {
  server.close().closeAllConnections()
  await cluster.stop()
}
