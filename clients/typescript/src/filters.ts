import type { Schemas } from './schemas.js'

export type Comparison = NonNullable<Schemas['Condition']['op']>

/** A column, a comparison and a value of the column's type: `['placed', 'ge', new Date()]`. */
export type Filter<T> = {
  [K in keyof T & string]: readonly [column: K, op: Comparison, value: Exclude<T[K], undefined> | null]
}[keyof T & string]

/** The value goes as JSON, so that the texts `null` and `7` stay texts. */
export function filterText(filter: string | readonly [string, Comparison, unknown]): string {
  return typeof filter === 'string' ? filter : `${filter[0]}:${filter[1]}:${JSON.stringify(operand(filter[2]))}`
}

/** JSON would turn these into null or nothing, and so ask for other rows. */
export function operand(value: unknown): unknown {
  const number = value instanceof Date ? value.getTime() : value
  if (value === undefined || (typeof number === 'number' && !Number.isFinite(number))) {
    throw new RangeError(`JSON has no value for ${String(value)}.`)
  }
  return value
}
