import { createInterface } from 'node:readline'
import { setTimeout } from 'node:timers/promises'
import { startApp } from './app.js'

const app = await startApp(process.argv[2], { port: Number(process.env.PORT ?? 8080) })
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.on(signal, () => app.stop().finally(() => process.exit()))
}

console.log(`Open ${app.origin} in two windows. Enter kills the leader, and Ctrl-C ends all.`)
for await (const _ of createInterface({ input: process.stdin })) {
  const leader = await app.cluster.killLeader()
  console.log(`${leader.id} is killed, and starts again in 5 seconds.`)
  await setTimeout(5000)
  leader.restart()
}
