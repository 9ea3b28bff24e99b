// Installs and upgrades against the real kube-apiserver.
import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { apply, call, pathOf, startApiServer, stopApiServer } from './api-server.ts'
import { decode, find, parse, variable, type Job } from './objects.ts'
import { root, until } from './programs.ts'
import { Release, template } from './release.ts'

before(() => startApiServer())
after(stopApiServer)

const secretsOf = (release: Release) =>
  Promise.all(['admin', 'ca', 'tls'].map(async name => (await release.get('Secret', `raftcluster-${name}`)).data))
const foundersOf = async (release: Release) => variable(await release.statefulSet(), 'RAFT_MEMBERS')?.split(',').length

async function createPods(release: Release): Promise<void> {
  const { replicas } = (await release.statefulSet()).spec
  for (let ordinal = 0; ordinal < replicas; ordinal++) await release.createNodePod(ordinal)
}

test('secrets and the record of growth outlast an upgrade and an uninstall', async () => {
  const release = await Release.prepare('kept')
  assert.match(await release.deploy(), /kubectl -n kept exec raftcluster-0 -- raftctl status/)
  const secrets = await secretsOf(release)
  const pod = (await release.statefulSet()).spec.template
  assert.match(await release.deploy(), /No pod was ready/)
  assert.deepEqual((await release.statefulSet()).spec.template, pod, 'no pod restarts')
  assert.equal(await foundersOf(release), 3)

  await release.deploy({ replicas: 5 })
  await createPods(release)
  assert.equal(await foundersOf(release), undefined)
  await release.helm(['uninstall', 'raftcluster'])
  await assert.rejects(release.deploy(), /The cluster has 5 nodes, and replicas is 3/)
  await release.deploy({ replicas: 5 })
  assert.equal(await foundersOf(release), undefined)
  assert.deepEqual(await secretsOf(release), secrets)
})

test('the mark of a cluster outlasts an upgrade, but not an uninstall', async () => {
  const release = await Release.prepare('marked')
  const firstStart = async () => (await release.get('ConfigMap', 'raftcluster')).data?.RAFT_FIRST_START
  await release.deploy({ replicas: 1 })
  assert.equal(await firstStart(), undefined)

  await call(
    'PATCH',
    `${pathOf(release.namespace, 'apps/v1', 'StatefulSet', 'raftcluster')}/status?fieldManager=controller&force=true`,
    { apiVersion: 'apps/v1', kind: 'StatefulSet', status: { replicas: 1, readyReplicas: 1 } },
  )
  await release.runScript(await release.rendered('manifest'), 'mark')
  await release.deploy({ replicas: 1, options: { 'keep-history': '48h' } })
  assert.equal(await firstStart(), 'never')

  await release.helm(['uninstall', 'raftcluster'])
  await release.deploy({ replicas: 1 })
  assert.equal(await firstStart(), undefined)
})

test('a new name or a deleted certificate gets a certificate of the same CA', async () => {
  const release = await Release.prepare('renewed')
  await release.deploy()
  const [, ca, first] = await secretsOf(release)
  const values = { tls: { extraNames: ['raft.example.com'] } }
  await release.deploy(values)
  const [, , second] = await secretsOf(release)
  await release.delete('Secret', 'raftcluster-tls')
  await release.deploy(values)
  const [, , third] = await secretsOf(release)
  assert.equal(new Set([first, second, third].map(data => data?.['tls.crt'])).size, 3)
  assert.deepEqual([second?.['ca.crt'], third?.['ca.crt']], [ca?.['tls.crt'], ca?.['tls.crt']])

  await release.delete('Secret', 'raftcluster-ca')
  await assert.rejects(release.deploy(), /raftcluster-ca, is missing/)
})

