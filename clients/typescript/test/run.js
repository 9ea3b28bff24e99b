// Tests the package as its users get it: packed, and installed outside the repository. The same scenarios then run on
// three real nodes in Node.js and in Chromium, unless the argument is --unit.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { chromium } from 'playwright-core'
import { startCluster } from '../../../samples/local/cluster.js'
import { runManual } from './manual.js'

const here = path => fileURLToPath(new URL(path, import.meta.url))
const app = mkdtempSync(join(tmpdir(), 'raftcluster-package-'))
const run = (program, args, cwd = app) => execFileSync(program, args, { cwd, stdio: 'inherit' })
const usual = ['/usr/bin/chromium', '/usr/bin/chromium-browser', '/usr/bin/google-chrome']
const executablePath = process.env.CHROMIUM ?? usual.find(path => existsSync(path))

function install() {
  run('npm', ['pack', '--silent', '--pack-destination', app], here('..'))
  const [tarball] = readdirSync(app)
  writeFileSync(join(app, 'package.json'), '{"type":"module"}')
  run('npm', ['install', '--silent', '--offline', '--no-audit', `./${tarball}`])
  cpSync(here('app'), app, { recursive: true })
}

/** The page needs no bundler. */
function serve({ url }, response) {
  const file = join(app, new URL(url, 'http://localhost').pathname)
  const page = '<script type="importmap">{"imports":{"raftcluster":"/node_modules/raftcluster/dist/index.js"}}</script>'
  const isScript = file.endsWith('.js') && existsSync(file)
  response.writeHead(200, { 'Content-Type': isScript ? 'text/javascript' : 'text/html' })
  response.end(isScript ? readFileSync(file) : page)
}

/** What the scenarios may do to the cluster. */
function controlOf(cluster) {
  let [fault, tokens] = [undefined, 0]
  const actions = {
    async nodes() {
      const leader = await cluster.leaderUrl()
      return [leader, ...cluster.urls.filter(url => url !== leader)]
    },
    token: async rights => (await cluster.request('PUT', `/v1/tokens/t${++tokens}`, rights)).token,
    request: cluster.request,
    kill: async () => void (fault = await cluster.killLeader()),
    freeze: async () => void (fault = await cluster.freezeLeader()),
    async heal() {
      fault.restart()
      const isReady = url => fetch(`${url}/readyz`).then(response => response.ok, () => false)
      while ((await Promise.all(cluster.urls.map(isReady))).includes(false)) {
        await new Promise(resolve => setTimeout(resolve, 100))
      }
    },
    log: console.log,
  }
  return (action, ...args) => actions[action](...args)
}

/** Playwright hides preflights, so a proxy counts them. */
async function checkPreflights(page, cluster) {
  const [target, methods, stored] = [await cluster.leaderUrl(), [], new Set()]
  let removesHeader = false
  const proxy = createServer((incoming, outgoing) => {
    const { method, headers, url } = incoming
    methods.push(method)
    if (removesHeader) delete headers['cache-control']
    incoming.pipe(request(target + url, { method, headers }, response => {
      if (method === 'GET') stored.add(response.headers['cache-control']?.split(',')[0])
      response.pipe(outgoing.writeHead(response.statusCode, response.headers))
    }))
  }).listen(0, '127.0.0.1')
  await once(proxy, 'listening')
  const { token } = await cluster.request('PUT', '/v1/tokens/preflights', { role: 'write' })
  const values = await page.evaluate(async options => {
    const { kv } = new (await import('raftcluster')).RaftCluster(options)
    const read = []
    for (const value of '01234') read.push(await kv.put('cached', value).then(() => kv.get('cached')))
    return read.map(row => row.value).join('')
  }, { nodes: `http://127.0.0.1:${proxy.address().port}`, token })
  assert.deepEqual([values, methods.filter(one => one === 'OPTIONS').length, [...stored]], ['01234', 1, ['no-store']])
  console.log('ok: ten calls need one preflight, and the browser stores no row')

  removesHeader = true
  const status = await page.evaluate(async options => {
    const { kv } = new (await import('raftcluster')).RaftCluster(options)
    await kv.put('private', 'row').then(() => kv.get('private'))
    return (await fetch(`${options.nodes}/v1/kv/private`, { cache: 'force-cache' })).status
  }, { nodes: `http://127.0.0.1:${proxy.address().port}`, token })
  proxy.close().closeAllConnections()
  assert.equal(status, 401)
  console.log('ok: the browser stores no row if a proxy removes the request for no-store')
}

const server = createServer(serve).listen(0, '127.0.0.1')
await once(server, 'listening')
const origin = `http://127.0.0.1:${server.address().port}`
let cluster, browser

function runUnitTests() {
  const strict = ['--noEmit', '--strict', '--target', 'es2022', '--module', 'nodenext', '--skipDefaultLibCheck']
  run('node', [here('../node_modules/typescript/bin/tsc'), ...strict, 'types.ts'])
  const tests = readdirSync(app).filter(name => name.endsWith('.test.js'))
  run('node', ['--test', '--test-reporter', 'spec', '--test-timeout', '300000', ...tests])
}

/** The nodes have the certificates of `raftctl cert`. */
async function checkTls() {
  const { RaftCluster } = await import(pathToFileURL(join(app, 'node_modules/raftcluster/dist/index.js')))
  cluster = await startCluster({ origin, tls: true })
  const { token } = await cluster.request('PUT', '/v1/tokens/tls', { role: 'write' })
  const options = { nodes: cluster.urls, token, timeout: 120_000 }
  await assert.rejects(new RaftCluster(options).kv.put('k', 'v'), { code: 'handshake-failed', outcome: 'not-applied' })

  const client = new RaftCluster({ ...options, ca: cluster.ca })
  const feed = client.follow({ table: 'kv', prefix: 'k', from: 0 })
  await feed.next()
  await client.kv.put('k', 'é')
  assert.equal((await feed.next()).value.changes[0].after.value, 'é')
  await feed.return()
  console.log('ok: a client fails at once without the cluster\'s CA, and works with it')
}

async function runScenarios() {
  cluster = await startCluster({ origin })
  await runManual(cluster, app)
  const control = controlOf(cluster)
  const { runAll } = await import(pathToFileURL(join(app, 'scenarios.js')))
  await runAll('node', control)

  if (executablePath) {
    browser = await chromium.launch({ executablePath })
    const page = await browser.newPage()
    await page.exposeFunction('control', control)
    await page.goto(origin)
    await page.evaluate('import("/scenarios.js").then(({ runAll }) => runAll("chromium", control))')
    await checkPreflights(page, cluster)
  } else {
    console.log('skipped: no Chromium was found; install it, or name its program in CHROMIUM')
  }
  await cluster.stop()
  await checkTls()
}

try {
  install()
  runUnitTests()
  if (!process.argv.includes('--unit')) await runScenarios()
} finally {
  await browser?.close()
  await cluster?.stop()
  server.close()
  rmSync(app, { recursive: true, force: true })
}
