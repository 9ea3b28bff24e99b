import { callback, type Checks, flag, number, optionsFrom, orNull, signal, text } from './arguments/options.js'
import type { Call, Reply } from './calls/call.js'
import type { Dispatcher } from './calls/dispatcher.js'
import { Owner } from './calls/owner.js'
import { backoff, sleep } from './calls/time.js'
import { hasCode, RaftClusterError } from './errors.js'
import type { Problem, Schemas } from './schemas.js'

export interface FeedOptions {
  table?: string
  prefix?: string
  /** A stored `cursor`, or the first revision. 0 starts with all rows. By default it starts with the next change. */
  from?: string | number
  /** Also yields events without changes, whose cursors keep an idle reader ahead of compaction. */
  progress?: boolean
  /** Is called if the feed has to wait because `table` does not exist. By default it logs a warning. */
  onAbsentTable?: (table: string) => void
  /** Ends the feed without an error. */
  signal?: AbortSignal
}

const FEED: Checks<FeedOptions> = {
  table: text,
  prefix: text,
  progress: flag,
  onAbsentTable: callback,
  signal,
  from: orNull((value, argument) => typeof value === 'string' ? value : number(value, argument)),
}

export type Change<T> = Omit<Schemas['Change'], 'before' | 'after'> & { before: T | null, after: T | null }

export interface FeedEvent<T> {
  revision: number
  /** One transaction, or some of the rows that a feed from 0 starts with. An event without changes ends those rows. */
  changes: Change<T>[]
  /** Where to resume after this event. It is undefined among the rows that a feed from 0 starts with. */
  cursor: string | undefined
  /** All rows follow, from this event on: discard those that you have. It recurs if those rows can't be resumed. */
  isReset: boolean
}

type Line =
  | Schemas['ChangeEvent'] & { event?: undefined }
  | { event: 'progress', revision: number, noLeader?: boolean }
  | { event: 'session', revision: number, session: string }
  | { event: 'closed', reason: string, next: number }
  | Problem & { event: 'error' }

type Parse = (text: string) => unknown

/** A node reports its progress at least this often, in milliseconds. */
const HEARTBEAT = 20_000

const warnOfAbsentTable = (table: string) => console.warn(`A feed waits for the table ${table}, which does not exist.`)

