import { apply, call, kubeconfig, pathOf } from './api-server.js'
import { parse, type Job, type PodSpec, type Resource, type StatefulSet } from './objects.js'
import { run } from './programs.js'

export const chart = 'deploy/helm/raftcluster'

/** Renders the chart without an API server, as GitOps tools do. */
export async function template(values: object, ...args: string[]): Promise<Resource[]> {
  return parse(await run('helm', ['template', 'raftcluster', chart, ...args, '--values=-'], JSON.stringify(values)))
}

/** A release with the name raftcluster, in a namespace that enforces the strictest pod security level. */
export class Release {
  private constructor(readonly namespace: string) {}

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
    await apply(this.namespace,
      { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: claimName }, spec: claim.spec })
    template.spec.volumes.push({ name: claim.metadata.name, persistentVolumeClaim: { claimName } })
    await this.get('Pod', name).then(() => this.delete('Pod', name), () => undefined)
    return this.createPod(name, template)
  }

  /** Does what a kubelet does when a node has exited. */
  async reportExit(ordinal: number, exitCode: number): Promise<void> {
    const state = { waiting: { reason: 'CrashLoopBackOff' } }
    const status = { name: 'node', ready: false, restartCount: 1, state, lastState: { terminated: { exitCode } } }
    const path = pathOf(this.namespace, 'v1', 'Pod', `raftcluster-${ordinal}`)
    await call('PATCH', `${path}/status?fieldManager=kubelet`,
      { apiVersion: 'v1', kind: 'Pod', status: { containerStatuses: [status] } })
  }
}
