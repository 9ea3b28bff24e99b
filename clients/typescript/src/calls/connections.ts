import { fetchTrusting } from './tls.js'

/** What the `fetch` of Node.js, which is undici, sends its requests through. */
interface Agent {
  dispatch: (request: object, handler: object) => boolean
  isMockActive?: boolean
}

const host = globalThis as { process?: { versions?: { undici?: string } } } & Record<symbol, Agent | undefined>

/** undici has a global agent for each version of its handlers. A later undici may have a third. */
const agentOf = (version: 1 | 2) =>
  host.process?.versions?.undici?.startsWith('8.') ? host[Symbol.for(`undici.globalDispatcher.${version}`)] : undefined

/**
 * The global `fetch`, which Node.js must keep to HTTP/1.1. Over TLS it would send all requests on one connection of
 * HTTP/2, which outlasts an abort. Retries and copies would then follow a request to a frozen node behind a load
 * balancer, or into a dead connection. The program's own global agent still applies, with its proxy and certificates.
 */
const globalFetch: typeof fetch = (target, init) => {
  const agent = agentOf(2)
  if (!agent) return fetch(target, init)
  const dispatcher: Agent = {
    isMockActive: agent.isMockActive,
    // A program may have replaced the global `fetch` with that of an older undici.
    dispatch: (request, handler) =>
      ('onRequestStart' in handler ? agent : agentOf(1) ?? agent).dispatch({ ...request, allowH2: false }, handler),
  }
  return fetch(target, { ...init, dispatcher } as RequestInit)
}

export type Certificates = string | Uint8Array | readonly (string | Uint8Array)[]

/** The function that sends a client's requests. */
export function fetchOf(urls: readonly string[], send?: typeof fetch, ca?: Certificates): typeof fetch {
  // A browser's fetch fails if it is called as a method of another object.
  if (ca === undefined) return (target, init) => (send ?? globalFetch)(target, init)
  if (send) throw new RangeError('A client takes ca or fetch, not both. Give the CA to your fetch.')
  const plain = urls.find(url => /^http:/i.test(url))
  if (plain) throw new RangeError(`With the option ca, a node's URL must begin with https://: ${plain}`)
  const pems = [ca].flat().map((one: unknown) => ArrayBuffer.isView(one) ? new TextDecoder().decode(one) : one)
  const isPem = (pem: unknown) => typeof pem === 'string' && pem.includes('-----BEGIN CERTIFICATE-----')
  if (pems.length > 0 && pems.every(isPem)) return fetchTrusting(pems.join('\n'))
  throw new TypeError('options.ca must be the content of a PEM file with a certificate, and not its path.')
}
