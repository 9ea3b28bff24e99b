// Starts a sample: its page, a provider and three nodes. The page needs no backend, so this only serves files.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { fileURLToPath } from 'node:url'
import { buildSync } from 'esbuild'
import { startCluster } from './cluster.js'
import { AUDIENCE, CLIENT_ID, startProvider } from './provider.js'

export async function startApp (sample, { port = 0, tls = false, lifetime = 300 } = {}) {
  const pathOf = file => fileURLToPath(new URL(`../${sample}/${file}`, import.meta.url))
  const script = buildSync({ entryPoints: [pathOf('page.js')], bundle: true, format: 'esm', write: false })
  const server = createServer().listen(port, '127.0.0.1')
  await once(server, 'listening')
  const origin = `http://127.0.0.1:${server.address().port}`
  const provider = await startProvider({ origin, lifetime })
  const { issuer } = provider
  const cluster = await startCluster({ origin, tls, options: ['--issuer-allow', new URL(issuer).host] })

  // An administrator does this once. The cluster stores nothing for each user.
  const { tables, rules, limits } = JSON.parse(readFileSync(pathOf('setup.json'), 'utf8'))
  for (const [name, table] of Object.entries(tables)) await cluster.request('POST', `/v1/tables/${name}/ensure`, table)
  await cluster.request('PUT', '/v1/issuers/sample', { issuer, audience: AUDIENCE, rules, limits })

  const files = new Map([
    ['/', ['text/html', readFileSync(pathOf('index.html'))]],
    ['/page.js', ['text/javascript', script.outputFiles[0].text]],
    ['/config.json', ['application/json', JSON.stringify({ nodes: cluster.urls, issuer, clientId: CLIENT_ID })]]
  ])
  server.on('request', ({ url }, response) => {
    const [type, body] = files.get(url.split('?')[0]) ?? []
    response.writeHead(type ? 200 : 404, { 'content-type': type ?? 'text/plain' }).end(body)
  })

  async function stop () {
    for (const each of [server, provider.server]) each.close().closeAllConnections()
    await cluster.stop()
  }
  return { origin, issuer, cluster, stop }
}
