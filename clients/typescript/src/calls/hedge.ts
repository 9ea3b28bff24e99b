import type { Attempt, Call, Reply } from './call.js'
import { isSuccess, leavesOpen, settles } from './policy.js'
import { onAbort, within } from './time.js'

/** A cluster of five nodes works with two silent ones. */
const MAXIMUM_COPIES = 3

/**
 * Sends a read again while no response has begun, and takes the first response. A load balancer passes each copy to
 * another node, so a silent one costs little. The earlier copies stay open, because the read may only be slow.
 */
export const hedged = (send: (signal: AbortSignal) => Promise<Response>, silence: number, mayCopy: () => boolean) =>
  async (signal: AbortSignal): Promise<Response> => {
    const ends: AbortController[] = []
    const copies: Promise<{ end: AbortController, response: Response }>[] = []
    let first
    try {
      while (!first) {
        if (copies.length === 0 || mayCopy()) {
          const end = new AbortController()
          onAbort(signal, () => end.abort(signal.reason))
          ends.push(end)
          copies.push(send(end.signal).then(response => ({ end, response })))
        }
        first = await within(Promise.race(copies), copies.length < MAXIMUM_COPIES ? silence / copies.length : Infinity)
      }
      return first.response
    } finally {
      for (const end of ends) if (end !== first?.end) end.abort()
    }
  }

/** A longer body may still be uploading, and its copies would slow it down. */
const MAXIMUM_BODY = 64 * 1024
const SINGLE_ENTRY = /^\/v1\/(txn|leases|locks\/|kv\/|tables\/[^/]+\/rows\/)/

/** Whether a call has a key, and is a single log entry that should commit promptly. */
export const suitsHedging = ({ method, path, headers, body, waits }: Call) =>
  headers?.['Idempotency-Key'] !== undefined && !waits && (body?.length ?? 0) <= MAXIMUM_BODY
  && (SINGLE_ENTRY.test(path) || (method === 'POST' && path.endsWith('/rows')))

/**
 * Sends copies of a late write under the same idempotency key. A rejected copy says nothing about the others. So this
 * returns the first response that settles the write, or else a failure that holds for all copies.
 */
export async function hedgeWrite(
  call: Call,
  send: (call: Call, isCopy: boolean) => Promise<Attempt>,
  interval: number,
  mayCopy: () => boolean,
): Promise<Attempt> {
  const end = new AbortController()
  const unlink = onAbort(call.signal, () => end.abort(call.signal?.reason))
  const original = send({ ...call, signal: end.signal }, false)
  const open = new Set([original])
  let uncertain: Attempt | undefined
  try {
    for (let [sent, intervals] = [1, 0]; open.size > 0;) {
      const done = await within(Promise.race([...open].map(async one => ({ one, attempt: await one }))), interval)
      if (done) {
        const { one, attempt } = done
        open.delete(one)
        if (attempt.kind === 'reply' && isFinal(attempt.reply)) return attempt
        if (leavesOpen(call, attempt)) {
          if (one === original) return attempt
          uncertain = attempt
        }
        continue
      }

      // The first interval only starts the probes.
      intervals++
      if (sent < MAXIMUM_COPIES && open.has(original) && mayCopy() && intervals > 1) {
        sent++
        open.add(send({ ...call, signal: end.signal }, true))
      }
    }
    return uncertain ?? await original
  } finally {
    unlink()
    if (open.size > 0) end.abort()
  }
}

const isFinal = (reply: Reply) => isSuccess(reply) || settles(reply) || reply.problem?.outcome === 'applied'
