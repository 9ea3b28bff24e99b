/* eslint-disable prefer-rest-params -- Rest parameters would change the public types. */
import { optionsFrom, rejectSurplus } from './arguments/options.js'
import { checkJson, textInJsonFrom, wrongType } from './arguments/values.js'
import { type Comparison, operandOf, type Operands, type Operator } from './filters.js'
import { duration, LIFETIME, type PutOptions } from './options.js'
import { type Patch, type PatchSteps, stepsOf } from './patches.js'
import type { Schemas } from './schemas.js'

/** The conditions and operations on one row, for `transact`. Nothing is sent here. */
export class RowSteps<T> {
  readonly #address: { table: string, key: string }
  readonly #checkDates: <V>(value: V, argument: string) => V

  /** @internal */
  constructor(table: string, key: string, checkDates: <V>(value: V, argument: string) => V) {
    this.#address = { table, key: textInJsonFrom(key, 'key') }
    this.#checkDates = checkDates
  }

  exists(exists = true): Schemas['Condition'] {
    rejectSurplus(arguments, 1, 'row.exists')
    if (arguments.length > 0 && arguments[0] === undefined) throw wrongType('exists', 'a boolean', undefined)
    return { ...this.#address, exists: checkJson(exists, 'exists') }
  }

  atRevision(revision: number): Schemas['Condition'] {
    rejectSurplus(arguments, 1, 'row.atRevision')
    return { ...this.#address, revision: checkJson(revision, 'revision') }
  }

  where<K extends keyof T & string>(column: K, op: Comparison, value: T[K] | null): Schemas['Condition']
  where<K extends keyof T & string, O extends keyof Operands<T[K]>>(
    column: K, op: O, value: Operands<T[K]>[O],
  ): Schemas['Condition']

  where(column: string, op: Operator, value: unknown): Schemas['Condition'] {
    rejectSurplus(arguments, 3, 'row.where')
    return { ...this.#address, column: textInJsonFrom(column, 'column'), op, value: operandOf(op, value, 'value') }
  }

  put(value: T, options: Pick<PutOptions, 'ttl' | 'lease'> = {}): Schemas['Operation'] {
    rejectSurplus(arguments, 2, 'row.put')
    const { ttl, ...lease } = optionsFrom(options, LIFETIME, 'row.put')
    const lifetime = { ...ttl !== undefined && { ttl: duration(ttl) }, ...lease }
    return { op: 'put', ...this.#address, value: this.#checked(value, 'value'), ...lifetime }
  }

  /** It takes a merge patch, or a function that names `set` and `remove` steps. */
  patch(patch: Patch<T> | ((steps: PatchSteps<T>) => unknown)): Schemas['Operation'] {
    rejectSurplus(arguments, 1, 'row.patch')
    const value = typeof patch === 'function' ? stepsOf(patch as (steps: PatchSteps<T>) => unknown) : patch
    return { op: 'patch', ...this.#address, value: this.#checked(value, 'patch') }
  }

  add(column: keyof T & string, by: number): Schemas['Operation'] {
    rejectSurplus(arguments, 2, 'row.add')

    // Only an amount that is left out means 1.
    if (arguments.length > 1 && (by as unknown) === undefined) throw wrongType('by', 'a number', by)
    const amount = arguments.length > 1 && checkJson({ by }, 'add')
    return { op: 'add', ...this.#address, column: textInJsonFrom(column, 'column'), ...amount }
  }

  delete(): Schemas['Operation'] {
    rejectSurplus(arguments, 0, 'row.delete')
    return { op: 'delete', ...this.#address }
  }

  #checked<V>(value: V, argument: string): V {
    return checkJson(this.#checkDates(value, argument), argument)
  }
}
