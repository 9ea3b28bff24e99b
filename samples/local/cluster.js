// Three nodes on this machine that ask for tokens. Their data is in a temporary folder.
import { execFileSync, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import http from 'node:http'
import https from 'node:https'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'

/** The command of a program: this working copy's build, or else the installed one. */
function commandOf (project, name) {
  const built = fileURLToPath(new URL(`../../src/${project}/bin/Release/net11.0/${name}.dll`, import.meta.url))
  return existsSync(built) ? ['dotnet', built] : [name]
}

/** Ports below those that the system gives to connections, so that none is taken while its node is down. */
async function freePorts (count) {
  const ports = new Set()
  while (ports.size < count) {
    const port = 10000 + Math.floor(Math.random() * 20000)
    const probe = createServer().listen(port, '127.0.0.1')
    await once(probe, 'listening').then(() => once(probe.close(), 'close')).then(() => ports.add(port), () => {})
  }
  return [...ports]
}

export async function startCluster ({ origin, tls, options = [] }) {
  const folder = mkdtempSync(join(tmpdir(), 'raftcluster-sample-'))
  const admin = randomBytes(32).toString('hex')
  writeFileSync(join(folder, 'admin-token'), admin, { mode: 0o600 })
  const ports = await freePorts(6)
  const nodes = ['n1', 'n2', 'n3'].map((id, at) =>
    ({ id, url: `${tls ? 'https' : 'http'}://127.0.0.1:${ports[at]}`, peer: `127.0.0.1:${ports[3 + at]}` }))
  if (tls) {
    const [raftctl, ...before] = commandOf('Cli', 'raftctl')
    for (const words of [['ca'], ...nodes.map(node => ['node', node.id, '127.0.0.1'])]) {
      execFileSync(raftctl, [...before, 'cert', ...words], { cwd: folder, stdio: 'pipe' })
    }
  }
  const ca = tls ? readFileSync(join(folder, 'certs/ca.crt')) : undefined

  function launch (node) {
    const [program, ...before] = commandOf('Node', 'raftcluster-node')
    const log = openSync(join(folder, `${node.id}.log`), 'a')
    const certificates = ['--tls-cert', `certs/${node.id}.crt`, '--tls-key', `certs/${node.id}.key`]
    node.process = spawn(program, [
      ...before, '--node', node.id, '--data', node.id, '--http', node.url, '--peer', node.peer,
      '--members', nodes.map(({ id, url, peer }) => `${id}=${url}/${peer}`).join(),
      '--admin-token-file', 'admin-token', '--allow-origin', origin, '--exit-with-parent', ...options,
      ...(tls ? [...certificates, '--tls-ca', 'certs/ca.crt'] : [])
    ], { cwd: folder, stdio: ['pipe', log, log] })
    node.ended = once(node.process, 'exit').catch(() => {
      throw new Error(`${program} can't be started: run 'dotnet build -c Release' in the repository`)
    })
  }

  /** Asks one node after the other, as the administrator, until one does it. */
  async function request (method, path, body) {
    const giveUp = Date.now() + 180_000
    for (let turn = 0; ; turn++) {
      try {
        const headers = { authorization: `Bearer ${admin}`, 'content-type': 'application/json' }
        const sent = (tls ? https : http).request(nodes[turn % 3].url + path, { method, headers, ca })
        const [answer] = await once(sent.on('error', () => {}).end(body && JSON.stringify(body)), 'response')
        const read = await json(answer)
        if (answer.statusCode < 300) return read
        throw Object.assign(new Error(read.detail), { isFinal: read.status === 400 })
      } catch (failure) {
        const isDown = nodes.every(node => node.process.exitCode !== null)
        if (failure.isFinal || isDown || Date.now() > giveUp) {
          throw new Error(`${method} ${path}: ${failure.message}; the logs are in ${folder}`)
        }
        await setTimeout(200)
      }
    }
  }

  async function kill (node) {
    node.process.kill('SIGKILL')
    await node.ended
  }

  async function findLeader () {
    for (;;) {
      const view = await request('GET', '/v1/cluster')
      const leader = nodes.find(node => node.id === view.leader?.id)
      if (leader) return leader
      await setTimeout(200)
    }
  }

  nodes.forEach(launch)
  return {
    urls: nodes.map(node => node.url),
    ca,
    request,
    leaderUrl: async () => (await findLeader()).url,

    /** Kills the leader, and tells how to start it again. */
    async killLeader () {
      const leader = await findLeader()
      await kill(leader)
      return { id: leader.id, restart: () => launch(leader) }
    },

    /** Stops the leader's process, which then closes no connection. */
    async freezeLeader () {
      const leader = await findLeader()
      leader.process.kill('SIGSTOP')
      return { id: leader.id, restart: () => leader.process.kill('SIGCONT') }
    },

    async stop () {
      await Promise.all(nodes.map(kill))
      rmSync(folder, { recursive: true, force: true })
    }
  }
}
