// The members of Kubernetes' objects that the tests read. The API server checks the rest.
import assert from 'node:assert/strict'
import { parseAllDocuments } from 'yaml'

export interface Resource<Spec = unknown> {
  apiVersion: string
  kind: string
  metadata: { name: string, labels?: Record<string, string>, annotations?: Record<string, string> }
  data?: Record<string, string>
  spec: Spec
}

export interface Probe { httpGet: { path: string, port: string, scheme: string } }

export interface Container {
  name: string
  image: string
  args?: string[]
  envFrom?: { configMapRef: { name: string } }[]
  env?: { name: string, value?: string, valueFrom?: { fieldRef: { fieldPath: string } } }[]
  ports?: { name: string, containerPort: number }[]
  volumeMounts: { name: string, mountPath: string }[]
  startupProbe?: Probe
  livenessProbe?: Probe
  readinessProbe?: Probe
}

export interface Volume {
  name: string
  secret?: { secretName: string, items?: { key: string }[] }
  configMap?: { name: string }
  persistentVolumeClaim?: { claimName: string }
}

export interface PodSpec {
  serviceAccountName?: string
  containers: Container[]
  volumes: Volume[]
  securityContext: { fsGroup: number }
}

export type Job = Resource<{ template: { metadata: object, spec: PodSpec } }>
export type StatefulSet = Job & Resource<{ replicas: number, volumeClaimTemplates: Resource[] }>

/** Reads YAML in version 1.1, as Kubernetes does. */
export function parse(yaml: string): Resource[] {
  return parseAllDocuments(yaml, { version: '1.1' }).map(document => document.toJS() as Resource).filter(Boolean)
}

/** The first object of a kind, or the one with this name. */
export function find<T extends Resource = Resource>(objects: Resource[], kind: string, name?: string): T {
  const found = objects.find(object => object.kind === kind && (!name || object.metadata.name === name))
  assert.ok(found, `there is no ${kind} ${name ?? ''}`)
  return found as T
}

/** A variable of the pods' first container, as the template has it. */
export function variable(owner: Job, name: string): string | undefined {
  return owner.spec.template.spec.containers[0].env?.find(entry => entry.name === name)?.value
}

export function decode(secret: Resource, key: string): string {
  return Buffer.from(secret.data?.[key] ?? '', 'base64').toString()
}
