import { stringify } from './arguments/numbers.js'
import { checkJson, textFrom, wrongType } from './arguments/values.js'
import type { Schemas } from './schemas.js'

export type Operator = NonNullable<Schemas['Condition']['op']>

/** The operators that take one value of the column's type. */
export type Comparison = Exclude<Operator, 'in' | 'prefix' | 'contains'>

type ElementOf<V> = unknown extends V ? unknown : V extends readonly (infer E)[] ? E : never
type PrefixOf<V> = unknown extends V ? string : V extends string | Date ? string : never

/** What the other operators take for a column of type `V`. */
export interface Operands<V> {
  in: readonly (Exclude<V, undefined> | null)[]
  prefix: PrefixOf<V>
  contains: ElementOf<V>
}

/** A column, an operator and its value: `['placed', 'ge', new Date()]` or `['status', 'in', ['new', 'paid']]`. */
export type Filter<T> = OtherFilter<T> | {
  [K in keyof T & string]: readonly [column: K, op: Comparison, value: Exclude<T[K], undefined> | null]
}[keyof T & string]

type OtherFilter<T> = {
  [K in keyof T & string]:
    | readonly [column: K, op: 'in', values: Operands<T[K]>['in']]
    | readonly [column: K, op: 'prefix', text: Operands<T[K]>['prefix']]
    | readonly [column: K, op: 'contains', element: Operands<T[K]>['contains']]
}[keyof T & string]

/** The value goes as JSON, so that the texts `null` and `7` stay texts. */
export function filterText(filter: string | readonly [string, Operator, unknown], at: number): string {
  const argument = `options.where[${at}]`
  if (typeof filter === 'string') return textFrom(filter, argument)
  const value = stringify(operandOf(filter[1], filter[2], `${argument}[2]`))
  return `${textFrom(filter[0], `${argument}[0]`)}:${textFrom(filter[1], `${argument}[1]`)}:${value}`
}

/** A node would read any other JSON, such as `null`, as the text of a prefix. */
export function operandOf(op: Operator, value: unknown, argument: string): unknown {
  if (op === 'prefix' && typeof value !== 'string') throw wrongType(argument, 'a string', value)
  if (op !== 'in') return operand(value, argument)
  if (!Array.isArray(value)) throw wrongType(argument, 'an array', value)
  return Array.from(value, (each: unknown, at) => operand(each, `${argument}[${at}]`))
}

/** JSON would turn these into null or nothing, and so ask for other rows. Programs may rely on the `RangeError`. */
export function operand(value: unknown, argument: string): unknown {
  const number = value instanceof Date ? value.getTime() : value
  if (value === undefined || (typeof number === 'number' && !Number.isFinite(number))) {
    throw new RangeError(`JSON has no value for ${String(value)}.`)
  }
  return checkJson(value, argument)
}