/** @param parse Rows that an app gets need `parseJson`, which rounds no number. */
export async function* follow<T>(
  dispatcher: Dispatcher,
  options: FeedOptions,
  owner = new Owner(dispatcher.tokens),
  parse: Parse = JSON.parse,
): AsyncGenerator<FeedEvent<T>, void> {
  options = optionsFrom(options, FEED, 'follow')
  const { table, prefix, signal, onAbsentTable = warnOfAbsentTable } = options
  let { next, history } = parseCursor(options.from)

  // The last of the rows that a feed from 0 starts with, so that they continue after a renewal or a failure.
  let resume: string | undefined
  let hasConnected = false
  for (let failures = 0; !signal?.aborted; failures++) {
    if (failures > 0) await sleep(backoff(failures - 1), signal)

    // The node may not be the one that has served the session so far, so a new feed waits for that.
    const followsSession = dispatcher.balancer && !next && !resume

    // The session token names the history. A restored cluster rejects it, because its revisions mean other changes.
    const reply = await connect(dispatcher, {
      method: 'GET',
      path: '/v1/changes',
      query: { table, prefix, from: next, resume },
      signal,
      headers: {
        Accept: 'application/x-ndjson; session=true',
        'Raft-Session': next || resume ? history : undefined,
        'Raft-Consistency': followsSession ? 'session' : undefined,
      },
      timeout: Infinity,
      waits: HEARTBEAT,
      hasProgress: true,
      owner,
      waitsForSites: !next && !resume,
      readsRows: true,
      followsSession,
    }).catch((error: unknown) => {
      // A certificate that has worked before may have expired, and will be renewed.
      if (hasConnected && hasCode(error, 'handshake-failed')) return
      if (resume === undefined || !rejectsResume(error)) throw error
      resume = undefined
    })
    if (!reply) continue
    hasConnected = true
    try {
      if (table && reply.headers.has('Raft-Table-Absent')) onAbsentTable(table)
    } catch (error) {
      reply.stream?.close()
      throw error
    }
    history = reply.headers.get('Raft-Session') ?? history
    let isReset = next === 0 && resume === undefined
    let isNodeFine = false
    for await (const line of linesOf(reply, parse)) {
      if (signal?.aborted) return
      if (line.event === 'error') {
        // A renewed token may be accepted. If it is not, the next request is rejected.
        isNodeFine = line.status === 401 || line.status === 403
        if (isNodeFine || line.retryable) break

        // The next request learns that the rows are gone, and starts them again.
        if (resume !== undefined && line.code === 'compacted') break
        throw new RaftClusterError(line.code, 'not-applied', `${line.code}: ${line.detail}`, { problem: line })
      }
      if (line.event === 'closed') {
        if (line.next > 0 && next !== 0) next = Math.max(next ?? 0, line.next)
        isNodeFine = line.reason === 'slow' || line.reason === 'unauthenticated'
        break
      }

      // The token covers the lines that follow. That of a node which is behind the cursor does not cover it yet.
      if (line.event === 'session') {
        if (line.revision + 1 >= (next ?? 0)) history = line.session
        continue
      }
      if (line.event === 'progress' && line.noLeader && await dispatcher.nodes.isCutOff(reply.node)) break

      // A newer node may send other notices.
      if (!('revision' in line) || (line.event ?? 'progress') as string !== 'progress') continue

      // The user may have left while the app was busy with the last event. The next request tells.
      if (!line.event && await owner.findObstacle()) {
        next ??= line.revision
        isNodeFine = true
        break
      }
      failures = 0
      const changes = (line.event ? [] : line.changes) as Change<T>[]
      const wasInSnapshot = next === 0
      const isSnapshot = changes[0]?.op === 'snapshot'
      if (isSnapshot ? !wasInSnapshot : line.revision < (next ?? 0)) continue
      if (!isSnapshot) next = line.revision + 1
      resume = isSnapshot ? positionOf(line.revision, changes.at(-1)) : undefined
      if (changes.length === 0 && !wasInSnapshot && !options.progress) continue
      yield { revision: line.revision, changes, cursor: next ? `${next}@${history ?? ''}` : undefined, isReset }
      isReset = false
    }
    if (!isNodeFine && !signal?.aborted) dispatcher.leave(reply.node)
  }
}

/** Returns nothing if the feed was aborted, or has to wait for its token's provider. */
async function connect(dispatcher: Dispatcher, call: Call) {
  try {
    return await dispatcher.send(call, true)
  } catch (error) {
    if (hasCode(error, 'aborted', 'no-token')) return undefined
    throw error
  }
}

/** A key that is not UTF-8 can't be sent back. */
function positionOf(revision: number, row: Change<unknown> | undefined): string | undefined {
  return row && row.key64 === undefined ? `${revision}/${row.table}/${row.key}` : undefined
}

/** The rows are compacted or of another history, or their key is too long for a URL. */
function rejectsResume(error: unknown): boolean {
  return error instanceof RaftClusterError && [400, 410, 414, 431].includes(error.status ?? 0)
}

function parseCursor(from: string | number | undefined): { next?: number, history?: string } {
  if (typeof from !== 'string') return { next: from }
  const [, next, history] = /^([1-9]\d*)@([\w-]+)$/.exec(from) ?? []
  if (!history) throw new RangeError(`A feed cursor must have the form REVISION@INCARNATION: ${from}`)
  return { next: Number(next), history }
}

/** The complete lines of a response. They end without an error when the connection breaks. */
async function* linesOf({ stream }: Reply, parse: Parse): AsyncGenerator<Line, void> {
  const decoder = new TextDecoder()
  let pending = ''
  try {
    for (let chunk; (chunk = await stream?.read().catch(() => undefined));) {
      const [first = '', ...others] = decoder.decode(chunk, { stream: true }).split('\n')
      const lines = [pending + first, ...others]
      pending = lines.pop() ?? ''
      for (const line of lines) yield parseLine(line, parse)
    }
  } finally {
    stream?.close()
  }
}

function parseLine(line: string, parse: Parse): Line {
  try {
    return parse(line) as Line
  } catch (cause) {
    const message = cause instanceof RangeError ? cause.message : 'a line of the feed is not JSON'
    throw new RaftClusterError('bad-response', 'not-applied', message, { cause })
  }
}
