import { stringify } from './arguments/numbers.js'
import { checkJson, textFrom } from './arguments/values.js'
import type { Schemas } from './schemas.js'

export type Comparison = NonNullable<Schemas['Condition']['op']>

/** A column, a comparison and a value of the column's type: `['placed', 'ge', new Date()]`. */
export type Filter<T> = {
  [K in keyof T & string]: readonly [column: K, op: Comparison, value: Exclude<T[K], undefined> | null]
}[keyof T & string]

/** The value goes as JSON, so that the texts `null` and `7` stay texts. */
export function filterText(filter: string | readonly [string, Comparison, unknown], at: number): string {
  const argument = `options.where[${at}]`
  if (typeof filter === 'string') return textFrom(filter, argument)
  const value = stringify(operand(filter[2], `${argument}[2]`))
  return `${textFrom(filter[0], `${argument}[0]`)}:${textFrom(filter[1], `${argument}[1]`)}:${value}`
}

/** JSON would turn these into null or nothing, and so ask for other rows. Programs may rely on the `RangeError`. */
export function operand(value: unknown, argument: string): unknown {
  const number = value instanceof Date ? value.getTime() : value
  if (value === undefined || (typeof number === 'number' && !Number.isFinite(number))) {
    throw new RangeError(`JSON has no value for ${String(value)}.`)
  }
  return checkJson(value, argument)
}
