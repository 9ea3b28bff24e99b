// Runs a release's pods with 'podman kube play', and does the work of a kubelet, DNS and a service that Podman lacks.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { chmodSync, chownSync, mkdirSync, writeFileSync } from 'node:fs'
import { connect, createServer, type Server } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { stringify } from 'yaml'
import { decode, type Container, type Job, type PodSpec, type Volume } from './objects.ts'
import { root, run, scratch, send, until, type Response } from './programs.ts'
import type { Release } from './release.ts'

/** The tests' own address in the pods' network. The service for clients listens there. */
export const gateway = '10.244.0.1'
export const image = { repository: 'localhost/raftcluster-node', tag: 'test', pullPolicy: 'Never' }

const podman = join(root, '.ci/podman')
const nodeSlots = [0, 1, 2, 3, 4]
const jobSlot = 5
export const addressOf = (slot: number) => `10.244.0.${10 + slot}`
const podOf = (slot: number) => `helm-test-${slot}`
const ip = (command: string) => run('ip', command.split(' '))

/** Gives each pod a network namespace on one bridge, which leads nowhere else. */
export async function createNetwork(): Promise<void> {
  await ip('link add pods up type bridge')
  await ip(`address add ${gateway}/24 dev pods`)
  for (const slot of [...nodeSlots, jobSlot]) {
    const pod = podOf(slot)
    await ip(`netns add ${pod}`)
    await ip(`link add ${pod} up master pods type veth peer name eth0 netns ${pod}`)
    await ip(`-n ${pod} address add ${addressOf(slot)}/24 dev eth0`)
    await ip(`-n ${pod} link set eth0 up`)
    await ip(`-n ${pod} link set lo up`)
  }
}

export class Kubelet {
  private readonly containers = new Map<number, Container>()
  private readonly hosts = join(scratch, 'hosts')
  private readonly service: Server
  private readonly release: Release

  constructor(release: Release) {
    this.release = release
    const domain = `${release.namespace}.svc`
    const names = nodeSlots.map(slot => `${addressOf(slot)} raftcluster-${slot}.raftcluster-nodes.${domain}\n`)
    writeFileSync(this.hosts, `127.0.0.1 localhost\n${gateway} raftcluster.${domain}\n${names.join('')}`)
    this.service = createServer(client => {
      client.on('error', () => undefined)
      Promise.any(nodeSlots.map(slot => this.passes(slot, 'readinessProbe').then(() => addressOf(slot)))).then(
        address => pipeline(client, connect(8001, address), client, () => undefined),
        () => client.resetAndDestroy(),
      )
    }).listen(8001, gateway)
  }

  /** Starts nodes from the current template. A pod that exists is replaced, and keeps its volume. */
  async start(...ordinals: number[]): Promise<void> {
    await Promise.all(ordinals.map(async ordinal => {
      const spec = await this.release.createNodePod(ordinal)
      await this.stop(ordinal)
      await this.play(ordinal, `raftcluster-${ordinal}`, spec)
      this.containers.set(ordinal, spec.containers[0])
    }))
  }

  /** Stops nodes with SIGTERM. */
  async stop(...ordinals: number[]): Promise<void> {
    const running = ordinals.filter(ordinal => this.containers.delete(ordinal))
    if (running.length > 0) await run(podman, ['stop', '--time=45', ...running.map(slot => `${podOf(slot)}-node`)])
  }

  /** Gives running pods the secrets as they are now. */
  async refresh(...ordinals: number[]): Promise<void> {
    const { volumes, securityContext } = (await this.release.statefulSet()).spec.template.spec
    for (const ordinal of ordinals) {
      for (const volume of volumes.filter(volume => volume.secret)) {
        await this.mount(`raftcluster-${ordinal}`, volume, securityContext.fsGroup)
      }
    }
  }

  /** Waits until these nodes pass all three probes. */
  async ready(...ordinals: number[]): Promise<void> {
    for (const ordinal of ordinals) {
      for (const probe of ['startupProbe', 'livenessProbe', 'readinessProbe'] as const) {
        await until(() => this.passes(ordinal, probe)).catch(async (error: unknown) => {
          assert.fail(`${probe} of ${ordinal}: ${String(error)}\n${await this.log(ordinal, 'node')}`)
        })
      }
    }
  }

  /** Sends a probe as a kubelet does: to the pod's address, without a token, and trusting any certificate. */
  probe(ordinal: number, name: 'startupProbe' | 'livenessProbe' | 'readinessProbe'): Promise<Response> {
    const container = this.containers.get(ordinal)
    const get = container?.[name]?.httpGet
    assert.ok(get, `pod ${ordinal} does not run`)
    const port = container.ports?.find(port => port.name === get.port)?.containerPort
    return send(`${get.scheme.toLowerCase()}://${addressOf(ordinal)}:${port}${get.path}`, { rejectUnauthorized: false })
  }

