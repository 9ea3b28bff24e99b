// TLS in Node.js. The package also runs in browsers, so it imports no module of Node.js, and declares what it uses.

interface Incoming extends AsyncIterable<Uint8Array> {
  statusCode: number
  headers: Record<string, string>
}

interface Socket { authorized: boolean }

interface Outgoing {
  socket: Socket | null
  on(event: 'error', listener: (error: Error) => void): Outgoing
  end(body: unknown): void
}

interface Modules {
  'node:diagnostics_channel': { subscribe(name: string, listener: (message: { error: object }) => void): void }
  'node:https': {
    Agent: new (options: object) => object
    request(url: unknown, options: object, onResponse: (response: Incoming) => void): Outgoing
  }
  'node:stream': { Readable: { toWeb(response: Incoming): ReadableStream } }
}

const host = globalThis as { process?: { getBuiltinModule?<Name extends keyof Modules>(name: Name): Modules[Name] } }

/** The errors of connections that were never established. Some codes, such as a reset, can also occur later. */
const connectErrors = new WeakSet<object>()
let isWatching = false

export function watchConnectErrors(): void {
  if (isWatching) return
  isWatching = true
  host.process?.getBuiltinModule?.('node:diagnostics_channel')
    .subscribe('undici:client:connectError', ({ error }) => connectErrors.add(error))
}

const UNREACHABLE = ['ECONNREFUSED', 'ENOTFOUND', 'EAI_AGAIN', 'UND_ERR_CONNECT_TIMEOUT']

/** One side has rejected the other's certificate, which happens only in a handshake. */
const CERTIFICATE = /CERT|UNABLE_TO_VERIFY_LEAF_SIGNATURE|UNKNOWN_CA/

/** Unlike errors of the network, those of TLS don't pass by themselves. */
const NETWORK = /^(E(?!RR_|PROTO$)[A-Z_]+|UND_ERR_\w+|ABORT_ERR)$/

/** Why a request never left, if that is known. Only Node.js tells. A browser reports every network failure alike. */
export function whyNotSent(failure: unknown): 'unreachable' | 'handshake' | undefined {
  const { cause } = (failure ?? {}) as { cause?: { code?: unknown } }
  if (typeof cause?.code !== 'string') return undefined
  if (connectErrors.has(cause)) return NETWORK.test(cause.code) ? 'unreachable' : 'handshake'
  if (CERTIFICATE.test(cause.code)) return 'handshake'
  return UNREACHABLE.includes(cause.code) ? 'unreachable' : undefined
}

/** A connection is closed after so many idle milliseconds, before a node or a balancer would close it. */
const IDLE_TIMEOUT = 4000

/** A `fetch` that trusts only these CAs, because that of Node.js has no such option. It also uses HTTP/1.1. */
export function fetchTrusting(ca: string): typeof fetch {
  const https = host.process?.getBuiltinModule?.('node:https')
  const streams = host.process?.getBuiltinModule?.('node:stream')
  if (!https || !streams) throw new TypeError('The option ca needs Node.js. A browser uses the CAs of its system.')
  const agent = new https.Agent({ ca, rejectUnauthorized: true, keepAlive: true, timeout: IDLE_TIMEOUT })

  return async (url, { method, headers, body, signal } = {}) => {
    const options = { agent, method, headers: Object.fromEntries(new Headers(headers)), signal }

    // Node.js frames the body of a DELETE only if it is told the length.
    const bytes = typeof body === 'string' ? new TextEncoder().encode(body) : body as Uint8Array | undefined
    if (bytes) options.headers['content-length'] = String(bytes.length)
    const response = await new Promise<Incoming>((resolve, reject) => {
      const request = https.request(url, options, resolve).on('error', cause => {
        if (request.socket?.authorized === false) connectErrors.add(cause)
        reject(signal?.aborted ? signal.reason as Error : new TypeError('fetch failed', { cause }))
      })
      request.end(bytes)
    })
    const [status, stream] = [response.statusCode, streams.Readable.toWeb(response)]

    // Reading the empty body frees the connection.
    const isEmpty = status === 204 || status === 304
    if (isEmpty) await stream.getReader().read()
    return new Response(isEmpty ? null : stream, { status, headers: response.headers })
  }
}
