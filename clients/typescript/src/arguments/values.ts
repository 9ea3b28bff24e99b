// Decides which keys, names and values the client can send unchanged. JavaScript callers have no compiler, and
// `JSON.stringify`, `String` and `Uint8Array` silently turn whatever they get into something else.
import { privateFieldOf } from './classes.js'
import { isCopyOfRawJson, isRawJson, stringify } from './numbers.js'

/** The kind of an object, such as `Map`. Unlike `instanceof`, it also works for values of another realm. */
export const tagOf = (value: unknown) => Object.prototype.toString.call(value).slice('[object '.length, -1)

export const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null

/** Whether it is an instance of no class, in any realm. */
function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value)
  return prototype === null || Object.getPrototypeOf(prototype) === null
}

/** An error does not show strings, because they may be secret or long. */
function describe(value: unknown): string {
  if (value === undefined || value === null || typeof value === 'number') return String(value)
  if (!isObject(value)) return `a ${typeof value}`
  const isInstance = tagOf(value) === 'Object' && !isPlain(value)
  return `an object of type ${isInstance ? value.constructor.name : tagOf(value)}`
}

export const wrongType = (argument: string, expected: string, value: unknown) =>
  new TypeError(`${argument} must be ${expected}, but is ${describe(value)}.`)

/** With the flag `u`, a pair is one character outside this range. */
const LONE_SURROGATE = /[\ud800-\udfff]/u
const NOT_UNICODE = 'contains a lone surrogate, which UTF-8 cannot encode'

function wellFormed(text: string, argument: string): string {
  if (LONE_SURROGATE.test(text)) throw new TypeError(`${argument} ${NOT_UNICODE}.`)
  return text
}

/** The text of these does not identify them. That of a `Date` depends on the time zone, and lacks the milliseconds. */
const AMBIGUOUS = /^(Date|RegExp|Error|Symbol|\w*Array)$/

/** A number beyond 2^53 stands for several integers, so it can't identify anything. */
export function unrounded<T>(value: T, argument: string): T {
  if (!Number.isInteger(value) || Number.isSafeInteger(value)) return value
  throw wrongType(argument, 'a string or a bigint beyond 2^53, where a number is rounded', value)
}

/** A key or name as text. It may be a number, or an object with a `toString` of its own, such as a URL or an id. */
export function textFrom(value: unknown, argument: string): string {
  if (typeof value === 'string') return wellFormed(value, argument)
  if (typeof value === 'bigint' || typeof value === 'boolean') return String(value)
  if (Number.isFinite(value)) return String(unrounded(value, argument))
  const tag = tagOf(value)
  if (isObject(value) && tag === 'Number') return textFrom(Number(value), argument)
  if (isObject(value) && ('toString' in value || Symbol.toPrimitive in value)) {
    // eslint-disable-next-line @typescript-eslint/no-base-to-string -- The next lines reject the default text.
    const text = String(value)

    // The text of a Buffer is its content, if that is UTF-8.
    const isExact = tag === 'Uint8Array' && new TextEncoder().encode(text).join() === (value as Uint8Array).join()
    if (isExact || !(AMBIGUOUS.test(tag) || text.startsWith('[object '))) return wellFormed(text, argument)
  }
  throw wrongType(argument, 'a string', value)
}

/** A key in the JSON of a transaction, where `toJSON` applies. */
export function textInJsonFrom(value: unknown, argument: string): string {
  const shown = afterToJson(value, 'key')
  return textFrom(typeof shown === 'string' ? shown : value, argument)
}

const BYTES = ['Uint8Array', 'Uint8ClampedArray', 'Int8Array', 'ArrayBuffer', 'SharedArrayBuffer']

const isByte = (value: unknown) => typeof value === 'number' && (value & 0xff) === value

/** A value of `kv`. Bytes are copied, because a retry must send the same even if the caller has reused its buffer. */
export function bodyFrom(value: unknown, argument: string): string | Uint8Array {
  if (typeof value === 'string') return wellFormed(value, argument)
  const tag = tagOf(value)
  if (!BYTES.includes(tag) && !(Array.isArray(value) && Array.from(value).every(isByte))) {
    throw wrongType(argument, 'a string or bytes (use String or JSON.stringify)', value)
  }
  const bytes = new Uint8Array(value as Uint8Array)
  return tag.endsWith('Buffer') ? bytes.slice() : bytes
}

/**
 * Returns the value if its JSON says all that it holds. A property may be undefined, and is then omitted.
 * @param hasBoxes Whether the JSON goes through `unbox`.
 */
export function checkJson<T>(value: T, argument: string, hasBoxes = false): T {
  const loss = findLoss(value, '', { parents: [], hasBoxes })
  if (!loss) return value
  throw new TypeError(`${argument}${loss.path} ${loss.reason}.`)
}

export const jsonFrom = (value: unknown, argument: string) => stringify(checkJson(value, argument))

