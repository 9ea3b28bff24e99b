import { parseBoxed, unbox } from '../arguments/numbers.js'
import { type Call, jsonOf, type Reply, segment, textOf } from '../calls/call.js'
import type { Dispatcher } from '../calls/dispatcher.js'
import type { Owner } from '../calls/owner.js'
import { after, onAbort } from '../calls/time.js'
import { hasCode, isOtherHistory, RaftClusterError } from '../errors.js'
import { follow } from '../feed.js'
import { membersOf, stringifyWith } from '../json.js'
import { JSON_TYPE } from '../options.js'
import type { Schemas } from '../schemas.js'
import type { Checkpoint, Refusal, Row, Write } from './types.js'

const MAXIMUM_KEY = 1024

type Refused = Refusal & { id: string }

/** An upload has no code for a rule's `maxBytes`, so a node names it at the start of the detail. */
const withQuotaCode = (refused: Refused): Refused =>
  refused.detail?.startsWith('quota-exceeded:') ? { ...refused, code: 'quota-exceeded' } : refused

export type UploadOutcome =
  | { kind: 'applied', refused: Refused[] }
  | { kind: 'rejected', code: 'malformed' | 'too-large' | 'quota-exceeded', detail: string }
  | { kind: 'rejected', code: 'forbidden', detail: string, mayBeApplied: boolean }
  | { kind: 'out-of-step', number: number, mayBeApplied: boolean }

export interface Batch {
  events: Pick<Schemas['ChangeEvent'], 'revision' | 'changes'>[]
  next: number
  session: string | null
}

export interface Definition {
  /** It changes whenever the table's definition does. */
  tag: string
  /** The columns that have a merge rule. */
  merging: Schemas['Column'][]
  /** Whether the table declares no columns, so that a row may have any field. */
  isSchemaless: boolean
  /** For a table that sites share, the session token of the read. */
  session?: string
}

/** The requests for the rows of one table and prefix. */
export class Remote {
  readonly #dispatcher: Dispatcher
  readonly #table: string
  readonly #path: string
  readonly #signal: AbortSignal
  readonly prefix: string

  /** Whose requests they are. It is set before the first. */
  owner: Owner | undefined

  /** The definition that was read last. */
  definition: Definition | undefined

  constructor(dispatcher: Dispatcher, table: string, prefix: string, signal: AbortSignal) {
    this.#dispatcher = dispatcher
    this.#table = table
    this.#path = `/v1/tables/${segment(table, 'options.table')}`
    this.#signal = signal
    this.prefix = prefix
  }

