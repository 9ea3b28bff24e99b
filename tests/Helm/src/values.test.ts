// What the chart renders and rejects without an API server.
import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Certificate } from '@kubernetes-models/cert-manager/cert-manager.io/v1/Certificate'
import { PrometheusRule } from '@kubernetes-models/prometheus-operator/monitoring.coreos.com/v1/PrometheusRule'
import { ServiceMonitor } from '@kubernetes-models/prometheus-operator/monitoring.coreos.com/v1/ServiceMonitor'
import { parse as parseYaml } from 'yaml'
import { decode, find, variable, type Resource, type StatefulSet } from './objects.ts'
import { root, run } from './programs.ts'
import { chart, componentOf, template } from './release.ts'

const read = (path: string) => readFileSync(join(root, path), 'utf8')
const everything = await template({}, '--values=tests/Helm/everything.yaml')
const ownSecrets = { tls: { existingSecret: 'mine' }, auth: { existingSecret: 'mine' } }

test('the chart passes the linter, and has the version of the product', async () => {
  await run('helm', ['lint', '--strict', chart])
  const product = /<Version>(.+)<\/Version>/.exec(read('Directory.Build.props'))?.[1]
  const { version, appVersion } = parseYaml(read(`${chart}/Chart.yaml`)) as Record<string, string>
  assert.deepEqual([version, appVersion], [product, product])
})

test('the certificate covers the last pod that can be added', async () => {
  const secret = find(await template({ generateSecrets: true }, '--namespace=shop'), 'Secret', 'raftcluster-tls')
  const certificate = new X509Certificate(decode(secret, 'tls.crt'))
  assert.ok(certificate.checkIssued(new X509Certificate(decode(secret, 'ca.crt'))))
  const pod = 'raftcluster-8.raftcluster-nodes.shop.svc'
  for (const host of ['raftcluster-8', pod, `${pod}.cluster.local`, 'raftcluster.shop.svc']) {
    assert.ok(certificate.checkHost(host), host)
  }
})

test('read replicas have a certificate, and an autoscaler keeps its number', async () => {
  const objects = await template({ generateSecrets: true, readReplicas: { count: 2 } }, '--namespace=shop')
  const certificate = new X509Certificate(decode(find(objects, 'Secret', 'raftcluster-tls'), 'tls.crt'))
  assert.ok(certificate.checkHost('10-0-0-5.shop.pod') && certificate.checkHost('raftcluster-read.shop.svc'))

  const scaled = await template({ ...ownSecrets, readReplicas: { autoscaled: true } })
  const counts = [objects, scaled].map(all => find<Resource<{ replicas?: number }>>(all, 'Deployment').spec.replicas)
  assert.deepEqual(counts, [2, undefined])
})

test('an IP address among the extra names is an address of the certificate', async () => {
  const addresses = ['10.0.0.1', 'fd00::1']
  const extraNames = ['raft.example', ...addresses]
  const secret = find(await template({ generateSecrets: true, tls: { extraNames } }), 'Secret', 'raftcluster-tls')
  const certificate = new X509Certificate(decode(secret, 'tls.crt'))
  assert.ok(certificate.checkHost('raft.example') && addresses.every(address => certificate.checkIP(address)))

  const certManager = { enabled: true, issuerRef: { name: 'ca' } }
  const objects = await template({ ...ownSecrets, tls: { extraNames, certManager } })
  const { spec } = find<Resource<{ dnsNames: string[], ipAddresses: string[] }>>(objects, 'Certificate')
  assert.deepEqual([spec.dnsNames.at(-1), spec.ipAddresses], ['raft.example', addresses])
})

test('nodes listen on IPv4, or on IPv6 if the options say so', async () => {
  const listen = async (options: object) =>
    find(await template({ ...ownSecrets, options }), 'ConfigMap', 'raftcluster').data?.RAFT_LISTEN
  assert.deepEqual([await listen({}), await listen({ listen: '::' })], ['0.0.0.0', '::'])
})