test('without Helm, a Job creates the secrets once, and issues certificates of the same CA', async () => {
  const release = await Release.prepare('synced')
  await release.sync()
  const [token, ca, first] = await secretsOf(release)
  assert.equal(await release.sync({ replicas: 5 }), '')
  assert.deepEqual(await secretsOf(release), [token, ca, first])

  const values = { tls: { extraNames: ['10.0.0.1'] } }
  await release.sync(values)
  const secret = await release.get('Secret', 'raftcluster-tls')
  const certificate = new X509Certificate(decode(secret, 'tls.crt'))
  assert.ok(certificate.checkIP('10.0.0.1') && certificate.checkHost('raftcluster-8.raftcluster-nodes.synced.svc'))
  assert.ok(certificate.verify(new X509Certificate(decode(secret, 'ca.crt')).publicKey))
  await release.delete('Secret', 'raftcluster-tls')
  await release.sync(values)
  const [sameToken, sameCa, renewed] = await secretsOf(release)
  assert.deepEqual([sameToken, sameCa, renewed?.['ca.crt']], [token, ca, ca?.['tls.crt']])

  await release.delete('Secret', 'raftcluster-ca')
  await assert.rejects(release.sync(), /raftcluster-tls needs a new certificate/)
})

test('the Job keeps the secrets of an earlier rendering, and protects them from pruning', async () => {
  const release = await Release.prepare('inherited')
  for (const object of await template({ generateSecrets: true }, '--namespace=inherited')) {
    await apply(release.namespace, object)
  }
  const secrets = await secretsOf(release)
  await release.sync()
  assert.deepEqual(await secretsOf(release), secrets)
  for (const name of ['admin', 'ca', 'tls']) {
    const { metadata } = await release.get('Secret', `raftcluster-${name}`)
    assert.match(JSON.stringify(metadata.annotations), /Prune=false/)
  }
})

test('an upgrade that forgets the secrets of the cluster is refused', async () => {
  const release = await Release.prepare('forgotten')
  const own = { existingSecret: 'mine' }
  await release.deploy({ tls: own, auth: own })
  await assert.rejects(release.deploy({ auth: own }), /the Secret mine, and these values would replace its CA/)
  await assert.rejects(release.deploy({ tls: own }), /the Secret mine, and these values would replace its token/)
  await release.deploy({ generateSecrets: true })
  await release.delete('Secret', 'raftcluster-admin')
  await assert.rejects(release.deploy(), /would replace its token/)
})

test('shrinking is refused until the members are removed', async () => {
  const release = await Release.prepare('shrunk')
  await release.deploy({ replicas: 5 })
  await createPods(release)
  assert.equal(await foundersOf(release), 5)
  await release.reportExit(4, 1)
  await assert.rejects(release.deploy(), /member remove raftcluster-4\n.*member remove raftcluster-3\n/)
  await release.reportExit(4, 9)
  await assert.rejects(release.deploy(), /first:\n.*member remove raftcluster-3\nTry/)
  assert.equal((await release.statefulSet()).spec.replicas, 5)

  assert.match(await release.deploy({ removedMembers: ['raftcluster-3'] }), /delete pvc data-raftcluster-4/)
  await assert.rejects(release.deploy({ replicas: 5 }), /delete pvc data-raftcluster-3/)
  await release.delete('PersistentVolumeClaim', 'data-raftcluster-3')
  await release.delete('PersistentVolumeClaim', 'data-raftcluster-4')
  await release.deploy({ replicas: 5 })
  assert.equal(await foundersOf(release), undefined)
})

test('changes that would break a running cluster are refused', async () => {
  const release = await Release.prepare('guarded')
  await release.deploy({ tls: { enabled: false } })
  await assert.rejects(release.deploy(), /tls.optional first/)
  await assert.rejects(release.deploy({ tls: { enabled: false }, auth: { enabled: false } }), /without their tokens/)
  await assert.rejects(release.deploy({ replicas: 5, initialReplicas: 5 }), /initialReplicas is 3/)
  const archive = { url: 's3://vault', s3: { ambient: true } }
  await assert.rejects(release.deploy({ restore: { enabled: true }, archive }), /A restore makes a new cluster/)
})

test('an upgrade that has failed counts for nothing', async () => {
  const release = await Release.prepare('failed')
  const plain = { tls: { enabled: false } }
  await release.deploy(plain)
  await createPods(release)
  await assert.rejects(release.deploy({ replicas: 5, tls: { optional: true }, storage: { size: '20Gi' } }), /Forbidden/)
  await assert.rejects(release.deploy(), /tls.optional first/)
  await release.deploy(plain)
  assert.equal(await foundersOf(release), 3)
})

