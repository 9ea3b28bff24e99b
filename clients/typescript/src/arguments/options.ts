// The options of the public calls, as they are checked at run time.
import type { Session } from '../calls/session.js'
import type { ClientOptions, RequestOptions } from '../client.js'
import type { FeedOptions } from '../feed.js'
import type { LockOptions } from '../locks.js'
import type { CallOptions, Fence, ReadOptions, WriteOptions } from '../options.js'
import type { PutOptions, TableOptions, TableRangeOptions } from '../rows.js'
import { isBuiltIn, isObject, tagOf, textFrom, wrongType } from './values.js'
import { warnOnce } from './warnings.js'

/** Returns an option's value in the form that the client uses, or throws. It never gets `undefined`. */
type Check = (value: unknown, argument: string) => unknown

/** The compiler demands a check for each option of a type. */
export type Checks<Options> = Record<keyof Options, Check>

export const unchecked: Check = value => value

const orNull = (check: Check): Check => (value, argument) => value === null ? null : check(value, argument)

const such = (expected: string, isValid: (value: unknown) => boolean): Check => (value, argument) => {
  if (isValid(value)) return value
  throw wrongType(argument, expected, value)
}

/** The `false` of `condition && prefix` is not meant as text. */
export const text = orNull((value, argument) => {
  if (typeof value === 'boolean') throw wrongType(argument, 'a string', value)
  return textFrom(value, argument)
})

/** Numbers and flags may be text, as they come from the environment. */
const number: Check = (value, argument) => {
  const isNumeric = ['Number', 'BigInt'].includes(tagOf(value)) || (typeof value === 'string' && value.trim() !== '')
  if (isNumeric && !Number.isNaN(Number(value))) return Number(value)
  throw wrongType(argument, 'a number', value)
}

const FLAGS = new Map([['true', true], ['1', true], ['false', false], ['0', false], ['', false]])

export const flag = orNull((value, argument) => {
  const found = isObject(value) ? undefined : FLAGS.get(String(value))
  if (found === undefined) throw wrongType(argument, 'a boolean', value)
  return found
})

/** A revision or a lease's id stays as it is, because a number would round the digits of a large one. */
const id = such('an integer', value => !isObject(value) && /^-?\d+$/.test(String(value)))

export const callback = such('a function', value => !value || typeof value === 'function')

const isList = (value: unknown): value is Iterable<unknown> => isObject(value) && Symbol.iterator in value

const listOf = (check: Check) => orNull((value, argument) => {
  if (!isList(value)) throw wrongType(argument, 'an array', value)
  return Array.from(value, (item, at) => check(item, `${argument}[${at}]`))
})

const texts = listOf(textFrom)
const signal = such('an AbortSignal', value => value === null || (isObject(value) && 'addEventListener' in value))
const filter = such('a string or [column, op, value]', value => typeof value === 'string' || Array.isArray(value))

export const token = such('a string or a function', value => !value || ['string', 'function'].includes(typeof value))
export const session = orNull(such('a Session', value => typeof (value as Partial<Session>).observe === 'function'))

const lock: Check = (value, argument) => {
  if (!isObject(value) || !('fence' in value)) throw wrongType(argument, 'a lock', value)
  textFrom((value as Fence).name, `${argument}.name`)
  id(value.fence, `${argument}.fence`)
  return value
}

/** A spread would drop the entries of a `Headers` or `Map`, and with them perhaps a condition. */
const headers = orNull((value, argument) => {
  if (tagOf(value) !== 'Object') throw wrongType(argument, 'a plain object', value)
  return Object.fromEntries(Object.entries(value as object).map(([name, one]: [string, unknown]) => {
    const all = [one].flat()
      .map(part => part === undefined ? undefined : textFrom(part ?? 'null', `${argument}.${name}`))
    return [name, one === undefined ? undefined : all.join()]
  }))
})

const CALL: Checks<CallOptions> = { timeout: orNull(number), signal }

export const READ: Checks<ReadOptions> = {
  ...CALL,
  consistency: text,
  maxStaleness: orNull(number),
  noFallback: flag,
  onPartial: callback,
  session,
}

