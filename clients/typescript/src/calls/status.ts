/**
 * What an app can show of its connection.
 * - `connecting`: no call has got a response yet.
 * - `offline`: every node has failed since the last response, or the browser has no network to renew its token.
 * - `signed-out`: `currentToken` has returned nothing, or the nodes reject the newest token.
 * - `no-token`: the token's callback has failed.
 */
export type ClientStatus = 'connecting' | 'online' | 'offline' | 'signed-out' | 'no-token'

/** Derives the status from the attempts of all calls. It sends nothing itself. */
export class Status {
  readonly #nodeCount: number
  readonly #onChange: ((status: ClientStatus) => void) | undefined
  readonly #failed = new Set<string>()
  #value: ClientStatus = 'connecting'

  constructor(nodeCount: number, onChange: ((status: ClientStatus) => void) | undefined) {
    this.#nodeCount = nodeCount
    this.#onChange = onChange
  }

  get value(): ClientStatus {
    return this.#value
  }

  set(status: ClientStatus): void {
    if (status === 'online') this.#failed.clear()
    if (status === this.#value) return
    this.#value = status

    // An error of the app must not become the error of a call.
    queueMicrotask(() => this.#onChange?.(status))
  }

  fail(node: string): void {
    if (this.#failed.add(node).size === this.#nodeCount) this.set('offline')
  }
}
