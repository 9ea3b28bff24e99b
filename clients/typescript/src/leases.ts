/// <reference lib="esnext.disposable" preserve="true" />
/* eslint-disable prefer-rest-params -- Rest parameters would change the public types. */
import { number, optionsFrom, rejectSurplus, text } from './arguments/options.js'
import { type Call, jsonOf, segment } from './calls/call.js'
import type { Dispatcher } from './calls/dispatcher.js'
import { Owner } from './calls/owner.js'
import { after, now, sleep } from './calls/time.js'
import { hasCode, isOtherHistory, RaftClusterError } from './errors.js'
import {
  CALL,
  type CallOptions,
  duration,
  json,
  read,
  WRITE,
  write,
  writeForResult,
  type WriteOptions,
} from './options.js'
import type { Schemas } from './schemas.js'

export interface LeaseOptions extends WriteOptions {
  /** A label that the lease's status shows. */
  owner?: string
}

const LEASE = { ...WRITE, owner: text }

/** A lease that the client renews. `await using` revokes it. */
export interface Lease extends AsyncDisposable {
  /** Pass it as `lease` to a put. */
  readonly id: number
  /** Aborts when the lease may have expired, was revoked by another, or its user has signed out. */
  readonly lost: AbortSignal
  /** Ends the renewals and the lease, and deletes its rows. Returns whether it still existed. */
  revoke(options?: CallOptions): Promise<boolean>
}

/** A lease expires unless it is renewed, and the rows that are attached to it are then deleted. */
export class Leases {
  readonly #dispatcher: Dispatcher

  /** @internal */
  constructor(dispatcher: Dispatcher) {
    this.#dispatcher = dispatcher
  }

