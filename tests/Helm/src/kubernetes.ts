// A whole Kubernetes of one machine. It runs inside tests/Helm/machine, and ends with that.
import { cpSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { apply, certificate, kubeconfig, startApiServer } from './api-server.ts'
import { run, scratch, start, until } from './programs.ts'

/** The machine's address, which tests/Helm/machine sets. */
export const machine = '10.200.0.1'
const podNetwork = '10.244.0.0/22'

export async function kubectl(...args: string[]): Promise<string> {
  return (await run('kubectl', ['--namespace=raftcluster', ...args])).trim()
}

/** Repeats a check until it passes, on a machine that may be busy. */
export const eventually = (check: () => Promise<unknown>) => until(check, 300, 1000)

/** Starts Kubernetes with empty volumes, and with the nodes' image under this name. */
export async function startKubernetes(image: string): Promise<void> {
  process.env.KUBECONFIG = kubeconfig
  await Promise.all([startApiServer(['--kubelet-preferred-address-types=InternalIP']), startContainerd(image)])
  const access = `--kubeconfig=${kubeconfig}`
  const alone = [access, '--leader-elect=false', '--secure-port=0']
  serve(
    'kube-controller-manager',
    ...alone,
    '--service-account-private-key-file=accounts.key',
    `--root-ca-file=${certificate}`,
    '--flex-volume-plugin-dir=/run/volume-plugins',
  )
  serve('kube-scheduler', ...alone)
  // The zeros leave the kernel's settings as they are.
  serve(
    'kube-proxy',
    access,
    '--proxy-mode=nftables',
    `--cluster-cidr=${podNetwork}`,
    '--oom-score-adj=0',
    '--conntrack-max-per-core=0',
    '--conntrack-tcp-timeout-established=0',
    '--conntrack-tcp-timeout-close-wait=0',
  )
  startKubelet()
  startDns()
  await createVolumes(16)
  await eventually(() => kubectl('wait', 'node/machine', '--for=condition=Ready'))
}

/** Describes the pods, and copies all logs to the folder that RAFTCLUSTER_TEST_LOGS names. */
export async function describeFailure(): Promise<string> {
  if (process.env.RAFTCLUSTER_TEST_LOGS) {
    const folder = join(process.env.RAFTCLUSTER_TEST_LOGS, 'kubelet')
    for (const log of readdirSync(scratch).filter(name => name.endsWith('.log'))) {
      cpSync(join(scratch, log), join(folder, log))
    }
    cpSync('/var/log', folder, { recursive: true, filter: path => path !== '/var/log/containers' })
  }
  const parts = await Promise.all([
    kubectl('get', 'pods,pvc'),
    kubectl('events', '--types=Warning'),
    kubectl('logs', '--selector=app.kubernetes.io/name', '--prefix', '--tail=15'),
  ].map(part => part.catch(String)))
  return parts.join('\n\n')
}

function serve(program: string, ...args: string[]): void {
  start(program, args).unref()
}

function write(name: string, text: string, mode = 0o600): string {
  const path = join(scratch, name)
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text, { mode })
  return path
}

async function startContainerd(image: string): Promise<void> {
  const ipam = { type: 'host-local', subnet: podNetwork, routes: [{ dst: '0.0.0.0/0' }] }
  const network = write(
    'cni/pods.conflist',
    JSON.stringify({ cniVersion: '0.4.0', name: 'pods', plugins: [{ type: 'ptp', ipam }] }),
  )
  const runtime = write('runtime', '#!/bin/sh\nexec crun --cgroup-manager=disabled "$@"\n', 0o700)
  const plugins = join(await run('which', ['crun']), '../../lib/cni')
  serve('containerd', '--config', write('containerd.toml', `version = 2
    # The first would create a folder in /opt, and the second would load a module of the kernel.
    disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
    [plugins."io.containerd.grpc.v1.cri"]
    sandbox_image = "localhost/raftcluster-pause:test"
    disable_cgroup = true
    disable_apparmor = true
    restrict_oom_score_adj = true
    cni = { bin_dir = "${plugins}", conf_dir = "${dirname(network)}" }
    [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
    runtime_type = "io.containerd.runc.v2"
    options = { BinaryName = "${runtime}" }`))
  const images = (...args: string[]) => run('ctr', ['--namespace=k8s.io', 'images', ...args])
  await eventually(() => images('list'))
  await images('import', join(tmpdir(), 'images.tar'))
  await images('tag', 'localhost/raftcluster-node:test', image)
}

function startKubelet(): void {
  serve(
    'kubelet',
    `--kubeconfig=${kubeconfig}`,
    `--node-ip=${machine}`,
    '--housekeeping-interval=60s',
    '--config',
    write('kubelet.json', JSON.stringify({
      apiVersion: 'kubelet.config.k8s.io/v1beta1',
      kind: 'KubeletConfiguration',
      authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
      authorization: { mode: 'AlwaysAllow' },
      containerRuntimeEndpoint: 'unix:///run/containerd/containerd.sock',
      volumePluginDir: '/run/volume-plugins',
      clusterDNS: [machine],
      clusterDomain: 'cluster.local',
      resolvConf: '',
      // It neither changes the real machine nor judges it.
      cgroupsPerQOS: false,
      enforceNodeAllocatable: [],
      protectKernelDefaults: true,
      makeIPTablesUtilChains: false,
      oomScoreAdj: 0,
      maxOpenFiles: 4096,
      failSwapOn: false,
      imageGCHighThresholdPercent: 100,
      evictionHard: { 'memory.available': '1Mi' },
      localStorageCapacityIsolation: false,
    })),
  )
}

/** Caches as kubeadm's CoreDNS does, so a new pod's name has its old address for a while. */
function startDns(): void {
  serve('coredns', '-conf', write('Corefile', `.:53 {
    bind ${machine}
    errors
    kubernetes cluster.local in-addr.arpa ip6.arpa {
      kubeconfig ${kubeconfig} test
      pods insecure
      ttl 30
    }
    # The servers of the Internet would say this.
    template ANY ANY svc pod {
      rcode NXDOMAIN
    }
    cache 30
  }`))
}

/** Each is like a new file system: it belongs to root, and has lost+found. None is used twice. */
async function createVolumes(count: number): Promise<void> {
  const here = { key: 'kubernetes.io/hostname', operator: 'In', values: ['machine'] }
  for (let number = 0; number < count; number++) {
    const name = `volume-${number}`
    const path = join(scratch, name)
    mkdirSync(path, { mode: 0o755 })
    mkdirSync(join(path, 'lost+found'), { mode: 0o700 })
    await apply('', {
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata: { name },
      spec: {
        capacity: { storage: '10Gi' },
        accessModes: ['ReadWriteOncePod'],
        local: { path },
        nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [here] }] } },
      },
    })
  }
}
