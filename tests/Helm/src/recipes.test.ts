// The commands of docs/operate/helm.md, on the chart's pods. They take minutes, so only chaos/nightly runs them.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { after, before, test } from 'node:test'
import { kubeconfig, startApiServer, stopApiServer } from './api-server.ts'
import { addressOf, createNetwork, gateway, image, Kubelet } from './kubelet.ts'
import { decode } from './objects.ts'
import { root, scratch, send, until } from './programs.ts'
import { Release } from './release.ts'

const pods = [0, 1, 2]
let release: Release
let kubelet: Kubelet

before(async () => {
  await createNetwork()
  await startApiServer()
  symlinkSync(join(root, 'deploy'), join(scratch, 'deploy'))
  release = await Release.prepare('raftcluster')
  kubelet = new Kubelet(release)
  await release.deploy({ image })
  await kubelet.start(...pods)
  await kubelet.ready(...pods)
})
after(async () => {
  await kubelet.close()
  await stopApiServer()
})

const secret = async (name: string, key: string) => decode(await release.get('Secret', `raftcluster-${name}`), key)
const statusWith = async (ca: string, token: string) => (await send(
  `https://${gateway}:8001/v1/kv/step`,
  { ca, servername: 'raftcluster.raftcluster.svc', headers: { authorization: `Bearer ${token}` } },
)).status

/** Runs a section's commands. In each pause the pods get the secrets in turn, and all must go on taking writes. */
async function follow(heading: string): Promise<void> {
  const section = readFileSync(join(root, 'docs/operate/helm.md'), 'utf8').split(`### ${heading}\n`)[1].split('\n##')[0]
  const commands = [...section.matchAll(/```sh run by: .*\n([^`]*)```/g)].map(block => block[1]).join('')
  const standIns = `sleep() { echo PAUSE; read -r; }
    raftctl() { ${join(root, '.ci/podman')} run --rm --network none --user 0 --volume "$PWD:/data" --workdir /data \\
      --entrypoint raftctl ${image.repository}:${image.tag} "$@"; }\n`
  const shell = spawn(
    'bash',
    ['-eo', 'pipefail', '-c', standIns + commands],
    { cwd: scratch, env: { ...process.env, KUBECONFIG: kubeconfig }, stdio: ['pipe', 'pipe', 'inherit'] },
  )
  const ended = once(shell, 'exit')
  for await (const line of createInterface(shell.stdout)) {
    if (line !== 'PAUSE') continue
    for (const pod of pods) {
      await kubelet.refresh(pod)
      await until(() => uses(pod))
      for (const writer of pods) await kubelet.raftctl(writer, 'put step done')
    }
    shell.stdin.write('\n')
  }
  assert.deepEqual(await ended, [0, null])
}

/** Checks that a pod's node has read its certificates and its last token. */
async function uses(pod: number): Promise<void> {
  const ca = await secret('tls', 'ca.crt')
  const token = (await secret('admin', 'token')).split('\n').at(-1)
  const { status, body } = await send(
    `https://${addressOf(pod)}:8001/v1/node`,
    { ca, servername: 'raftcluster.raftcluster.svc', headers: { authorization: `Bearer ${token}` } },
  )
  assert.equal(status, 200)
  const { certificate } = JSON.parse(body) as { certificate: { notAfter: string, trustedAuthorities: string[] } }
  assert.equal(certificate.trustedAuthorities.length, ca.split('BEGIN').length - 1)
  const { validTo } = new X509Certificate(await secret('tls', 'tls.crt'))
  assert.equal(Date.parse(certificate.notAfter), Date.parse(validTo))
}

test('a new token replaces the old one', async () => {
  const [ca, old] = [await secret('tls', 'ca.crt'), await secret('admin', 'token')]
  await follow('A new token')
  assert.equal(await statusWith(ca, await secret('admin', 'token')), 200)
  await until(async () => assert.equal(await statusWith(ca, old), 401))
})

test('a new CA replaces the old one', async () => {
  const [old, token] = [await secret('tls', 'ca.crt'), await secret('admin', 'token')]
  await follow('A new CA')
  assert.equal(await statusWith(readFileSync(join(scratch, 'new/ca.crt'), 'utf8'), token), 200)
  await assert.rejects(statusWith(old, token))
})