export const WRITE: Checks<WriteOptions> = { ...CALL, idempotencyKey: text, lock, durability: text, session }
export const LIFETIME: Checks<Pick<PutOptions, 'ttl' | 'lease'>> = { ttl: number, lease: orNull(id) }
export const INSERT: Checks<Omit<PutOptions, 'ifRevision'>> = { ...WRITE, ...LIFETIME }
export const PUT: Checks<PutOptions> = { ...INSERT, ifRevision: id }
export const KV_PUT = { ...PUT, contentType: text }
export const ENSURE = { ...WRITE, dryRun: flag }
export const ADD_COLUMN = { ...WRITE, erase: flag }
export const READ_AND_WRITE = { ...READ, ...WRITE }
export const REQUEST: Checks<RequestOptions> = { ...READ_AND_WRITE, body: unchecked, headers }
export const TABLE: Checks<TableOptions<never>> = { dates: texts }

const setByUpdate: Check = (_, argument) => {
  throw new TypeError(`${argument} is not allowed in an update, which sets it itself.`)
}

export const UPDATE: Checks<PutOptions> = {
  ...PUT,
  ifRevision: setByUpdate,
  idempotencyKey: setByUpdate,
  durability: setByUpdate,
}

export const RANGE: Checks<TableRangeOptions<never>> = {
  ...READ,
  prefix: text,
  start: text,
  end: text,
  where: listOf(filter),
  index: text,
  order: text,
  pageSize: orNull(number),
}

export const PAGE = { ...RANGE, after: text }

export const FEED: Checks<FeedOptions> = {
  table: text,
  prefix: text,
  progress: flag,
  onAbsentTable: callback,
  signal,
  from: orNull((value, argument) => typeof value === 'string' ? value : number(value, argument)),
}

export const LOCK: Checks<LockOptions> = {
  ttl: number,
  wait: orNull(number),
  guardTable: text,
  signal,
  guard: (value, argument) => (isList(value) ? texts : text)(value, argument),
}

/** The constructors that take the unchecked ones reject what they can't use. */
export const CLIENT: Checks<ClientOptions> = {
  nodes: unchecked,
  readFrom: unchecked,
  view: unchecked,
  token,
  currentToken: callback,
  onStatus: callback,
  fetch: callback,
  overlapCurrentToken: flag,
  shareCurrentToken: flag,
  hedgeWrites: flag,
  timeout: number,
  silenceTimeout: number,
}

/** Not `lock`, where a number is more likely meant as a time. */
const MAPPED = ['delete', 'insert', 'table', 'transact', 'addColumn', 'dropColumn', 'indexes.drop']

/** A copy of the options that a call knows. An unknown one gets only a warning: a program may pass a wider object. */
export function optionsFrom<Options>(given: Options | undefined, checks: Record<string, Check>, call: string): Options {
  const options: Record<string, unknown> = {}
  if (!given) return options as Options

  // `keys.map(table.get.bind(table))` passes an index, and the calls with one argument have always ignored it.
  if (!isObject(given) && (call === 'get' || (MAPPED.includes(call) && typeof given === 'number'))) {
    warnOnce(`RaftCluster: ${call} ignores its options, which are a ${typeof given} and not an object.`)
    return options as Options
  }
  if (!isObject(given) || isBuiltIn(given)) throw wrongType(`The options of ${call}`, 'an object', given)

  // An option may be inherited, or a getter of a class.
  for (const name in checks) {
    const value = (given as Record<string, unknown>)[name]
    if (value !== undefined) options[name] = checks[name]?.(value, `options.${name}`)
  }
  for (const name of Object.keys(given)) {
    if (!Object.hasOwn(checks, name)) warnOfUnknown(name, Object.keys(checks), call)
  }
  return options as Options
}

function warnOfUnknown(name: string, known: string[], call: string): void {
  warnOnce(`RaftCluster: ${call} has no option ${JSON.stringify(name)}.`, () => suggestionFor(name, known))
}

function suggestionFor(name: string, known: string[]): string {
  const [near] = known
    .map(one => ({ one, edits: distance(one.toLowerCase(), name.toLowerCase()) }))
    .filter(({ one, edits }) => edits <= Math.max(1, one.length / 3))
    .sort((first, second) => first.edits - second.edits)
  return near ? ` Did you mean "${near.one}"?` : ''
}

/** The Levenshtein distance. */
function distance(one: string, other: string): number {
  let row = Array.from({ length: other.length + 1 }, (_, at) => at)
  for (let line = 0; line < one.length; line++) {
    let [diagonal, left] = [line, line]
    row = row.map((above, at) => {
      left = at === 0 ? line + 1 : Math.min(above + 1, left + 1, diagonal + Number(one[line] !== other[at - 1]))
      diagonal = above
      return left
    })
  }
  return row.at(-1) ?? 0
}
