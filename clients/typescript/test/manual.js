// Runs the examples of the manual's two pages, each as one program.
import assert from 'node:assert/strict'
import { generateKeyPairSync, sign } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

const read = page => readFileSync(new URL(`../../../docs/develop/${page}.md`, import.meta.url), 'utf8')
const blocksOf = (text, language) => [...text.matchAll(/^```(\w+)\n(.*?)^```/gms)]
  .flatMap(([, tag, code]) => tag === language ? [code] : [])
const encode = json => Buffer.from(JSON.stringify(json)).toString('base64url')

/** Runs the examples of a text, with these options in place of its nodes. */
async function run(file, text, options) {
  const source = blocksOf(text, 'ts').join('\n').replace(/nodes: \[.*?\]/, `...${JSON.stringify(options)}`)
  writeFileSync(file, source)
  await import(pathToFileURL(file))
}

async function runAsService(cluster, app) {
  const [end, shown] = [new AbortController(), []]
  const { token } = await cluster.request('PUT', '/v1/tokens/service', { role: 'admin' })
  Object.assign(globalThis, { signal: end.signal, render: rows => end.abort(shown.push(...rows.values())) })

  await run(join(app, 'manual.ts'), read('typescript'), { nodes: cluster.urls, token })
  assert.deepEqual(shown, [{ title: 'Tea', done: true }])
}

async function runAsUser(cluster, app) {
  const text = read('sign-in').split('## In TypeScript')[1]
  const issuer = JSON.parse(blocksOf(text, 'json')[0])
  const { privateKey: key, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  await cluster.request('PUT', '/v1/issuers/app', { ...issuer, keys: { keys: [publicKey.export({ format: 'jwk' })] } })

  const profile = { iss: issuer.issuer, aud: issuer.audience, sub: 'auth0|ada', exp: Date.now() / 1000 + 3600 }
  const signed = `${encode({ alg: 'ES256' })}.${encode(profile)}`
  const signature = sign('sha256', Buffer.from(signed), { key, dsaEncoding: 'ieee-p1363' }).toString('base64url')
  const statuses = []
  Object.assign(globalThis, {
    auth: { getUser: async () => ({ profile, access_token: `${signed}.${signature}` }) },
    showStatus: status => statuses.push(status),
  })

  await run(join(app, 'sign-in.ts'), text, { nodes: cluster.urls })
  const { items } = await cluster.request('GET', `/v1/tables/todos/rows?prefix=${encodeURIComponent(profile.sub)}/`)
  assert.deepEqual([statuses.at(-1), items.map(row => row.value)], ['online', [{ title: 'Tea', done: true }]])
}

/** @param app The folder in which the package is installed. */
export async function runManual(cluster, app) {
  await runAsService(cluster, app)
  await runAsUser(cluster, app)
  console.log('ok: the examples of the manual work for a service, and for a signed-in user')
}