/** What `JSON.stringify` writes in place of a value. */
export function afterToJson(value: unknown, key: string | number): unknown {
  if (!isObject(value) && typeof value !== 'bigint') return value
  const { toJSON } = value as { toJSON?: unknown }
  return typeof toJSON === 'function' ? toJSON.call(value, String(key)) : value
}

/** The path is built only on the way out of a failed check, so a valid value costs no strings. */
interface Loss { path: string, reason: string }

const unfit = (what: string): Loss => ({ path: '', reason: `is ${what}, which JSON cannot hold` })

interface Walk {
  /** The objects that contain the value. */
  parents: object[]
  hasBoxes: boolean
}

function findLoss(given: unknown, key: string | number, walk: Walk, mayOmit = false): Loss | undefined {
  const value = afterToJson(given, key)

  // The `toJSON` of a Buffer gives an object, which no read turns back into bytes.
  if (ArrayBuffer.isView(given) && tagOf(value) === 'Object') return unfit(describe(given))
  if (typeof value === 'string') return LONE_SURROGATE.test(value) ? { path: '', reason: NOT_UNICODE } : undefined
  if (value === null) return given !== null && tagOf(given) === 'Date' ? unfit('an invalid Date') : undefined
  if (typeof value === 'boolean' || Number.isFinite(value) || (value === undefined && mayOmit)) return undefined
  if (typeof value === 'bigint' || isRawJson(value)) return undefined
  if (!isObject(value)) return unfit(describe(value))
  if (walk.parents.includes(value)) return unfit('a circular reference')

  walk.parents.push(value)
  const loss = Array.isArray(value) ? findLossInArray(value, walk) : findLossInObject(value, walk)
  walk.parents.pop()
  return loss ?? findPrivateField(value)
}

function findPrivateField(object: object): Loss | undefined {
  const name = isPlain(object) || 'toJSON' in object ? undefined : privateFieldOf(object)
  return name ? { path: '', reason: `has the private field ${name}, which JSON omits. Give it a toJSON` } : undefined
}

function findLossInArray(array: unknown[], walk: Walk): Loss | undefined {
  for (let at = 0; at < array.length; at++) {
    const loss = findLoss(array[at], at, walk)
    if (loss) return { ...loss, path: `[${at}]${loss.path}` }
  }

  // The array has no holes, so any further key is a name.
  const name = Object.keys(array)[array.length]
  return name === undefined ? undefined : unfit(`an array with the property ${JSON.stringify(name)}`)
}

const BOXED = ['String', 'Number', 'Boolean']

function findLossInObject(object: object, walk: Walk): Loss | undefined {
  const [tag, names] = [tagOf(object), Object.keys(object)]
  if (tag !== 'Object' && BOXED.includes(tag)) return findLoss(object.valueOf(), '', walk)
  if (hidesContent(object, tag, names.length > 0)) return unfit(describe(object))
  if (!walk.hasBoxes && isCopyOfRawJson(object)) return unfit('a deep copy of a JSON.rawJSON number')
  for (const name of names) {
    const value = (object as Record<string, unknown>)[name]

    if (typeof value === 'function' && isMethod(object, name, value)) continue
    const loss = LONE_SURROGATE.test(name)
      ? { path: '', reason: `has a name that ${NOT_UNICODE}` }
      : findLoss(value, name, walk, true)
    if (!loss) continue
    return { ...loss, path: (/^[a-z_$][\w$]*$/i.test(name) ? `.${name}` : `[${JSON.stringify(name)}]`) + loss.path }
  }
  return undefined
}

/**
 * A method is not data, and is omitted. In a plain object, an arrow or a function from elsewhere is more likely a value
 * whose call was forgotten, as in `{ id: randomUUID }`.
 */
function isMethod(owner: object, name: string, value: { name: string, toString(): string }): boolean {
  if (name === 'toJSON' || !isPlain(owner)) return true
  const [, firstWord] = /^(?:async\s+)?\*?([\w$]+)\s*\(/.exec(value.toString()) ?? []
  return value.name === name && (firstWord === name || firstWord === 'function')
}

/** Whether it is a `Map`, `Promise`, `Blob` or the like. An application's class may have a tag too, but has fields. */
export function isBuiltIn(object: object): boolean {
  const tag = tagOf(object)
  if (tag === 'Object') return false
  return Object.keys(object).length === 0 || Symbol.iterator in object || ['Error', 'Promise'].includes(tag)
}

/** Whether its data is elsewhere than in its own enumerable properties, which are all that JSON writes. */
function hidesContent(object: object, tag: string, hasProperties: boolean): boolean {
  if (tag !== 'Object') return isBuiltIn(object)
  if (hasProperties) return false

  // It has only private fields behind getters, or inherits all its data.
  const inherited = Object.getPrototypeOf(object) as object | null
  if (inherited === null || isPlain(object)) return false
  return Symbol.iterator in object || Object.values(Object.getOwnPropertyDescriptors(inherited))
    .some(property => 'get' in property || (property.enumerable && typeof property.value !== 'function'))
}
