// The chart's pods in real containers. The tests of each suite are steps in the life of one cluster.
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { generateKeyPairSync, sign } from 'node:crypto'
import { mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { apply, startApiServer, stopApiServer } from './api-server.ts'
import { createNetwork, gateway, image, Kubelet } from './kubelet.ts'
import { decode, find, type Job, type PodSpec, type Resource } from './objects.ts'
import { kill, run, scratch, send, start, until } from './programs.ts'
import { Release } from './release.ts'

const identity = await run('age-keygen', [])
const signingKey = generateKeyPairSync('ec', { namedCurve: 'P-256' })
const keys = { keys: [{ ...signingKey.publicKey.export({ format: 'jwk' }), kid: '1' }] }
const signIn = { issuers: { shop: { issuer: 'shop', audience: 'raft', keys, rules: [{ role: 'read' }] } } }
const archive = {
  enabled: true,
  url: 's3://vault/prod',
  every: '1s',
  recipients: [(await run('age-keygen', ['-y'], identity)).trim()],
  s3: { endpoint: `http://${gateway}:9000`, allowHttp: true, existingSecret: 'backups' },
}
let bucket: ChildProcess
let release: Release
let kubelet: Kubelet

before(async () => {
  await createNetwork()
  mkdirSync(join(scratch, 's3/vault'), { recursive: true })
  bucket = start('rclone', [
    'serve',
    's3',
    's3',
    '--config=/dev/null',
    `--addr=${gateway}:9000`,
    '--auth-key=test-key,test-secret',
  ])
  await startApiServer()
})
after(() => Promise.all([kill(bucket), stopApiServer()]))

async function prepare(namespace: string): Promise<void> {
  release = await Release.prepare(namespace)
  kubelet = new Kubelet(release)
  const credentials = '[default]\naws_access_key_id = test-key\naws_secret_access_key = test-secret\n'
  const data = { credentials: btoa(credentials), identity: btoa(identity) }
  await apply(namespace, { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'backups' }, data })
}

/** Sends a GET as a client does: to the service, trusting only the chart's CA. */
async function get(path: string, token?: string) {
  return send(`https://${gateway}:8001${path}`, {
    ca: decode(await release.get('Secret', 'raftcluster-tls'), 'ca.crt'),
    servername: `raftcluster.${release.namespace}.svc`,
    headers: token ? { authorization: `Bearer ${token}` } : {},
  })
}

function untilVoters(count: number): Promise<void> {
  return until(async () => {
    const { members } = JSON.parse(await kubelet.raftctl(0, 'member list --json')) as { members: { role: string }[] }
    assert.deepEqual(members.map(member => member.role), Array(count).fill('voter'))
  })
}

async function restartInTurn(...ordinals: number[]): Promise<void> {
  for (const ordinal of ordinals) {
    await kubelet.start(ordinal)
    await kubelet.ready(ordinal)
  }
}

