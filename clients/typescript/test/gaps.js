// Makes calls, and prints a line for each, for 'bench gaps': node gaps.js URL URL URL.
// The first node is the one whose disk will fail.
import { setTimeout as sleep } from 'node:timers/promises'
import { RaftCluster } from '../dist/index.js'

const PAUSE = 50
const nodes = process.argv.slice(2)

async function repeat(kind, call) {
  for (const client = new RaftCluster({ nodes }); ; await sleep(PAUSE)) {
    const startedAt = performance.now()
    const result = await call(client).then(() => 'ok', () => 'failed')
    console.log(`${kind},${result},${performance.now() - startedAt}`)
  }
}

async function lock(client) {
  const held = await client.lock('typescript')
  await sleep(2 * PAUSE)
  await held.release()
}

async function follow(client) {
  const feed = client.follow({ table: 'kv', prefix: 'typescript/watched' })
  while (!(await feed.next()).done) console.log('feed,ok,0')
}

async function change() {
  for (const client = new RaftCluster({ nodes: nodes.slice(1), timeout: 60_000 }); ; await sleep(PAUSE)) {
    await client.kv.put('typescript/watched', '1')
  }
}

await Promise.all([
  repeat('linearizable read', client => client.kv.get('typescript/key', { consistency: 'linearizable' })),
  repeat('write', client => client.kv.put('typescript/key', '1')),
  repeat('lock wait', lock),
  repeat('lock wait', lock),
  repeat('feed', follow),
  change(),
])
