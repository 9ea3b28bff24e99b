import { type Comparison, operand } from './filters.js'
import { duration } from './options.js'
import type { Patch, PutOptions } from './rows.js'
import type { Schemas } from './schemas.js'

/** The conditions and operations on one row, for `transact`. Nothing is sent here. */
export class RowSteps<T> {
  readonly #address: { table: string, key: string }
  readonly #checked: <V>(value: V) => V

  /** @internal */
  constructor(table: string, key: string, checked: <V>(value: V) => V) {
    this.#address = { table, key }
    this.#checked = checked
  }

  exists(exists = true): Schemas['Condition'] {
    return { ...this.#address, exists }
  }

  atRevision(revision: number): Schemas['Condition'] {
    return { ...this.#address, revision }
  }

  where<K extends keyof T & string>(column: K, op: Comparison, value: T[K] | null): Schemas['Condition'] {
    return { ...this.#address, column, op, value: operand(value) }
  }

  put(value: T, { ttl, lease }: Pick<PutOptions, 'ttl' | 'lease'> = {}): Schemas['Operation'] {
    return { op: 'put', ...this.#address, value: this.#checked(value), ttl: duration(ttl), lease }
  }

  patch(patch: Patch<T>): Schemas['Operation'] {
    return { op: 'patch', ...this.#address, value: this.#checked(patch) }
  }

  add(column: keyof T & string, by: number): Schemas['Operation'] {
    return { op: 'add', ...this.#address, column, by }
  }

  delete(): Schemas['Operation'] {
    return { op: 'delete', ...this.#address }
  }
}