describe('a new cluster', () => {
  const dataOf = (ordinal: number) => kubelet.folderOf(`data-raftcluster-${ordinal}`)
  before(() => prepare('shop'))
  after(() => kubelet.close())

  test('three pods with the defaults pass their probes, and require TLS and a token', async () => {
    await release.deploy({ image })
    await kubelet.start(0, 1, 2)
    await kubelet.ready(0, 1, 2)
    await kubelet.raftctl(0, 'put greeting hello')
    const token = decode(await release.get('Secret', 'raftcluster-admin'), 'token')
    assert.deepEqual(await get('/v1/kv/greeting', token), { status: 200, body: 'hello' })
    assert.equal((await get('/v1/kv/greeting')).status, 401)
    assert.notEqual(await send(`http://${gateway}:8001/livez`).then(response => response.status, () => 0), 200)
    const monitor = await kubelet.raftctl(0, 'token create prometheus --role monitor')
    assert.equal((await get('/metrics', monitor)).status, 200)
  })

  test('the pod of helm test succeeds', async () => {
    const { metadata, spec } = find<Resource<PodSpec>>(await release.rendered('hooks'), 'Pod')
    await kubelet.runJob({ metadata, spec: { template: { metadata, spec } } } as Job)
  })

  test('it grows to five, and a node that missed that follows a new member', async () => {
    await kubelet.stop(2)
    await release.deploy({ image, archive, signIn, replicas: 5 })
    await kubelet.start(3, 4)
    await kubelet.ready(3, 4)
    await untilVoters(5)
    await kubelet.raftctl(0, 'leader transfer raftcluster-4')
    await restartInTurn(2)
  })

  test('the hook defines an issuer, whose JWT then works', async () => {
    await kubelet.runJob(find<Job>(await release.rendered('hooks'), 'Job'))
    const claims = { iss: 'shop', aud: 'raft', sub: 'ada', exp: Math.floor(Date.now() / 1000) + 3600 }
    const signed = [{ alg: 'ES256', kid: '1' }, claims]
      .map(part => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')
    const signature = sign('sha256', Buffer.from(signed), { key: signingKey.privateKey, dsaEncoding: 'ieee-p1363' })
    await until(async () => {
      assert.equal((await get('/v1/kv/greeting', `${signed}.${signature.toString('base64url')}`)).body, 'hello')
    })
  })

  test('the first three pods start no cluster on empty disks while the others are down', async () => {
    await kubelet.stop(0, 1, 2, 3, 4)
    rmSync(dataOf(0), { recursive: true })
    for (const ordinal of [1, 2]) renameSync(dataOf(ordinal), `${dataOf(ordinal)}-saved`)
    await kubelet.start(0, 1, 2)
    for (const ordinal of [0, 1, 2]) {
      await until(async () => assert.match((await kubelet.probe(ordinal, 'readinessProbe')).body, /waiting to join/))
      assert.equal((await kubelet.probe(ordinal, 'livenessProbe')).status, 200)
    }
  })

  test('the first pod refills its lost disk when a majority is back', async () => {
    await kubelet.stop(1, 2)
    for (const ordinal of [1, 2]) {
      rmSync(dataOf(ordinal), { recursive: true })
      renameSync(`${dataOf(ordinal)}-saved`, dataOf(ordinal))
    }
    await kubelet.start(1, 2, 3, 4)
    await kubelet.ready(0, 1, 2, 3, 4)
    assert.equal(await kubelet.raftctl(0, 'get greeting'), 'hello')
  })

  test('it shrinks after the commands that the refusal names', async () => {
    const refusal = await release.deploy({ image, archive }).catch(String)
    const commands = [...refusal.matchAll(/-- raftctl (member remove raftcluster-(\d))/g)]
    assert.equal(commands.length, 2, refusal)
    for (const [, command, ordinal] of commands) {
      await until(() => kubelet.raftctl(0, command))
      await release.reportExit(Number(ordinal), await kubelet.exitCode(Number(ordinal)))
    }
    await release.deploy({ image, archive })
    await untilVoters(3)
  })

  test('the archive has encrypted files', () => until(async () => {
    assert.match(readdirSync(join(scratch, 's3'), { recursive: true }).join(), /\.raftbackup\.age/)
  }))
})

describe('a cluster that is restored from that archive', () => {
  before(() => prepare('restored'))
  after(() => kubelet.close())

  test('the Job fills the first volume, and the other pods join', async () => {
    const values = { image, archive, tls: { enabled: false } }
    await release.deploy({ ...values, restore: { enabled: true, identitySecret: 'backups' } })
    await kubelet.runJob(find<Job>(await release.rendered('manifest'), 'Job'))
    await release.deploy(values)
    await kubelet.start(0, 1, 2)
    await kubelet.ready(0, 1, 2)
    await untilVoters(3)
    assert.equal(await kubelet.raftctl(2, 'get greeting'), 'hello')
  })

  test('two upgrades switch it to TLS', async () => {
    for (const tls of [{ optional: true }, {}]) {
      await release.deploy({ image, tls })
      await restartInTurn(2, 1, 0)
    }
    const token = decode(await release.get('Secret', 'raftcluster-admin'), 'token')
    assert.equal((await get('/v1/kv/greeting', token)).body, 'hello')
  })
})