test('each pod finds its priority in the file with its name', async () => {
  const objects = await template({ ...ownSecrets, priorities: [200, 0] })
  const files = find(objects, 'ConfigMap', 'raftcluster-priorities').data
  assert.deepEqual(
    [0, 1, 2, 8].map(pod => files?.[`raftcluster-${pod}.json`]),
    ['{"priority":200}', '{"priority":0}', '{}', '{}'],
  )
  assert.equal(variable(find(objects, 'StatefulSet'), 'RAFT_CONFIG'), '/etc/raftcluster/priorities/$(RAFT_NODE).json')
})

test('with existing secrets, two renderings are equal and have no secret', async () => {
  const objects = await template(ownSecrets)
  assert.deepEqual(await template(ownSecrets), objects)
  assert.ok(objects.every(object => object.kind !== 'Secret' && componentOf(object) !== 'secrets'))
})

test('without an API server, only initialReplicas nodes start a cluster', async () => {
  const founders = async (values: object) =>
    variable(find<StatefulSet>(await template({ ...ownSecrets, ...values }), 'StatefulSet'), 'RAFT_MEMBERS')
      ?.split(',').length
  assert.equal(await founders({}), 3)
  assert.equal(await founders({ replicas: 1 }), 1)
  assert.equal(await founders({ replicas: 5 }), undefined)
  assert.equal(await founders({ replicas: 5, initialReplicas: 5 }), 5)
  assert.equal(await founders({ initialReplicas: 0 }), undefined)
})

test('pods that may start a cluster come with the Job that forbids a second one', async () => {
  for (const values of [{}, { replicas: 1 }, { replicas: 5 }, { initialReplicas: 0 }]) {
    const objects = await template({ ...ownSecrets, ...values })
    const set = find<StatefulSet>(objects, 'StatefulSet')
    assert.equal(objects.some(object => componentOf(object) === 'mark'), variable(set, 'RAFT_MEMBERS') !== undefined)
    assert.equal(variable(set, 'RAFT_FIRST_START'), undefined, 'it would override the ConfigMap')
  }
})

test('nodes are insecure only if the values turn a protection off', async () => {
  const insecure = async (values: object) => variable(find(await template(values), 'StatefulSet'), 'RAFT_INSECURE')
  assert.equal(await insecure({}), 'false')
  for (const values of [{ auth: { enabled: false } }, { tls: { enabled: false } }, { tls: { optional: true } }]) {
    assert.equal(await insecure(values), 'true')
  }
})

test('without an API server, two renderings of the defaults are equal, and have no secret and no test', async () => {
  const objects = await template({})
  assert.deepEqual(await template({}), objects)
  assert.ok(objects.every(object => object.kind !== 'Secret' && object.kind !== 'Pod'))
})

test('the usual values of charts reach the objects', async () => {
  const nodeAffinity = { preferredDuringSchedulingIgnoredDuringExecution: [] }
  const objects = await template({
    ...ownSecrets,
    fullnameOverride: 'db',
    commonLabels: { team: 'a' },
    affinity: { nodeAffinity },
    serviceAccount: { create: true },
    probes: { liveness: { failureThreshold: 6 } },
    containerSecurityContext: { runAsUser: 7 },
    disruptionBudget: { enabled: false },
  })
  assert.ok(objects.every(object => JSON.stringify(object.metadata).includes('"team":"a"')))
  assert.ok(objects.every(object => object.metadata.name.startsWith('db') && object.kind !== 'PodDisruptionBudget'))
  find(objects, 'ServiceAccount', 'db')
  const pod = JSON.stringify(find<StatefulSet>(objects, 'StatefulSet').spec.template)
  for (const text of [
    '"team":"a"',
    'nodeAffinity',
    'podAntiAffinity',
    '"serviceAccountName":"db"',
    '"runAsUser":7',
    '"failureThreshold":6,"periodSeconds":10',
    '"readOnlyRootFilesystem":true',
  ]) {
    assert.ok(pod.includes(text), text)
  }
  assert.match(JSON.stringify(find(objects, 'Service', 'db')), /"appProtocol":"https"/)
})

