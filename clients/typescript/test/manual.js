// Runs the examples of the manual's page as one program, for a user whom the page's issuer signs in.
import assert from 'node:assert/strict'
import { generateKeyPairSync, sign } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import ts from 'typescript'

const page = readFileSync(new URL('../../../docs/develop/typescript.md', import.meta.url), 'utf8')
const blocksOf = language => [...page.matchAll(/^```(\w+)\n(.*?)^```/gms)]
  .flatMap(([, tag, code]) => tag === language ? [code] : [])
const encode = json => Buffer.from(JSON.stringify(json)).toString('base64url')

/** @param app The folder in which the package is installed. */
export async function runManual(cluster, app) {
  const issuer = JSON.parse(blocksOf('json')[0])
  const { privateKey: key, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  await cluster.request('PUT', '/v1/tables/todos', {})
  await cluster.request('PUT', '/v1/issuers/app', { ...issuer, keys: { keys: [publicKey.export({ format: 'jwk' })] } })

  const profile = { iss: issuer.issuer, aud: issuer.audience, sub: 'auth0|ada', exp: Date.now() / 1000 + 3600 }
  const signed = `${encode({ alg: 'ES256' })}.${encode(profile)}`
  const signature = sign('sha256', Buffer.from(signed), { key, dsaEncoding: 'ieee-p1363' }).toString('base64url')
  const [end, statuses, shown] = [new AbortController(), [], []]
  const { RaftCluster } = await import(pathToFileURL(join(app, 'node_modules/raftcluster/dist/index.js')))
  const { token } = await cluster.request('PUT', '/v1/tokens/service', { role: 'admin' })
  Object.assign(globalThis, {
    service: new RaftCluster({ nodes: cluster.urls, token }),
    auth: { getUser: async () => ({ profile, access_token: `${signed}.${signature}` }) },
    signal: end.signal,
    showStatus: status => statuses.push(status),
    render: rows => end.abort(shown.push(...rows.values())),
  })

  const source = blocksOf('ts').join('\n').replace(/nodes: \[.*?\]/, `nodes: ${JSON.stringify(cluster.urls)}`)
  writeFileSync(join(app, 'manual.js'), ts.transpile(source, { target: 'es2022', module: 'esnext' }))
  await import(pathToFileURL(join(app, 'manual.js')))
  assert.deepEqual([statuses.at(-1), shown], ['online', [{ title: 'Tea', done: true }]])
  console.log('ok: the examples of the manual work for a signed-in user')
}