  locate(id: string): { table: string, key: string } {
    return { table: this.#table, key: this.prefix + id }
  }

  /** The items of an upload's `writes`, each with its index as its id. */
  serialize(writes: Write[]): string {
    return writes.map(({ id, base, value, exact }, at) => {
      const place = JSON.stringify(this.locate(id)).slice(1, -1)
      const row = `${place},"value":${stringifyWith(value, exact?.value)},"base":${stringifyWith(base, exact?.base)}`
      return `{"id":"${at}","rows":[{${unbox(row)}}]}`
    }).join()
  }

  /**
   * A token that a restored site rejects, if the writes change a shared sum. That site would apply a retry again, and
   * also get the first attempt back from another site.
   */
  async sessionFor(writes: Write[]): Promise<string | undefined> {
    const changesSum = this.definition?.session && this.definition.merging.some(({ name, merge }) =>
      merge === 'sum' && writes.some(({ base, value }) => value && value[name] !== base?.[name]))
    return changesSum ? (await this.readDefinition()).session : undefined
  }

  /** The device's id and the number make a retry safe, so an upload has no idempotency key. */
  async upload(writes: string, device: string, number: number, session?: string): Promise<UploadOutcome> {
    const body = `{"device":"${device}","number":${number},"writes":[${writes}]}`
    const call = this.#call('/v1/uploads', { method: 'POST', headers: { ...JSON_TYPE, 'Raft-Session': session }, body })
    try {
      const { refused } = await this.#dispatcher.json<Schemas['UploadResult']>(call)
      return { kind: 'applied', refused: refused.map(withQuotaCode) }
    } catch (error) {
      if (!(error instanceof RaftClusterError)) throw error
      const { problem, outcome, status, message } = error
      const mayBeApplied = outcome !== 'not-applied'
      if (problem?.code === 'out-of-step') return { kind: 'out-of-step', number: problem.number ?? 0, mayBeApplied }
      if (session && isOtherHistory(problem)) return { kind: 'out-of-step', number: 0, mayBeApplied: true }

      const detail = problem?.detail ?? message
      if (problem?.code === 'forbidden') return { kind: 'rejected', code: problem.code, detail, mayBeApplied }

      // The log checks a quota only for an upload that it has not applied.
      if (problem?.code === 'quota-exceeded') return { kind: 'rejected', code: problem.code, detail }

      // The cluster gives neither status if it has admitted an earlier attempt.
      if (status !== 400 && status !== 413) throw error
      return { kind: 'rejected', code: status === 400 ? 'malformed' : 'too-large', detail }
    }
  }

  /** One batch of the feed, or why the cluster can't continue from that position. */
  async changes(position: Checkpoint): Promise<Batch | 'compacted' | 'restored'> {
    if (!position.next) return this.allRows()
    try {
      return await this.#batch(position)
    } catch (error) {
      if (!hasCode(error, 'compacted', 'malformed')) throw error
      return error.code === 'compacted' ? 'compacted' : 'restored'
    }
  }

  /** One response is quickest, and needs no streaming `fetch`. But only a stream can resume after it is cut off. */
  async allRows(): Promise<Batch> {
    try {
      return await this.#batch({ next: 0 })
    } catch (error) {
      if (!hasCode(error, 'unavailable', 'rate-limited', 'unauthenticated')) throw error
      const rows = await this.#streamRows(error.code === 'rate-limited' ? Infinity : this.#dispatcher.timeout)
      if (!rows) throw error
      return rows
    }
  }

  /** Yields how far the feed has come without a change. It ends when there is something to pull. */
  async* whileQuiet({ next, session }: Checkpoint): AsyncGenerator<Checkpoint, void> {
    const from = session ? `${next}@${session}` : next
    const options = { table: this.#table, prefix: this.prefix, from, progress: true, signal: this.#signal }
    try {
      for await (const { changes, revision, cursor } of follow(this.#dispatcher, options, this.owner)) {
        if (changes.length > 0) return
        yield { next: revision + 1, session: cursor?.split('@')[1] ?? session }
      }
    } catch (error) {
      if (!hasCode(error, 'compacted', 'malformed')) throw error
    }
  }

  /** An id that the cluster rejects has no row. */
  async read(id: string): Promise<{ row: Row | null, text: string, revision: number }> {
    const key = this.prefix + id
    const absent = (revision = 0) => ({ row: null, text: '', revision })
    if (!key || /\p{Surrogate}/u.test(key) || new Blob([key]).size > MAXIMUM_KEY) return absent()

    // No URL's path can end in these keys.
    const isListed = key === '.' || key === '..'
    const call = this.#call(`${this.#path}/rows${isListed ? `?prefix=${key}&limit=1` : `/${segment(key, 'key')}`}`)
    let reply: Reply
    try {
      reply = await this.#dispatcher.send(call)
    } catch (error) {
      if (hasCode(error, 'absent', 'table-absent')) return absent(error.problem?.revision)
      if (error instanceof RaftClusterError && error.status === 400) return absent()
      throw error
    }
    const revision = Number(reply.headers.get('Raft-Revision'))
    let text = textOf(reply)
    if (isListed) {
      if ((jsonOf(reply, call) as Schemas['JsonRows']).items[0]?.key !== key) return absent(revision)
      text = membersOf(membersOf(text).get('items')?.slice(1, -1) ?? '').get('value') ?? ''
    }
    return { row: parseBoxed(text) as Row, text, revision }
  }

  /** Throws unless that user may read the rows. */
  async checkAccess(owner: Owner): Promise<void> {
    try {
      await this.#dispatcher.send(this.#call(`${this.#path}/rows`, { query: { prefix: this.prefix, limit: 1 }, owner }))
    } catch (error) {
      if (!hasCode(error, 'table-absent')) throw error
    }
  }

  async readDefinition(): Promise<Definition> {
    const call = this.#call(this.#path)
    try {
      const reply = await this.#dispatcher.send(call)
      const { columns = [], sites } = jsonOf(reply, call) as Schemas['Definition']
      const merging = columns.filter(({ merge }) => merge === 'sum' || merge === 'set' || merge === 'map')
      const session = sites?.length ? reply.headers.get('Raft-Session') ?? undefined : undefined

      // A checkpoint with the bare ETag is from a release that rounded numbers, so all rows are read again.
      const tag = `${reply.headers.get('ETag') ?? ''} exact`
      return this.definition = { tag, merging, isSchemaless: !columns.length, session }
    } catch (error) {
      if (!hasCode(error, 'table-absent')) throw error
      return this.definition = { tag: 'absent', merging: [], isSchemaless: false }
    }
  }

  /** Returns nothing if no row arrives within the timeout, so that the app hears of an unreachable cluster. */
  async #streamRows(timeout: number): Promise<Batch | undefined> {
    const end = new AbortController()
    const [stopTimer, stopListening] = [after(timeout, () => end.abort()), onAbort(this.#signal, () => end.abort())]
    const options = { table: this.#table, prefix: this.prefix, from: 0, signal: end.signal }
    let events: Batch['events'] = []
    try {
      const feed = follow<Row>(this.#dispatcher, options, this.owner, parseBoxed)
      for await (const { revision, changes, cursor, isReset } of feed) {
        stopTimer()
        if (isReset) events = []
        events.push({ revision, changes })
        if (cursor) return { events, next: revision + 1, session: cursor.split('@')[1] ?? null }
      }
      return undefined
    } finally {
      stopTimer()
      stopListening()
    }
  }

  async #batch(position: Checkpoint): Promise<Batch> {
    const query = { table: this.#table, prefix: this.prefix, from: position.next, wait: '1ms' }
    const headers = { Accept: 'application/json', 'Raft-Session': position.session ?? undefined }
    const outlastsLimits = position.next > 0
    const call = this.#call('/v1/changes', { query, headers, outlastsLimits, waits: this.#dispatcher.timeout })
    const reply = await this.#dispatcher.send(call)
    const session = reply.headers.get('Raft-Session')
    if (reply.status === 204) return { events: [], next: Number(reply.headers.get('Raft-Next')), session }
    const batch = { ...jsonOf(reply, call, parseBoxed) as Batch, session }

    // A node ends a batch early at a limit of its caller. Only 204 says that nothing more is there.
    return position.next && batch.events.length === 0 ? this.#batch({ next: batch.next, session }) : batch
  }

  #call(path: string, rest: Partial<Call> = {}): Call {
    return { method: 'GET', path, signal: this.#signal, outlastsLimits: true, owner: this.owner, ...rest }
  }
}
