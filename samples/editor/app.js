// The app's backend. It serves the page, and gives each visitor a token for one document and one hour.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { fileURLToPath } from 'node:url'
import { buildSync } from 'esbuild'
import { startCluster } from '../local/cluster.js'

const names = ['Ada', 'Grace', 'Leslie', 'Barbara', 'Edsger', 'Nancy']
const here = file => fileURLToPath(new URL(file, import.meta.url))

export async function startApp ({ port = 0, tls = false } = {}) {
  const script = buildSync({ entryPoints: [here('page.js')], bundle: true, format: 'esm', write: false })
  const files = new Map([
    ['/', ['text/html', readFileSync(here('index.html'))]],
    ['/page.js', ['text/javascript', script.outputFiles[0].text]]
  ])
  const server = createServer().listen(port, '127.0.0.1')
  await once(server, 'listening')
  const origin = `http://127.0.0.1:${server.address().port}`
  const starting = startCluster({ origin, tls }).then(async cluster => {
    await cluster.request('PUT', '/v1/tables/notes', {})
    return cluster
  })

  // A real app checks its user's login here.
  let visitors = 0
  async function logIn () {
    const cluster = await starting
    const number = visitors++
    const rights = { role: 'write', on: ['notes/team/plan#'], ttl: '1h' }
    const { token } = await cluster.request('PUT', `/v1/tokens/visitor-${number}`, rights)
    return ['application/json', JSON.stringify({ name: names[number % names.length], nodes: cluster.urls, token })]
  }

  server.on('request', async ({ method, url }, answer) => {
    const [type, body] = (method === 'POST' && url === '/login' ? await logIn() : files.get(url)) ?? []
    answer.writeHead(type ? 200 : 404, { 'content-type': type ?? 'text/plain' }).end(body)
  })

  const cluster = await starting
  async function stop () {
    server.close()
    server.closeAllConnections()
    await cluster.stop()
  }
  return { origin, cluster, stop }
}
