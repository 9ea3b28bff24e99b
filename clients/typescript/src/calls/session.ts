/** A session token begins with its format, the cluster's id and a mark, which change with a restore. */
const HISTORY_LENGTH = 17

/** A session that has been at several sites has their tokens in a row, the latest first. */
const SITE_TOKEN_LENGTH = 92
const MAXIMUM_SITES = 8

/** The cluster that a response is from. */
export const historyOf = (headers: Headers) => headers.get('Raft-Session')?.slice(0, HISTORY_LENGTH)

const isOfSites = (token: string | undefined): token is string => !!token && token.length % SITE_TOKEN_LENGTH === 0
const siteOf = (token: string) => token.slice(40, 52)

const bytesOf = (text: string) => atob(text.replaceAll('-', '+').replaceAll('_', '/'))

/** The cluster that has issued a response's token, as `GET /v1/node` names it. */
export function incarnationOf(headers: Headers): string | undefined {
  const head = headers.get('Raft-Session')?.match(/^[\w-]{20}/)?.[0]
  const hex = head && Array.from(bytesOf(head), byte => byte.charCodeAt(0).toString(16).padStart(2, '0')).join('')
  return hex && `${hex.slice(2, 18)}-${hex.slice(18, 26)}`
}

/** These characters end with the revision, in big-endian bytes. */
const revisionOf = (token: string) => bytesOf(token.slice(16, 28))

/** The time of a site's log orders its tokens across a restore. */
const timeOf = (token: string) => bytesOf(token.slice(72, 84)).slice(1)

const isOfEarlierHistory = (token: string, other: string) =>
  !other.startsWith(token.slice(0, HISTORY_LENGTH)) && timeOf(token) < timeOf(other)

/** A table without a leader responds with the revision of its node, which may lag. */
const isBefore = (token: string, held = '') =>
  [token, held].every(one => /^[\w-]{29,}$/.test(one))
  && held.startsWith(token.slice(0, HISTORY_LENGTH))
  && revisionOf(token) < revisionOf(held)

/** The newer token of each site. The site of `first` stays in front. */
function merge(first: string, second: string | undefined): string {
  if (!isOfSites(first) || !isOfSites(second)) return first
  const all = first.slice(0, SITE_TOKEN_LENGTH) + second + first.slice(SITE_TOKEN_LENGTH)
  const bySite = new Map<string, string>()
  for (let at = 0; at < all.length; at += SITE_TOKEN_LENGTH) {
    const one = all.slice(at, at + SITE_TOKEN_LENGTH)
    const [site, kept] = [siteOf(one), bySite.get(siteOf(one))]
    if (!kept || isBefore(kept, one) || (site !== siteOf(first) && isOfEarlierHistory(kept, one))) bySite.set(site, one)
  }
  return [...bySite.values()].slice(0, MAXIMUM_SITES).join('')
}

/** Adds to a token what `held` says of other sites. */
export const withOtherSites = (token: string, held: string | undefined) =>
  token.slice(0, SITE_TOKEN_LENGTH) + merge(token, held).slice(SITE_TOKEN_LENGTH)

/**
 * The session of one user, for a program that serves many with one client. Pass it as the option `session`, to the
 * client of any linked site. Those calls then see all that the session has written and read.
 */
export class Session {
  #token: string | undefined
  #revision: number | undefined
  #wasAdopted = false

  /** @param token An earlier `token`, as from a cookie. If a cluster rejects it, the session starts again. */
  constructor(token?: string) {
    this.token = token
  }

  /** The newest token. A cookie or a URL takes it unescaped. */
  get token(): string | undefined {
    return this.#token
  }

  /** Takes a token from another client, whose revision is unknown here. */
  set token(token: string | undefined) {
    this.#token = typeof token === 'string' && /^[\w-]{1,4096}$/.test(token.trim()) ? token.trim() : undefined
    this.#revision = undefined
    this.#wasAdopted = this.#token !== undefined
  }

  /**
   * The token for a call about a table. A client's own session sends it only once it has adopted one of a site.
   * @internal
   */
  tokenOfOtherSites(isClientsOwn: boolean): string | undefined {
    if (!isClientsOwn) return this.#token
    if (!isOfSites(this.#token)) return undefined
    const hasTravelled = this.#wasAdopted && (this.#revision === undefined || this.#token.length > SITE_TOKEN_LENGTH)
    return hasTravelled ? this.#token : undefined
  }

  /**
   * Gives up a rejected token. The node's token takes its place if that keeps what was seen at other sites.
   * @internal
   */
  restart(offered: string | null | undefined): void {
    this.token = offered && offered.length > SITE_TOKEN_LENGTH && offered !== this.#token ? offered : undefined
  }

  /**
   * Responses arrive in any order, so their revisions decide.
   * @param isFresh Whether the response is at least as new as any token that the client had before.
   * @param showsData Whether it may tell the user something about rows, as a replay or a failed condition does.
   * @internal
   */
  observe(headers: Headers, isFresh: boolean, showsData: boolean): void {
    const token = headers.get('Raft-Session')

    // An error may repeat another site's token, beside a revision of its own site.
    if (!token || (token === this.#token && !isFresh)) return
    const revision = Number(headers.get('Raft-Revision'))

    // The token of an empty node lacks the mark.
    const isOtherHistory = revision > 0 && !this.#token?.startsWith(token.slice(0, HISTORY_LENGTH))
    const isOtherSite = isOfSites(token) && isOfSites(this.#token) && siteOf(token) !== siteOf(this.#token)
    const held = this.#token

    // An adopted token yields only if the session loses nothing by that.
    const isNewer = this.#revision === undefined
      ? (isFresh && !isBefore(token, held)) || (showsData && (isOtherSite || isBefore(held ?? '', token)))
      : revision >= this.#revision || isOtherHistory || isOtherSite
    if (held === undefined || isNewer) {
      this.#token = merge(token, held)
      this.#revision = revision
    } else if (showsData) {
      // A response that is older at this site may still be newer at a row's home.
      this.#token = withOtherSites(held, token)
    }
  }
}
