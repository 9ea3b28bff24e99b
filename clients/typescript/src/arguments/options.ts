// Checks the options of the public calls at run time. Each call declares its own beside their type.
import { isBuiltIn, isObject, tagOf, textFrom, unrounded, wrongType } from './values.js'

/** Returns an option's value in the form that the client uses, or throws. It never gets `undefined`. */
export type Check = (value: unknown, argument: string) => unknown

/** The compiler demands a check for each option of a type. */
export type Checks<Options> = Record<keyof Options, Check>

export const unchecked: Check = value => value

export const orNull = (check: Check): Check => (value, argument) => value === null ? null : check(value, argument)

export const such = (expected: string, isValid: (value: unknown) => boolean): Check => (value, argument) => {
  if (isValid(value)) return value
  throw wrongType(argument, expected, value)
}

/** The `false` of `condition && prefix` is not meant as text. */
export const text = orNull((value, argument) => {
  if (typeof value === 'boolean') throw wrongType(argument, 'a string', value)
  return textFrom(value, argument)
})

/** Numbers and flags may be text, as they come from the environment. */
export function number(value: unknown, argument: string): number {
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
const integer = such('an integer', value => !isObject(value) && /^-?\d+$/.test(String(value)))
export const id: Check = (value, argument) => unrounded(integer(value, argument), argument)

export const callback = such('a function', value => !value || typeof value === 'function')

export const isList = (value: unknown): value is Iterable<unknown> => isObject(value) && Symbol.iterator in value

export const listOf = (check: Check) => orNull((value, argument) => {
  if (!isList(value)) throw wrongType(argument, 'an array', value)
  return Array.from(value, (item, at) => check(item, `${argument}[${at}]`))
})

export const texts = listOf(textFrom)
export const signal = orNull(such('an AbortSignal', value => isObject(value) && 'addEventListener' in value))

/**
 * A copy of the options, which must all be known to the call.
 * @param tuning An option that is decisive elsewhere, but only tunes this call.
 */
export function optionsFrom<Options>(
  given: Options | undefined,
  checks: Record<string, Check>,
  call: string,
  tuning?: string,
): Options {
  const options: Record<string, unknown> = {}

  // `condition && options` may give `false`. A 0 may be meant as a revision.
  if (given === undefined || given === null || given === false) return options as Options
  if (!isObject(given) || isBuiltIn(given)) throw wrongType(`The options of ${call}`, 'an object', given)
  for (const name in given) {
    if (Object.hasOwn(checks, name)) continue
    throw new TypeError(`${call} has no option ${JSON.stringify(name)}.${suggestionFor(name, Object.keys(checks))}`)
  }
  checkDecisive(given, 'options', tuning)

  // An option may be inherited, or a getter of a class.
  for (const name in checks) {
    const value = (given as Record<string, unknown>)[name]
    if (value !== undefined) options[name] = checks[name]?.(value, `options.${name}`)
  }
  return options as Options
}

/**
 * The options and fields that select rows, or that guard or end a write, with what they must be. A call without one
 * does more than the caller has asked for.
 */
const DECISIVE = new Map(Object.entries({
  'a string': 'table guardTable prefix prefix64 start start64 end end64 key key64 value64 column op',
  'an integer': 'ifRevision revision version created lease',
  'an array': 'if where on changed guard',
  'a duration': 'ttl',
  'a lock': 'lock',
  'a boolean': 'exists',
  'a number or a column': 'by',
  JSON: 'value',
}).flatMap(([expected, names]) => names.split(' ').map(name => [name, expected] as const)))

/** Rejects a decisive option or field that is named, but has no value. Only a `value` may be null. */
export function checkDecisive(given: object, argument: string, except?: string): void {
  for (const [name, expected] of DECISIVE) {
    if (!(name in given) || name === except) continue
    const value = (given as Record<string, unknown>)[name]
    const isMissing = value === undefined || (value === null && name !== 'value')
    if (isMissing) throw wrongType(`${argument}.${name}`, expected, value)
  }
}

/** An argument beyond the call's last may be meant as a condition. */
export function rejectSurplus(given: ArrayLike<unknown>, count: number, call: string): void {
  for (let at = count; at < given.length; at++) {
    if (given[at] !== undefined) throw wrongType(`Argument ${at + 1} of ${call}`, 'left out', given[at])
  }
}

/** The names of conditions and filters in HTTP and other libraries. */
const SYNONYMS = new Map([['ifMatch', 'ifRevision'], ['ifNoneMatch', 'ifRevision'], ['filter', 'where']])

function suggestionFor(name: string, known: string[]): string {
  const meant = SYNONYMS.get(name) ?? name
  const [near] = known
    .map(one => ({ one, edits: distance(one.toLowerCase(), meant.toLowerCase()) }))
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
