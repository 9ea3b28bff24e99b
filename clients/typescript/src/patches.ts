import { rejectSurplus } from './arguments/options.js'
import { checkJson, isObject, wrongType } from './arguments/values.js'
import type { Schemas } from './schemas.js'

/** A merge patch (RFC 7396): `null` removes a member. */
export type Patch<T> = T extends readonly unknown[] ? T : T extends object ? { [K in keyof T]?: Patch<T[K]> | null } : T

type Segment = string | number

/** The segments that lead into a value. A number is always an array index. */
type KeyOf<T> = unknown extends T ? Segment
  : T extends readonly unknown[] ? number
  : T extends Date ? never
  : T extends object ? `${keyof T & Segment}` : never

type Child<T, Key> = unknown extends T ? unknown
  : T extends readonly unknown[] ? T[Key & keyof T]
  : T extends object ? Key extends keyof T ? T[Key] : Key extends KeyOf<T> ? T[keyof T & number] : never : never

/** What each segment of a path may be, given those before it. Only that path is followed, so `T` may be recursive. */
type Allowed<T, Path> = Path extends readonly [infer Key, ...infer Rest]
  ? readonly [KeyOf<T>, ...Allowed<Child<T, Key>, Rest>]
  : readonly []

type ValueAt<T, Path> = Path extends readonly [infer Key, ...infer Rest] ? ValueAt<Child<T, Key>, Rest> : T

/** A row must still be of its type afterwards: an element, an entry, or an optional or nullable property. */
type IsRemovable<T, Path> = Path extends readonly [...infer Parents, infer Key]
  ? Key extends number ? true
    : string extends KeyOf<ValueAt<T, Parents>> ? true
    : undefined extends ValueAt<T, Path> ? true : null extends ValueAt<T, Path> ? true : false
  : false

/** Names the changes of a patch. A later step overrides an earlier one, and a removal shifts no other step's index. */
export interface PatchSteps<T> {
  /** Replaces the whole value at a path, such as `['lines', 0, 'count']`. It creates missing parent objects. */
  set<Path extends [string, ...Segment[]]>(
    path: readonly [...Path] & Allowed<T, Path>, value: Exclude<ValueAt<T, Path>, undefined>,
  ): PatchSteps<T>

  /** Removes a property or an array element, if it exists. A declared column becomes null. */
  remove<Path extends [string, ...Segment[]]>(
    path: readonly [...Path] & Allowed<T, Path> & (IsRemovable<T, Path> extends true ? unknown : never),
  ): PatchSteps<T>
}

/** The steps that a function names. Without any, it is the merge patch that changes nothing. */
export function stepsOf<T>(build: (steps: PatchSteps<T>) => unknown): Schemas['RowStep'][] | Record<string, never> {
  const list: Schemas['RowStep'][] = []
  const steps: object = new Proxy({
    set(...given: unknown[]) {
      rejectSurplus(given, 2, 'steps.set')
      const [path, value] = given
      list.push({ op: 'set', path: pathFrom(path), value: checkJson(value, 'value') })
      return steps
    },
    remove(...given: unknown[]) {
      rejectSurplus(given, 1, 'steps.remove')
      list.push({ op: 'remove', path: pathFrom(given[0]) })
      return steps
    },
  }, { set: rejectChange, deleteProperty: rejectChange })

  // An async function would name its steps too late, and one that returns a row has mistaken this call for an update.
  const result = build(steps as PatchSteps<T>)
  if (isObject(result) && result !== steps) throw wrongType('The result of patch', 'its argument or nothing', result)
  return list.length > 0 ? list : {}
}

function rejectChange(_: object, name: string | symbol): never {
  throw new TypeError(`patch passes steps and not the row, so it cannot assign or delete ${String(name)}. Use update.`)
}

function pathFrom(path: unknown): unknown[] {
  if (!Array.isArray(path) || typeof path[0] !== 'string') {
    throw wrongType('path', 'an array that begins with a column', path)
  }
  return Array.from(checkJson(path, 'path'), (segment: unknown, at) => {
    if (typeof segment === 'string' || (Number.isInteger(segment) && Number(segment) >= 0)) return segment
    throw wrongType(`path[${at}]`, 'a name or an array index', segment)
  })
}