test('values stay the text that they were', () => {
  const config = find(everything, 'ConfigMap', 'raftcluster').data
  assert.deepEqual(
    [config?.RAFT_IDEMPOTENCY_KEYS, config?.RAFT_ETCD_METRICS, config?.RAFT_SITE, config?.RAFT_AUDIT_LOG],
    ['3000000', 'true', '007', '/data/a: "b" # $(RAFT_NODE) {{ c }}'],
  )
  assert.equal(variable(find(everything, 'StatefulSet'), 'RAFT_BACKUP_URL'), 's3://vault/a, $$(RAFT_NODE)')
  assert.match(find(everything, 'ConfigMap', 'raftcluster-issuers').data?.['shop.json'] ?? '', /"on":\["notes/)
})

test('the objects of cert-manager and Prometheus fit their schemas', () => {
  new Certificate(find(everything, 'Certificate') as never).validate()
  new ServiceMonitor(find(everything, 'ServiceMonitor') as never).validate()
  new PrometheusRule(find(everything, 'PrometheusRule') as never).validate()
})

test('the PrometheusRule has the rules of deploy/prometheus', () => {
  const groups = readdirSync(join(root, 'deploy/prometheus/rules')).sort()
    .flatMap(file => (parseYaml(read(`deploy/prometheus/rules/${file}`)) as { groups: unknown[] }).groups)
  assert.deepEqual(find(everything, 'PrometheusRule').spec, { groups })
})

test('an empty list of clients admits no client', async () => {
  const objects = await template({ ...ownSecrets, networkPolicy: { clients: [] } })
  assert.equal(find<Resource<{ ingress: unknown[] }>>(objects, 'NetworkPolicy').spec.ingress.length, 1)
})

const bucket = { enabled: true, url: 's3://vault' }
const issuers = { shop: { issuer: 'https://id.example', audience: 'raft' } }
const wrong: [object, RegExp][] = [
  [{ replica: 5 }, /replica/],
  [{ replicas: 2 }, /replicas/],
  [{ replicas: 10 }, /replicas/],
  [{ tls: { enable: false } }, /enable/],
  [{ tls: { enabled: 'false' } }, /enabled/],
  [{ image: { tag: 0.4 } }, /tag/],
  [{ image: { repository: 'registry.example/node:1' } }, /repository/],
  [{ storage: { size: '10GB' } }, /size/],
  [{ resources: { limit: { memory: '1Gi' } } }, /limit/],
  [{ options: { 'keep-histroy': '1h' } }, /keep-histroy is not an option/],
  [{ options: { members: 'a' } }, /is set by the chart/],
  [{ options: { listen: '10.0.0.1' } }, /options.listen must be/],
  [{ tls: { extraNames: ['10.0.0.256'] } }, /extraNames/],
  [{ options: { 'tls-client-required': true } }, /would reject the probes/],
  [{ podLabels: { 'app.kubernetes.io/name': 'other' } }, /can't replace/],
  [{ tls: { certManager: { enabled: true } } }, /needs issuerRef.name/],
  [{ tls: { enabled: false, existingSecret: 'mine' } }, /need tls.enabled/],
  [{ restore: { keepDeadlines: true } }, /keepDeadlines/],
  [{ archive: { enabled: true } }, /needs archive.url/],
  [{ archive: bucket }, /exactly one/],
  [{ archive: { ...bucket, s3: { ambient: true, endpoint: 'http://s3.example' } } }, /has no TLS/],
  [{ archive: { recipients: ['AGE-SECRET-KEY-1'] } }, /recipients/],
  [{ signIn: { issuers } }, /signIn.allow must name/],
  [{ signIn: { issuers }, auth: { enabled: false } }, /need auth.enabled/],
  [{ removedMembers: ['raftcluster-3'], replicas: 5 }, /Delete it from that list/],
]
for (const [values, message] of wrong) {
  test(`${JSON.stringify(values)} is rejected`, () =>
    // The first line is the command.
    assert.rejects(template(values), (error: Error) => message.test(error.message.replace(/.*/, ''))))
}
