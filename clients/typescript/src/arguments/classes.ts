const USED = /\.(#[\p{ID_Continue}$]+)/gu

/** Static members, methods and accessors hold no data of an instance. */
const NOT_FIELD = /\bstatic\s*(#[\p{ID_Continue}$]+)|[^.](#[\p{ID_Continue}$]+)\s*\(/gu

const known = new WeakMap<object, string | undefined>()

/** The name of a private field that the object's classes use. Only their source text shows such fields. */
export function privateFieldOf(object: object): string | undefined {
  const prototype = Object.getPrototypeOf(object) as object | null
  if (prototype === null) return undefined
  if (!known.has(prototype)) known.set(prototype, privateFieldIn(prototype.constructor) ?? privateFieldOf(prototype))
  return known.get(prototype)
}

function privateFieldIn(type: unknown): string | undefined {
  const source = typeof type === 'function' ? Function.prototype.toString.call(type) : ''
  const others = Array.from(source.matchAll(NOT_FIELD), ([, isStatic, method]) => isStatic ?? method)
  return Array.from(source.matchAll(USED), ([, name]) => name).find(name => !others.includes(name))
}