  /** As 'kubectl exec POD -- raftctl'. */
  async raftctl(ordinal: number, command: string): Promise<string> {
    return (await run(podman, ['exec', `${podOf(ordinal)}-node`, 'raftctl', ...command.split(' '), '--timeout=1m']))
      .trim()
  }

  async exitCode(slot: number, container = 'node'): Promise<number> {
    return Number(await run(podman, ['wait', `${podOf(slot)}-${container}`]))
  }

  /** Runs a Job's pod, which must succeed. */
  async runJob(job: Job): Promise<void> {
    const spec = await this.release.createPod(job.metadata.name, job.spec.template)
    await this.play(jobSlot, job.metadata.name, spec)
    for (const { name } of spec.containers) {
      assert.equal(await this.exitCode(jobSlot, name), 0, await this.log(jobSlot, name))
    }
  }

  /** The folder that stands for a volume. */
  folderOf(name: string): string {
    return join(scratch, this.release.namespace, name)
  }

  async close(): Promise<void> {
    this.containers.clear()
    await run(podman, ['pod', 'rm', '--force', '--ignore', '--time=0', ...[...nodeSlots, jobSlot].map(podOf)])
    await once(this.service.close(), 'close')
  }

  private async passes(...probe: Parameters<Kubelet['probe']>): Promise<void> {
    const { status, body } = await this.probe(...probe)
    assert.equal(status, 200, body)
  }

  private log(slot: number, container: string): Promise<string> {
    return run('sh', ['-c', '"$0" logs --tail=30 "$1" 2>&1', podman, `${podOf(slot)}-${container}`])
  }

  private async play(slot: number, name: string, spec: PodSpec): Promise<void> {
    const { fsGroup } = spec.securityContext
    const volumes = await Promise.all(spec.volumes.map(volume => this.mount(name, volume, fsGroup)))
    const containers = await Promise.all(spec.containers.map(container => this.resolve(name, container)))
    volumes.push({ name: 'hosts', hostPath: { path: this.hosts, type: 'File' } })
    for (const { volumeMounts } of containers) volumeMounts.push({ name: 'hosts', mountPath: '/etc/hosts' })
    const pod = {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name: podOf(slot) },
      spec: { ...spec, restartPolicy: 'Never', volumes, containers },
    }
    const file = join(scratch, `${podOf(slot)}.yaml`)
    writeFileSync(file, stringify(pod, { version: '1.1' }))
    await run(podman, ['pod', 'rm', '--force', '--ignore', '--time=0', podOf(slot)])
    await run('nsenter', [`--net=/run/netns/${podOf(slot)}`, podman, 'kube', 'play', '--network=host', file])
  }

  /** Makes a folder of a volume. As in Kubernetes, it belongs to root and to the pod's fsGroup. */
  private async mount(pod: string, volume: Volume, group: number): Promise<object> {
    const path = this.folderOf(volume.persistentVolumeClaim?.claimName ?? `${pod}-${volume.name}`)
    mkdirSync(path, { recursive: true })
    chownSync(path, 0, group)
    chmodSync(path, 0o2775)
    if (volume.secret) {
      const secret = await this.release.get('Secret', volume.secret.secretName)
      for (const key of volume.secret.items?.map(item => item.key) ?? Object.keys(secret.data ?? {})) {
        writeFileSync(join(path, key), decode(secret, key))
      }
    } else if (volume.configMap) {
      const { data = {} } = await this.release.get('ConfigMap', volume.configMap.name)
      for (const [key, text] of Object.entries(data)) writeFileSync(join(path, key), text)
    }
    return { name: volume.name, hostPath: { path } }
  }

  /** Works out a container's variables. Its probes go, because Podman would run curl in the container for them. */
  private async resolve(pod: string, container: Container): Promise<Container> {
    const fields: Record<string, string> = { 'metadata.name': pod, 'metadata.namespace': this.release.namespace }
    const values: Record<string, string> = {}
    const expand = (text: string) =>
      text.replace(/\$\$|\$\((\w+)\)/g, (all, name?: string) => name ? values[name] ?? all : '$')
    for (const source of container.envFrom ?? []) {
      Object.assign(values, (await this.release.get('ConfigMap', source.configMapRef.name)).data)
    }
    for (const { name, value = '', valueFrom } of container.env ?? []) {
      values[name] = valueFrom ? fields[valueFrom.fieldRef.fieldPath] : expand(value)
    }
    return {
      ...container,
      args: container.args?.map(expand),
      env: Object.entries(values).map(([name, value]) => ({ name, value })),
      envFrom: undefined,
      ports: undefined,
      startupProbe: undefined,
      livenessProbe: undefined,
      readinessProbe: undefined,
    }
  }
}
