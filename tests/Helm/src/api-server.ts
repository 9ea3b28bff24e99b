import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Resource } from './objects.ts'
import { kill, scratch, send, start, until } from './programs.ts'

const url = 'https://127.0.0.1:6443'
const token = randomUUID()
export const certificate = join(scratch, 'apiserver.crt')
const servers: ChildProcess[] = []

export const kubeconfig = join(scratch, 'kubeconfig')

/** Starts the real kube-apiserver on loopback. By default it turns off the admission plugins that need controllers. */
export async function startApiServer(
  options = ['--disable-admission-plugins=ServiceAccount,StorageObjectInUseProtection'],
): Promise<void> {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  writeFileSync(join(scratch, 'accounts.key'), privateKey.export({ type: 'sec1', format: 'pem' }))
  writeFileSync(join(scratch, 'tokens'), `${token},admin,1,system:masters\n`)
  writeFileSync(kubeconfig, JSON.stringify({
    'current-context': 'test',
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin' } }],
    clusters: [{ name: 'test', cluster: { server: url, 'certificate-authority': certificate } }],
    users: [{ name: 'admin', user: { token } }],
  }), { mode: 0o600 })
  servers.push(start('etcd', [
    '--data-dir=etcd',
    '--unsafe-no-fsync',
    '--listen-client-urls=http://127.0.0.1:2379',
    '--advertise-client-urls=http://127.0.0.1:2379',
  ]))
  servers.push(start('kube-apiserver', [
    '--etcd-servers=http://127.0.0.1:2379',
    '--bind-address=127.0.0.1',
    '--advertise-address=127.0.0.1',
    '--endpoint-reconciler-type=none',
    '--cert-dir=.',
    '--token-auth-file=tokens',
    '--authorization-mode=RBAC',
    '--service-cluster-ip-range=10.96.0.0/16',
    '--service-account-issuer=https://127.0.0.1',
    '--service-account-key-file=accounts.key',
    '--service-account-signing-key-file=accounts.key',
    ...options,
  ]))
  await until(() => call('GET', '/readyz'))
}

export async function stopApiServer(): Promise<void> {
  await Promise.all(servers.map(kill))
}

/** Sends a request that must succeed. A PATCH is a server-side apply, which rejects unknown fields. */
export async function call(method: string, path: string, body?: object): Promise<string> {
  const type = method === 'PATCH' ? 'application/apply-patch+yaml' : 'application/json'
  const response = await send(url + path, {
    method,
    ca: readFileSync(certificate),
    headers: { authorization: `Bearer ${token}`, 'content-type': type },
  }, body && JSON.stringify(body))
  assert.ok(response.status < 300, `${method} ${path}: ${response.body}`)
  return response.body
}

export function pathOf(namespace: string, apiVersion: string, kind: string, name: string): string {
  const plural = `${kind.toLowerCase().replace(/y$/, 'ie')}s`
  const scope = namespace ? `/namespaces/${namespace}` : ''
  return `/${apiVersion === 'v1' ? 'api' : 'apis'}/${apiVersion}${scope}/${plural}/${name}`
}

export async function apply(namespace: string, object: Omit<Resource, 'spec'> & { spec?: unknown }): Promise<void> {
  const path = pathOf(namespace, object.apiVersion, object.kind, object.metadata.name)
  await call('PATCH', `${path}?fieldManager=tests&force=true&fieldValidation=Strict`, object)
}
