/* eslint-disable prefer-rest-params -- Rest parameters would change the public types. */
import { optionsFrom } from './arguments/options.js'
import { checkJson, textInJsonFrom, wrongType } from './arguments/values.js'
import { type Comparison, operand } from './filters.js'
import { duration, LIFETIME, type PutOptions } from './options.js'
import { type Patch, type PatchSteps, stepsOf } from './patches.js'
import type { Schemas } from './schemas.js'

/** A caller may expect a condition such as `ifRevision` here, which only the transaction's `if` can have. */
function rejectOptions(given: IArguments, at: number, call: string): void {
  for (const extra of Array.from<unknown>(given).slice(at)) optionsFrom(extra, {}, call)
}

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
    rejectOptions(arguments, 1, 'row.exists')
    return { ...this.#address, exists: checkJson(exists, 'exists') }
  }

  atRevision(revision: number): Schemas['Condition'] {
    rejectOptions(arguments, 1, 'row.atRevision')
    return { ...this.#address, revision: checkJson(revision, 'revision') }
  }

  where<K extends keyof T & string>(column: K, op: Comparison, value: T[K] | null): Schemas['Condition'] {
    rejectOptions(arguments, 3, 'row.where')
    return { ...this.#address, column: textInJsonFrom(column, 'column'), op, value: operand(value, 'value') }
  }

  put(value: T, options: Pick<PutOptions, 'ttl' | 'lease'> = {}): Schemas['Operation'] {
    const { ttl, lease } = optionsFrom(options, LIFETIME, 'row.put')
    return { op: 'put', ...this.#address, value: this.#checked(value, 'value'), ttl: duration(ttl), lease }
  }

  /** It takes a merge patch, or a function that names `set` and `remove` steps. */
  patch(patch: Patch<T> | ((steps: PatchSteps<T>) => unknown)): Schemas['Operation'] {
    rejectOptions(arguments, 1, 'row.patch')
    const value = typeof patch === 'function' ? stepsOf(patch as (steps: PatchSteps<T>) => unknown) : patch
    return { op: 'patch', ...this.#address, value: this.#checked(value, 'patch') }
  }

  add(column: keyof T & string, by: number): Schemas['Operation'] {
    // Only an amount that is left out means 1.
    if (arguments.length > 1 && (by as unknown) === undefined) throw wrongType('by', 'a number', by)
    rejectOptions(arguments, 2, 'row.add')
    return { op: 'add', ...this.#address, column: textInJsonFrom(column, 'column'), ...checkJson({ by }, 'add') }
  }

  delete(): Schemas['Operation'] {
    rejectOptions(arguments, 0, 'row.delete')
    return { op: 'delete', ...this.#address }
  }

  #checked<V>(value: V, argument: string): V {
    return checkJson(this.#checkDates(value, argument), argument)
  }
}
