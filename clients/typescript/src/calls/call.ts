import { textFrom } from '../arguments/values.js'
import { RaftClusterError } from '../errors.js'
import type { Problem } from '../schemas.js'
import type { Owner } from './owner.js'
import type { Session } from './session.js'

export type Query = Record<string, string | number | boolean | readonly string[] | undefined>

/** One request as its caller means it, on any node and in any number of attempts. Every call is safe to retry. */
export interface Call {
  method: string
  path: string
  /** A function is called for each attempt. */
  query?: Query | (() => Query)
  headers?: Record<string, string | undefined>
  body?: string | Uint8Array
  timeout?: number
  signal?: AbortSignal
  /** For how many milliseconds a healthy node may send nothing, if the call asks it to wait. */
  waits?: number
  /** Its stream has progress notices, so a pause between them is no reason to probe the node. */
  hasProgress?: boolean
  /** The user who began the work that it is a part of. By default that is who begins this call. */
  owner?: Owner
  /** The lock that protects it. It is not sent once that lock's user has signed out. */
  lock?: object
  /** It sends the client's session token, and takes the new one of a restored cluster. */
  followsSession?: boolean
  /** It sends the token if that may name another site, and goes on without it if a node rejects it. */
  waitsForSites?: boolean
  /** By default it is the client's own. */
  session?: Session
  /** Gets the `Raft-Covers` of a result. */
  onPartial?: (covers: string) => void
  /** The option `readFrom` applies to it. */
  readsRows?: boolean
  /** Another call may have used its idempotency key. */
  hasCallersKey?: boolean
  /** It runs in the background, so the time that it waits for a rate limit does not count for its timeout. */
  outlastsLimits?: boolean
}

export interface Reply {
  status: number
  headers: Headers
  /** It is empty while `stream` has the body. */
  body: Uint8Array
  stream?: { read(): Promise<Uint8Array | undefined>, close(): void }
  problem?: Problem
}

/** What came of one attempt. */
export type Attempt =
  | { kind: 'reply', reply: Reply }
  | { kind: 'not-sent', cause: unknown, isHandshake?: boolean }
  | { kind: 'lost', cause: unknown }

export const isWrite = (call: Call) => call.method !== 'GET' && call.method !== 'HEAD'

/** A byte-order mark is a part of a value. */
const decoder = new TextDecoder('utf-8', { ignoreBOM: true })

export const textOf = (reply: Reply) => decoder.decode(reply.body)

/** The revision of a row that was read. A proxy that compresses makes the ETag weak. */
export const revisionOf = (reply: Reply) => Number(/\d+/.exec(reply.headers.get('ETag') ?? '')?.[0])

/**
 * The body of a successful response.
 * @param parse Rows that an app gets need `parseJson`, which rounds no number.
 */
export function jsonOf(reply: Reply, call: Call, parse: (text: string) => unknown = JSON.parse): unknown {
  try {
    return parse(textOf(reply))
  } catch (cause) {
    if (cause instanceof RangeError) {
      throw new RaftClusterError('bad-response', isWrite(call) ? 'applied' : 'not-applied', cause.message, { cause })
    }
    const outcome = isWrite(call) ? 'unknown' : 'not-applied'
    throw new RaftClusterError('bad-response', outcome, `the response to ${call.path} is not JSON`, { cause })
  }
}

/** A key or name as one segment of a path. */
export function segment(given: string | number, argument: string): string {
  const name = textFrom(given, argument)

  // A URL resolves these, also when they are percent-encoded. A delete of the row ".." would delete its table.
  if (name === '' || name === '.' || name === '..') throw new RangeError(`"${name}" is not valid in a URL path.`)
  return encodeURIComponent(name)
}

export function targetOf({ path, query }: Call): string {
  const pairs = Object.entries(typeof query === 'function' ? query() : query ?? {})
    .flatMap(([name, values]) => [values ?? []].flat().map(value => `${name}=${encodeURIComponent(value)}`))
  return pairs.length === 0 ? path : `${path}${path.includes('?') ? '&' : '?'}${pairs.join('&')}`
}

/** `crypto.randomUUID` is missing on pages without TLS. */
export const randomId = () =>
  Array.from(crypto.getRandomValues(new Uint8Array(16)), byte => byte.toString(16).padStart(2, '0')).join('')
