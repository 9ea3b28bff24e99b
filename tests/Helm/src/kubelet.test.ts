// The procedures of docs/operate/helm.md under a real kubelet. The tests are steps in the life of one cluster.
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test, type TestContext } from 'node:test'
import { stopApiServer } from './api-server.ts'
import { describeFailure, eventually, kubectl, machine, startKubernetes } from './kubernetes.ts'
import { root, run, scratch, start } from './programs.ts'
import { chart } from './release.ts'
import { connect, Writer } from './writers.ts'

const page = readFileSync(join(root, 'docs/operate/helm.md'), 'utf8')
const identity = await run('age-keygen', [])
const [orders, carts] = [new Writer('orders'), new Writer('carts')]
let hasFailed = false

/** What differs from the page's installation, so that five nodes fit on one small machine. */
const oneMachine = join(scratch, 'one-machine.json')
const archive = {
  enabled: true,
  url: 's3://vault/prod',
  recipients: [(await run('age-keygen', ['-y'], identity)).trim()],
  s3: { endpoint: `http://${machine}:9000`, allowHttp: true, existingSecret: 'backups' },
}

before(() => startAll().catch(fail))
after(stopApiServer)

async function startAll(): Promise<void> {
  writeFileSync(
    oneMachine,
    JSON.stringify({ spread: { hosts: 'preferred' }, resources: { requests: { cpu: '100m', memory: '256Mi' } } }),
  )
  mkdirSync(join(scratch, 's3/vault'), { recursive: true })
  start('rclone', [
    'serve',
    's3',
    's3',
    '--config=/dev/null',
    `--addr=${machine}:9000`,
    '--auth-key=test-key,test-secret',
  ]).unref()
  const version = /^appVersion: "?([^"\n]+)/m.exec(await run('helm', ['show', 'chart', chart]))?.[1]
  await startKubernetes(`registry.example/raftcluster-node:${version}`)
  await kubectl('create', 'namespace', 'raftcluster')
  await kubectl('label', 'namespace', 'raftcluster', 'pod-security.kubernetes.io/enforce=restricted')
  await kubectl(
    'create',
    'secret',
    'generic',
    'backups',
    `--from-literal=identity=${identity}`,
    '--from-literal=credentials=[default]\naws_access_key_id = test-key\naws_secret_access_key = test-secret\n',
  )
}

const raftctl = (pod: number, command: string) =>
  kubectl('exec', `raftcluster-${pod}`, '--', 'raftctl', ...command.split(' '))
const helm = (values: object, ...args: string[]) =>
  run('helm', [...args, 'raftcluster', chart, '--namespace=raftcluster', '--values=-'], JSON.stringify(values))
const upgrade = (values: object) => helm(values, 'upgrade', '--reuse-values')
const podIds = async () => (await kubectl(
  'get',
  'pods',
  '--selector=app.kubernetes.io/name=raftcluster',
  '--output=jsonpath={.items[*].metadata.uid}',
)).split(' ')

