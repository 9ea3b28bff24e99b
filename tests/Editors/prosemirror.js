// Editors in Chromium see only states that existed, and opening a document changes nothing.
// The same stories run on y-websocket's own server first, which shows that the expectations are the protocol's.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { createServer } from 'node:http'
import { fileURLToPath } from 'node:url'
import { setupWSConnection } from '@y/websocket-server/utils'
import { buildSync } from 'esbuild'
import { chromium } from 'playwright-core'
import { WebSocketServer } from 'ws'
import { startNotes } from './notes.js'

const usual = ['/usr/bin/chromium', '/usr/bin/chromium-browser', '/usr/bin/google-chrome']
const executablePath = process.env.CHROMIUM ?? usual.find(path => existsSync(path))
if (!executablePath) {
  console.log('skipped: no Chromium was found; install it, or name its program in CHROMIUM')
  process.exit(0)
}

const TIMEOUT = 180_000
const entry = fileURLToPath(new URL('page.js', import.meta.url))
const script = buildSync({ entryPoints: [entry], bundle: true, write: false }).outputFiles[0].text
const server = createServer((_, response) => response.writeHead(200, { 'content-type': 'text/html' }).end('<body>'))
new WebSocketServer({ server }).on('connection', setupWSConnection)
await once(server.listen(0, '127.0.0.1'), 'listening')
const origin = `http://127.0.0.1:${server.address().port}`
const notes = await startNotes(origin)
let browser

const synced = page => page.waitForFunction(() => window.provider.synced)
const contentOf = page => page.evaluate(() => window.content())
const shows = (page, content) => page.waitForFunction(wanted => window.content() === wanted, content)

async function open (place, name) {
  const page = await browser.newPage()
  page.setDefaultTimeout(TIMEOUT)
  await page.goto(origin)
  await page.addScriptTag({ content: script })
  await page.evaluate(options => window.open(options), { ...place, name })
  await synced(page)
  return page
}

async function play (place, story) {
  const [author, watcher, absent] = [await open(place, story), await open(place, story), await open(place, story)]
  await absent.evaluate(() => window.provider.disconnect())
  let last
  for (const step of [0, 1, 2]) {
    await author.evaluate(words => window.edit(...words), [story, step])

    // The watcher has an edit once the server has it, so each is stored by itself.
    await shows(watcher, last = await contentOf(author))
  }
  await Promise.all([author.close(), watcher.close()])

  await absent.evaluate(() => window.provider.connect())
  await synced(absent)
  const visitor = await open(place, story)
  for (const page of [absent, visitor]) {
    assert.deepEqual(await page.evaluate(() => window.shown), [last], `${story} at ${place.url}`)
    assert.equal(await contentOf(page), last)
    await page.close()
  }
}

try {
  browser = await chromium.launch({ executablePath, timeout: TIMEOUT })
  for (const place of [{ url: origin.replace('http', 'ws') }, notes.place]) {
    for (const story of ['figure', 'quote']) await play(place, story)
  }
  console.log('ok: new and returning editors see only the last state, on both servers')
} finally {
  await browser?.close()
  await notes.stop()
}
process.exit(0)
