import { copyFileSync, mkdtempSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { apply, call, certificate, kubeconfig, pathOf } from './api-server.ts'
import { find, parse, type Job, type PodSpec, type Resource, type StatefulSet } from './objects.ts'
import { run, scratch } from './programs.ts'

export const chart = 'deploy/helm/raftcluster'

export const componentOf = (object: Resource) => object.metadata.labels?.['app.kubernetes.io/component']

/** Renders the chart without an API server, as GitOps tools do. */
export async function template(values: object, ...args: string[]): Promise<Resource[]> {
  return parse(await run('helm', ['template', 'raftcluster', chart, ...args, '--values=-'], JSON.stringify(values)))
}

/** A release with the name raftcluster, in a namespace that enforces the strictest pod security level. */
export class Release {
  readonly namespace: string

  private constructor(namespace: string) {
    this.namespace = namespace
  }

  static async prepare(namespace: string): Promise<Release> {
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' }
    await apply('', { apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace, labels } })
    return new Release(namespace)
  }

  helm(args: string[], input?: string): Promise<string> {
    return run('helm', [...args, '--namespace', this.namespace, '--kubeconfig', kubeconfig], input)
  }

  /** Installs or upgrades it, and returns the notes. Nothing would run its hooks. */
  deploy(values: object = {}, ...args: string[]): Promise<string> {
    const command = ['upgrade', '--install', 'raftcluster', chart, '--reset-values', '--no-hooks', ...args]
    return this.helm([...command, '--values=-'], JSON.stringify(values))
  }

  /** Applies a rendering as GitOps tools do, and runs its Job for the secrets. */
  async sync(values: object = {}): Promise<string> {
    const objects = await template(values, `--namespace=${this.namespace}`)
    for (const object of objects) await apply(this.namespace, object)
    return this.runScript(objects, 'secrets')
  }

  /** Runs the script of one of these objects' Jobs on this machine, with the Job's rights. */
  async runScript(objects: Resource[], component: string): Promise<string> {
    const job = find<Job>(objects.filter(object => componentOf(object) === component), 'Job')
    const { serviceAccountName = '', containers } = await this.createPod(job.metadata.name, job.spec.template)
    const [{ args = [], env = [] }] = containers
    const path = `${pathOf(this.namespace, 'v1', 'ServiceAccount', serviceAccountName)}/token`
    const account = mkdtempSync(join(scratch, 'account-'))
    const { status } = JSON.parse(await call('POST', path, { spec: {} })) as { status: { token: string } }
    writeFileSync(join(account, 'token'), status.token)
    copyFileSync(certificate, join(account, 'ca.crt'))
    return run('env', [
      ...env.map(({ name, value = this.namespace }) => `${name}=${value.replaceAll('$(NAMESPACE)', this.namespace)}`),
      `ACCOUNT=${account}`,
      'KUBERNETES_SERVICE_HOST=127.0.0.1',
      'KUBERNETES_SERVICE_PORT=6443',
      'sh',
      '-c',
      args[0].split('$$').join('$'),
    ])
  }

  /** Its objects, or its hooks, as Helm has rendered them. */
  async rendered(part: 'manifest' | 'hooks'): Promise<Resource[]> {
    return parse(await this.helm(['get', part, 'raftcluster']))
  }

  async get<T = Resource>(kind: string, name: string, apiVersion = 'v1'): Promise<T> {
    return JSON.parse(await call('GET', pathOf(this.namespace, apiVersion, kind, name))) as T
  }

  async delete(kind: string, name: string): Promise<void> {
    await call('DELETE', pathOf(this.namespace, 'v1', kind, name))
  }

  statefulSet(): Promise<StatefulSet> {
    return this.get('StatefulSet', 'raftcluster', 'apps/v1')
  }

  /** Creates a pod of a template, which the API server checks against the security level. */
  async createPod(name: string, { metadata, spec }: Job['spec']['template']): Promise<PodSpec> {
    await apply(this.namespace, { apiVersion: 'v1', kind: 'Pod', metadata: { ...metadata, name }, spec })
    const pod = await this.get<Resource<PodSpec>>('Pod', name)
    return pod.spec
  }

  /** Does what the StatefulSet's controller does for one pod: creates its claim, and replaces the pod. */
  async createNodePod(ordinal: number): Promise<PodSpec> {
    const name = `raftcluster-${ordinal}`
    const claimName = `data-${name}`
    const { template, volumeClaimTemplates: [claim] } = (await this.statefulSet()).spec
    await apply(
      this.namespace,
      { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: claimName }, spec: claim.spec },
    )
    template.spec.volumes.push({ name: claim.metadata.name, persistentVolumeClaim: { claimName } })
    await this.get('Pod', name).then(() => this.delete('Pod', name), () => undefined)
    return this.createPod(name, template)
  }

  /** Does what a kubelet does when a node has exited. */
  async reportExit(ordinal: number, exitCode: number): Promise<void> {
    const state = { waiting: { reason: 'CrashLoopBackOff' } }
    const status = { name: 'node', ready: false, restartCount: 1, state, lastState: { terminated: { exitCode } } }
    const path = pathOf(this.namespace, 'v1', 'Pod', `raftcluster-${ordinal}`)
    await call(
      'PATCH',
      `${path}/status?fieldManager=kubelet`,
      { apiVersion: 'v1', kind: 'Pod', status: { containerStatuses: [status] } },
    )
  }
}
