// Checks the options of the public calls at run time. Each call declares its own beside their type.
import { isBuiltIn, isObject, tagOf, textFrom, wrongType } from './values.js'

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
export const id = such('an integer', value => !isObject(value) && /^-?\d+$/.test(String(value)))

export const callback = such('a function', value => !value || typeof value === 'function')

export const isList = (value: unknown): value is Iterable<unknown> => isObject(value) && Symbol.iterator in value

export const listOf = (check: Check) => orNull((value, argument) => {
  if (!isList(value)) throw wrongType(argument, 'an array', value)
  return Array.from(value, (item, at) => check(item, `${argument}[${at}]`))
})

export const texts = listOf(textFrom)
export const signal = orNull(such('an AbortSignal', value => isObject(value) && 'addEventListener' in value))

/** A copy of the options, which must all be known to the call. */
export function optionsFrom<Options>(given: Options | undefined, checks: Record<string, Check>, call: string): Options {
  const options: Record<string, unknown> = {}

  // `condition && options` may give `false`. A 0 may be meant as a revision.
  if (given === undefined || given === null || given === false) return options as Options
  if (!isObject(given) || isBuiltIn(given)) throw wrongType(`The options of ${call}`, 'an object', given)
  for (const name in given) {
    if (Object.hasOwn(checks, name)) continue
    throw new TypeError(`${call} has no option ${JSON.stringify(name)}.${suggestionFor(name, Object.keys(checks))}`)
  }
  checkScopes(given, 'options')

  // An option may be inherited, or a getter of a class.
  for (const name in checks) {
    const value = (given as Record<string, unknown>)[name]
    if (value !== undefined) options[name] = checks[name]?.(value, `options.${name}`)
  }
  return options as Options
}

/** A call without a `prefix` or `table` covers all rows. So one that is named must have a value. */
export function checkScopes(given: object, argument: string, names = ['prefix', 'table']): void {
  for (const name of names) {
    const value = (given as Record<string, unknown>)[name]
    if (name in given && (value ?? null) === null) throw wrongType(`${argument}.${name}`, 'a string', value)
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
