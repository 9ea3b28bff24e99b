import { onAbort, within } from './time.js'

/** A cluster of five nodes works with two silent ones. */
const MAXIMUM_COPIES = 3

/**
 * Sends a read again while no response has begun, and takes the first response. A load balancer passes each copy to
 * another node, so a silent one costs little. The earlier copies stay open, because the read may only be slow.
 */
export const hedged = (send: (signal: AbortSignal) => Promise<Response>, silence: number) =>
  async (signal: AbortSignal): Promise<Response> => {
    const ends: AbortController[] = []
    const copies: Promise<{ end: AbortController, response: Response }>[] = []
    let first
    try {
      while (!first) {
        const end = new AbortController()
        onAbort(signal, () => end.abort(signal.reason))
        ends.push(end)
        copies.push(send(end.signal).then(response => ({ end, response })))
        first = await within(Promise.race(copies), copies.length < MAXIMUM_COPIES ? silence / copies.length : Infinity)
      }
      return first.response
    } finally {
      for (const end of ends) if (end !== first?.end) end.abort()
    }
  }
