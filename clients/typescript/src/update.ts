import { parseJson, stringify } from './arguments/numbers.js'
import type { Check, Checks } from './arguments/options.js'
import { checkJson, isObject, wrongType } from './arguments/values.js'
import { jsonOf, revisionOf, textOf } from './calls/call.js'
import type { Dispatcher } from './calls/dispatcher.js'
import { Owner } from './calls/owner.js'
import { backoff, now, sleep } from './calls/time.js'
import { hasCode, RaftClusterError, unlessAbsent } from './errors.js'
import { conditionOf, JSON_TYPE, lifetimeOf, PUT, type PutOptions, readRows, write } from './options.js'
import { Overlay } from './overlay.js'
import type { Schemas } from './schemas.js'

/** An update sets its own condition, idempotency keys and durability. */
export type UpdateOptions = Omit<PutOptions, 'ifRevision' | 'idempotencyKey' | 'durability'>

const setByUpdate: Check = (_, argument) => {
  throw new TypeError(`${argument} is not allowed in an update, which sets it itself.`)
}

export const UPDATE: Checks<PutOptions> = {
  ...PUT,
  ifRevision: setByUpdate,
  idempotencyKey: setByUpdate,
  durability: setByUpdate,
}

/** The pauses between rounds, as a share of those after a failure: a lost race needs no node to recover. */
const PAUSE = 1 / 4

/**
 * Reads a row, changes it, and writes it if it still has the revision that was read. Each round has an idempotency key
 * of its own, and another round begins only when the cluster has rejected the last. So the change is applied once.
 */
export async function update<T>(
  dispatcher: Dispatcher,
  path: string,
  revive: (row: T) => T,
  change: (row: T | undefined) => unknown,
  options: UpdateOptions,
): Promise<{ value: T, revision: number } | undefined> {
  const owner = new Owner(dispatcher.tokens)
  const deadline = now() + (options.timeout ?? dispatcher.timeout)
  const read = { ...readRows(path, { ...options, consistency: 'linearizable' }), owner }
  for (let round = 0; ; round++) {
    const reply = await unlessAbsent(dispatcher.send(read))
    const current = reply && revive(jsonOf(reply, read, parseJson) as T)
    const columns = Object.keys(current ?? {})
    const body = await changedText(reply && textOf(reply), current, change)
    if (body === undefined) return undefined

    // A put would detach the row from its lease, and so end its expiry.
    const keepsLease = options.ttl === undefined && !options.lease
    const kept = keepsLease ? reply?.headers.get('Raft-Lease') : undefined
    const query = { ...lifetimeOf(options), ...(kept && { lease: kept }) }
    const headers = { ...JSON_TYPE, ...conditionOf(reply ? revisionOf(reply) : 0) }
    let written: Schemas['Written']
    try {
      written = await dispatcher.json(write('PUT', path, options, { body, headers, query, owner }))
    } catch (error) {
      // If the row's own lease has ended since the read, the row is gone too.
      const hasLostRace = hasCode(error, 'precondition-failed') || (Boolean(kept) && hasCode(error, 'lease-absent'))
      const pause = backoff(round) * PAUSE
      if (!hasLostRace || now() + pause >= deadline) throw error
      await sleep(pause, options.signal)
      continue
    }

    // The node fills an omitted column with its default. The write has succeeded, so a failed read is no error.
    const { revision } = written
    let value = parseJson(body) as T
    if (!reply || columns.some(name => !Object.hasOwn(value as object, name))) {
      value = await dispatcher.json<T>({ ...read, query: { rev: revision } }).catch((error: unknown) => {
        if (error instanceof RaftClusterError) return value
        throw error
      })
    }
    return { value: revive(value), revision }
  }
}

/** The JSON to store, or nothing if the function has neither returned a row nor changed its argument. */
async function changedText<T>(text: string | undefined, current: T | undefined, change: (row?: T) => unknown) {
  const overlay = text === undefined ? undefined : new Overlay(text, current)
  const returned = await change(current)
  if (returned === undefined && current === undefined) return undefined
  if (returned !== undefined && (!isObject(returned) || Array.isArray(returned))) {
    throw wrongType('The result of change', 'a row or undefined', returned)
  }
  const changed = checkJson(returned ?? current, 'row')
  if (!overlay) return stringify(changed)
  if (returned === undefined) return overlay.isChangedIn(current) ? overlay.textOf(changed) : undefined

  // The function `row => row.address = { … }` returns the address, which must not replace the row.
  if (overlay.isPart(returned) || contains(current, returned)) {
    throw new TypeError('change has returned a part of the row. Return the row or nothing, or a copy of that part.')
  }
  return overlay.textOf(changed)
}

/** The function may have given its argument a circular reference, and returned another value. */
function contains(whole: unknown, part: unknown): boolean {
  const objects = new Set([whole])
  for (const object of objects) {
    for (const inner of Object.values(object as object)) if (isObject(inner)) objects.add(inner)
  }
  return part !== whole && objects.has(part)
}