/** Runs the page's block that has this text. */
async function follow(text: string): Promise<void> {
  const block = [...page.matchAll(/```sh run by: \.ci\/helm kubelet\n([^`]*)```/g)].find(([all]) => all.includes(text))
  assert.ok(block, `the page has no block with '${text}'`)
  await run('bash', ['-ec', block[1].replace('helm install', `$& --values ${oneMachine}`)])
}

/** Waits until this many pods are up to date and vote, and the cluster can spare any of them. */
async function settle(count: number): Promise<void> {
  await eventually(() => kubectl('rollout', 'status', 'statefulset/raftcluster'))
  await eventually(async () => {
    assert.equal((await podIds()).length, count)
    const { members } = JSON.parse(await raftctl(0, 'member list --json')) as { members: { role: string }[] }
    assert.deepEqual(members.map(member => member.role), Array(count).fill('voter'))
    await raftctl(0, 'table placement carts --wait --timeout=1m')
    for (let pod = 0; pod < count; pod++) await raftctl(0, `node can-stop raftcluster-${pod}`)
  })
}

/** Checks that each pod serves all acknowledged rows, and that none has crashed. */
async function verify(count: number): Promise<void> {
  for (let pod = 0; pod < count; pod++) {
    for (const writer of [orders, carts]) writer.assertAllIn(await raftctl(pod, `row list ${writer.table} --json`))
    await eventually(async () => orders.assertAllIn(await raftctl(pod, 'row list orders --json --consistency=local')))
    const restarts = '--output=jsonpath={.status.containerStatuses[0].restartCount}'
    assert.equal(await kubectl('get', 'pod', `raftcluster-${pod}`, restarts), '0', `restarts of pod ${pod}`)
  }
  // It fails if the replicas of a partition differ.
  await eventually(() => raftctl(0, 'table copies carts'))
}

/** Runs a procedure while both tables are written, and checks the cluster of this size that it leaves. */
async function underWrites(context: TestContext, count: number, procedure: () => Promise<unknown>): Promise<void> {
  const client = await connect()
  context.diagnostic(await orders.during(client, async () => {
    context.diagnostic(await carts.during(client, async () => {
      await procedure()
      await settle(count)
    }))
  }))
  await verify(count)
}

async function fail(error: unknown): Promise<never> {
  hasFailed = true
  console.error(await describeFailure())
  throw error
}

/** A test that needs the cluster as the earlier ones have left it. */
function step(name: string, body: (context: TestContext) => Promise<void>): void {
  test(name, async context => {
    if (hasFailed) return context.skip('an earlier step has failed')
    await body(context).catch(fail)
  })
}

step('an installation has three voters, and requires a token', async context => {
  await follow('helm install')
  await assert.rejects(
    kubectl('exec', 'raftcluster-0', '--', 'env', '--unset=RAFT_TOKEN_FILE', 'raftctl', 'get', 'a'),
    /exit code 6/,
  )
  await eventually(async () => assert.equal(
    await kubectl('get', 'configmap', 'raftcluster', '--output=jsonpath={.data.RAFT_FIRST_START}'),
    'never',
  ))
  await raftctl(0, 'table create orders')
  await raftctl(0, 'table create carts --leaderless n=3')
  await underWrites(context, 3, () => Promise.resolve())
})

step('a rolling update replaces every pod, and loses no write', async context => {
  const old = await podIds()
  await underWrites(context, 3, () => upgrade({ archive }))
  assert.deepEqual((await podIds()).filter(id => old.includes(id)), [])
})

step('the cluster returns after all pods are deleted', context =>
  underWrites(context, 3, () => kubectl('delete', 'pod', '--selector=app.kubernetes.io/name=raftcluster')))

step('a pod that has lost its volume is refilled', async context => {
  const volume = () => kubectl('get', 'pvc', 'data-raftcluster-0', '--output=jsonpath={.spec.volumeName}')
  const old = await volume()
  await raftctl(0, 'leader transfer raftcluster-0')
  await underWrites(context, 3, () => follow('delete pvc data-raftcluster-0'))
  assert.notEqual(await volume(), old)
})

step('it grows to five', context => underWrites(context, 5, () => upgrade({ replicas: 5 })))

step('it shrinks to three', context => underWrites(context, 3, () => follow('member remove')))

step('a new release is restored from the archive', async context => {
  const client = await connect()
  const stopped = Date.now()
  await upgrade({ archive: { backupEvery: '1m' }, options: { 'backup-increments': 1439 } })
  await settle(3)
  await eventually(async () => {
    const { backup, revision } = JSON.parse((await client('GET', '/v1/cluster')).body) as
      { revision: number, backup: { at: string, archivedRevision: number } }
    assert.ok(backup.archivedRevision >= revision && Date.parse(backup.at) > stopped, JSON.stringify(backup))
  })
  await follow('helm uninstall')

  const image = { repository: 'registry.example/raftcluster-node' }
  const restore = { enabled: true, identitySecret: 'backups' }
  await helm({ image, options: { profile: 'production' }, archive, restore }, 'install', `--values=${oneMachine}`)
  await kubectl('wait', 'job', '--all', '--for=condition=Complete', '--timeout=4m')
  await upgrade({ restore: { enabled: false } })
  await settle(3)
  await verify(3)
  await underWrites(context, 3, () => Promise.resolve())
})