test('nodes that were scaled away by hand are still members', async () => {
  const release = await Release.prepare('scaled')
  await release.deploy({ replicas: 5 })
  await createPods(release)
  const path = pathOf(release.namespace, 'apps/v1', 'StatefulSet', 'raftcluster')
  await call(
    'PATCH',
    `${path}?fieldManager=kubectl&force=true`,
    { apiVersion: 'apps/v1', kind: 'StatefulSet', spec: { replicas: 3 } },
  )
  await assert.rejects(release.deploy(), /The cluster has 5 nodes/)
})

test('the API server accepts the objects and pods of every optional value', async () => {
  // These definitions accept any content. values.test.ts checks that against the real schemas.
  for (const [group, kind] of [
    ['cert-manager.io', 'Certificate'],
    ['monitoring.coreos.com', 'ServiceMonitor'],
    ['monitoring.coreos.com', 'PrometheusRule'],
  ]) {
    const plural = `${kind.toLowerCase()}s`
    const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } }
    const versions = [{ name: 'v1', served: true, storage: true, schema }]
    await apply('', {
      apiVersion: 'apiextensions.k8s.io/v1',
      kind: 'CustomResourceDefinition',
      metadata: { name: `${plural}.${group}` },
      spec: { group, scope: 'Namespaced', names: { kind, plural }, versions },
    })
    await until(() => call('GET', `/apis/${group}/v1/${plural}`))
  }

  const release = await Release.prepare('123')
  const everything = '--values=tests/Helm/everything.yaml'
  const restore = { enabled: true, toTime: '2027-01-31T17:59:00+01:00', history: 'a: b', identitySecret: 'no' }
  await release.deploy({ restore }, everything)
  await release.createPod('restore', find<Job>(await release.rendered('manifest'), 'Job').spec.template)

  await release.deploy({ image: { digest: `sha256:${'0'.repeat(64)}` } }, everything)
  await release.createNodePod(0)
  const hook = find<Job>(await release.rendered('hooks'), 'Job')
  await apply(release.namespace, hook)
  await release.createPod('issuers', hook.spec.template)
})

const read = (...path: string[]) => parse(readFileSync(join(root, ...path), 'utf8'))
const adopt = ['--values=deploy/helm/kubernetes-values.yaml', '--take-ownership', '--force-conflicts']

test('deploy/kubernetes gets its secrets in any namespace, and Helm can adopt it', async () => {
  const release = await Release.prepare('manifests')
  const objects = readdirSync(join(root, 'deploy/kubernetes'))
    .filter(file => file.endsWith('.yaml') && file !== 'kustomization.yaml')
    .flatMap(file => read('deploy/kubernetes', file))
  assert.ok(objects.every(object => object.kind !== 'Secret'))
  for (const object of objects) await apply(release.namespace, object)
  await release.runScript(objects, 'secrets')
  const certificate = new X509Certificate(decode(await release.get('Secret', 'raftcluster-tls'), 'tls.crt'))
  assert.ok(certificate.checkHost('raftcluster-2.raftcluster-nodes.manifests.svc'))

  const [token, ca] = await secretsOf(release)
  await release.deploy({ image: { repository: 'registry.example/raftcluster-node' } }, ...adopt)
  assert.deepEqual((await secretsOf(release)).slice(0, 2), [token, ca])
  assert.equal(await foundersOf(release), 3)
})

test('without TLS and tokens, the manifests apply over those of 0.8.0', async () => {
  const release = await Release.prepare('unprotected')
  const off = '--set=tls.enabled=false,auth.enabled=false'
  const old = read('tests/Helm/manifests-0.8.0.yaml')
  for (const object of old) await apply(release.namespace, object)
  await assert.rejects(release.deploy({}, ...adopt), /tls.optional first/)

  const current = await template({}, '--values=deploy/helm/kubernetes-values.yaml', off, '--namespace=unprotected')
  for (const object of current) await apply(release.namespace, object)
  for (const { kind, metadata } of old) find(current, kind, metadata.name)
  // Old and new pods run together.
  for (const name of ['RAFT_HTTP', 'RAFT_PEER', 'RAFT_MEMBERS', 'RAFT_JOIN']) {
    assert.equal(variable(find(current, 'StatefulSet'), name), variable(find(old, 'StatefulSet'), name))
  }
  assert.equal(variable(find(current, 'StatefulSet'), 'RAFT_INSECURE'), 'true')
})
