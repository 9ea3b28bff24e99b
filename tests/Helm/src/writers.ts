// Clients that write rows through the chart's service, and remember which of them the cluster has acknowledged.
import assert from 'node:assert/strict'
import { setTimeout } from 'node:timers/promises'
import { eventually, kubectl } from './kubernetes.ts'
import { decode, type Resource } from './objects.ts'
import { send, type Response } from './programs.ts'

export type Client = (method: string, path: string, body?: string) => Promise<Response>

/** A client of the service, which trusts only the chart's CA. Each request has a new connection, to any ready pod. */
export async function connect(): Promise<Client> {
  const secret = async (name: string, key: string) =>
    decode(JSON.parse(await kubectl('get', 'secret', name, '--output=json')) as Resource, key)
  const address = await kubectl('get', 'service', 'raftcluster', '--output=jsonpath={.spec.clusterIP}')
  const options = {
    servername: 'raftcluster.raftcluster.svc',
    ca: await secret('raftcluster-tls', 'ca.crt'),
    headers: { authorization: `Bearer ${await secret('raftcluster-admin', 'token')}` },
  }
  return (method, path, body) =>
    send(`https://${address}:8001${path}`, { ...options, method, signal: AbortSignal.timeout(10_000) }, body)
}

export class Writer {
  readonly table: string
  private readonly acknowledged: string[] = []
  private written = 0

  constructor(table: string) {
    this.table = table
  }

  /** Writes new rows before, during and after a procedure, and says what became of them. It repeats no request. */
  async during(client: Client, procedure: () => Promise<void>): Promise<string> {
    const outcomes: Record<string, number> = {}
    const stop = new AbortController()
    const writing = (async () => {
      while (!stop.signal.aborted) {
        const outcome = await this.write(client)
        outcomes[outcome] = (outcomes[outcome] ?? 0) + 1
        await setTimeout(100)
      }
    })()
    try {
      await this.progress()
      await procedure()
      await this.progress()
    } finally {
      stop.abort()
      await writing
    }
    const summary = `${this.table}: ${JSON.stringify(outcomes)}`
    // A write may be unanswered, or be rejected for now. Any other status is a fault.
    assert.deepEqual(Object.keys(outcomes).filter(outcome => /^(?!20[01]|50[34])\d/.test(outcome)), [], summary)
    return summary
  }

  /** Checks that the output of 'raftctl row list --json' has every acknowledged row. */
  assertAllIn(list: string): void {
    const rows = list.split('\n').filter(Boolean).map(line => JSON.parse(line) as { key: string, value: object })
    const values = new Map(rows.map(({ key, value }) => [key, JSON.stringify(value)]))
    const lost = this.acknowledged.filter(key => values.get(key) !== rowOf(key))
    assert.equal(
      lost.length,
      0,
      `${this.table} lacks ${lost.length} of ${this.acknowledged.length} rows: ${lost.slice(0, 20).join()}`,
    )
  }

  private async write(client: Client): Promise<string> {
    const key = `row-${this.written++}`
    try {
      const { status, body } = await client('PUT', `/v1/tables/${this.table}/rows/${key}`, rowOf(key))
      if (status !== 200 && status !== 201) return `${status} ${/"code":"(.*?)"/.exec(body)?.[1] ?? body}`
      this.acknowledged.push(key)
      return String(status)
    } catch (error) {
      return String((error as NodeJS.ErrnoException).code)
    }
  }

  private progress(): Promise<void> {
    const goal = this.acknowledged.length + 20
    return eventually(async () => assert.ok(this.acknowledged.length >= goal, `${this.table} takes no writes`))
  }
}

const rowOf = (key: string) => JSON.stringify({ name: key })
