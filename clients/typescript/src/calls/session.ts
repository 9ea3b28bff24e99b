/** A session token begins with its format, the cluster's id and a mark, which change with a restore. */
const HISTORY_LENGTH = 17

/** The newest session token. Responses arrive in any order, so their revisions decide. */
export class Session {
  #token: string | undefined
  #revision: number | undefined

  get token(): string | undefined {
    return this.#token
  }

  /** Takes a token from another client, whose revision is unknown here. */
  set token(token: string | undefined) {
    this.#token = token
    this.#revision = undefined
  }

  /** @param isFresh Whether the response is at least as new as any token that the client had before. */
  observe(headers: Headers, isFresh: boolean): void {
    const token = headers.get('Raft-Session')
    if (!token) return
    const revision = Number(headers.get('Raft-Revision'))

    // The token of an empty node lacks the mark.
    const isOtherHistory = revision > 0 && !this.#token?.startsWith(token.slice(0, HISTORY_LENGTH))
    const isNewer = this.#revision === undefined ? isFresh : revision >= this.#revision || isOtherHistory
    if (this.#token !== undefined && !isNewer) return
    this.#token = token
    this.#revision = revision
  }
}