  /** Grants a lease for `ttl` milliseconds, and renews it until it is revoked. `signal` ends only the grant. */
  async hold(ttl: number, options: LeaseOptions = {}): Promise<Lease> {
    rejectSurplus(arguments, 2, 'leases.hold')
    ttl = number(ttl, 'ttl')
    const [dispatcher, owner, startedAt] = [this.#dispatcher, new Owner(this.#dispatcher.tokens), now()]
    const call = { ...grantOf(ttl, options, 'leases.hold'), owner }
    const reply = await dispatcher.send(call)
    const { id } = jsonOf(reply, call) as Schemas['Lease']
    const grant = { lease: id, session: reply.headers.get('Raft-Session') ?? undefined }
    const renewGrant = (renewal: CallOptions) => renew(dispatcher, grant, { ...renewal, owner })

    // A replayed grant may be older than this call, and a slow one leaves no time for the first renewal.
    const isFresh = !reply.headers.has('Raft-Replayed') && now() - startedAt < ttl / 3
    const renewedAt = isFresh ? startedAt : await renewGrant({ signal: call.signal, timeout: call.timeout })
    const { lost, stop } = keepAlive('lease', renewGrant, ttl, renewedAt ?? -Infinity)
    async function revoke(given: CallOptions = {}) {
      rejectSurplus(arguments, 1, 'revoke')
      const rest = { owner, headers: { 'Raft-Session': grant.session } }
      const revocation = write('DELETE', pathOf(id), optionsFrom(given, CALL, 'revoke'), rest)
      stop()
      return unlessEnded(dispatcher.send(revocation)).then(Boolean)
    }
    return { id, lost, revoke, [Symbol.asyncDispose]: disposerOf(revoke, lost) }
  }

  /** Grants a lease for `ttl` milliseconds, which the caller renews with `keepAlive`. */
  async grant(ttl: number, options: LeaseOptions = {}): Promise<Schemas['Lease']> {
    rejectSurplus(arguments, 2, 'leases.grant')
    return this.#dispatcher.json(grantOf(number(ttl, 'ttl'), options, 'leases.grant'))
  }

  /** Renews a lease for its whole TTL. Returns whether it still exists. */
  async keepAlive(id: number, options: CallOptions = {}): Promise<boolean> {
    rejectSurplus(arguments, 2, 'leases.keepAlive')
    return await renew(this.#dispatcher, { lease: id }, optionsFrom(options, CALL, 'leases.keepAlive')) !== undefined
  }

  /** The lease's remaining time and rows, or `undefined` if it has ended. */
  async get(id: number, options: CallOptions = {}): Promise<Schemas['LeaseState'] | undefined> {
    rejectSurplus(arguments, 2, 'leases.get')
    return unlessEnded(this.#dispatcher.json(read(pathOf(id), optionsFrom(options, CALL, 'leases.get'))))
  }

  /** Ends a lease, and deletes its rows. Returns whether it still existed. */
  async revoke(id: number, options: WriteOptions = {}): Promise<boolean> {
    rejectSurplus(arguments, 2, 'leases.revoke')
    const call = writeForResult('DELETE', pathOf(id), optionsFrom(options, WRITE, 'leases.revoke'))
    return unlessEnded(this.#dispatcher.send(call)).then(Boolean)
  }
}

const pathOf = (id: number) => `/v1/leases/${segment(id, 'id')}`

function grantOf(ttl: number, given: LeaseOptions, call: string): Call {
  const { owner, ...options } = optionsFrom(given, LEASE, call)
  const body = json({ ttl: duration(ttl), ...owner && { owner } }, 'lease')
  return writeForResult('POST', '/v1/leases', options, body)
}

/** A restored cluster rejects the session token of a grant, because it has lost that lease. */
async function unlessEnded<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call
  } catch (error) {
    const problem = error instanceof RaftClusterError ? error.problem : undefined
    if (problem?.status === 404 || isOtherHistory(problem)) return undefined
    throw error
  }
}

export type OwnedOptions = CallOptions & Pick<Call, 'owner'>

/** Returns the earliest time from which the lease now counts, or nothing if it has ended. */
export async function renew(dispatcher: Dispatcher, grant: { lease: number, session?: string }, options: OwnedOptions) {
  const startedAt = now()
  const call = { method: 'PUT', path: pathOf(grant.lease), headers: { 'Raft-Session': grant.session } }
  return await unlessEnded(dispatcher.send({ ...call, ...options })) && startedAt
}

/**
 * Renews a lease, lock or claim after each third of its TTL. The client counts from before its request, so it is never
 * late.
 */
export function keepAlive(
  kind: string,
  renewGrant: (options: CallOptions) => Promise<number | undefined>,
  ttl: number,
  grantedAt: number,
) {
  const [lost, ended] = [new AbortController(), new AbortController()]
  const { signal } = ended
  const left = (since: number) => since + ttl - now()
  function lose() {
    if (signal.aborted) return
    stop()
    lost.abort(new Error(`The ${kind} is lost.`))
  }
  function stop() {
    ended.abort()
    cancelExpiry()
  }
  let cancelExpiry = after(left(grantedAt), lose)

  async function run() {
    for (let pause = left(grantedAt) - ttl * 2 / 3; ;) {
      await sleep(pause, signal)
      if (ended.signal.aborted) return
      try {
        // A short timeout keeps the start of the successful call close to the renewal.
        const renewedAt = await renewGrant({ signal, timeout: ttl / 3 })
        if (renewedAt === undefined) lose()
        if (renewedAt === undefined || signal.aborted) return
        cancelExpiry()
        cancelExpiry = after(left(renewedAt), lose)
        pause = left(renewedAt) - ttl * 2 / 3
      } catch (error) {
        if (hasCode(error, 'signed-out')) lose()
        pause = ttl / 20
      }
    }
  }
  if (left(grantedAt) > 0) void run()
  else lose()
  return { lost: lost.signal, lose, stop }
}

/** In milliseconds. What is lost expires soon anyway, and the cluster may be unreachable. */
const TIMEOUT_WHEN_LOST = 1000

/** For `await using`. A failed release is no error there, because the TTL ends the grant. */
export const disposerOf = (end: (options: CallOptions) => Promise<unknown>, lost: AbortSignal) => async () => {
  try {
    await end({ timeout: lost.aborted ? TIMEOUT_WHEN_LOST : undefined })
  } catch (error) {
    if (!(error instanceof RaftClusterError)) throw error
  }
}
