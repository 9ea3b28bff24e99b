// Reads and writes JSON without rounding. An integer beyond 2^53 is a bigint. Any other number that a double would
// change is a `JSON.rawJSON` object. Both are written back as they were read, and arithmetic on them throws.

interface RawJson { rawJSON: string }

/** TypeScript does not declare these yet, and some browsers lack them. */
const engine = JSON as { rawJSON?: (text: string) => RawJson, isRawJSON?: (value: unknown) => boolean }

export const isRawJson = (value: unknown) => engine.isRawJSON?.(value) ?? false

/** A double holds every number of up to 15 digits without an exponent. */
const LONG_NUMBER = /(?:^|[:,[])\s*(-?(?:[\d.]{16,}(?:e[+-]?\d+)?|[\d.]+e[+-]?\d+))/gi
const STRING = /"[^"\\]*(?:\\.[^"\\]*)*"/g
const INTEGER = /^-?\d+$/

const digitsOf = (number: string) => /[1-9](?:\d*[1-9])?/.exec(number.replace(/e.*|\./gi, ''))?.[0]

/** JavaScript ends a long integer with zeros in place of its digits, which would be read as another bigint. */
const textOf = (number: number) =>
  String(Number.isInteger(number) && Math.abs(number) < 1e21 ? BigInt(number) : number)

/** All long integers count as too long, so that the ids in one column have one type. */
function fitsDouble(text: string): boolean {
  const number = Number(text)
  if (INTEGER.test(text)) return Number.isSafeInteger(number)
  return Number.isFinite(number) && digitsOf(text) === digitsOf(textOf(number))
}

/** It does not skip strings. */
function findInexact(json: string): string | undefined {
  for (const [, number = ''] of json.matchAll(LONG_NUMBER)) if (!fitsDouble(number)) return number
  return undefined
}

/** Whether a deep copy has turned a raw number into an ordinary object. */
export function isCopyOfRawJson(object: object): boolean {
  const { rawJSON } = object as Partial<RawJson>
  return typeof rawJSON === 'string' && findInexact(rawJSON) === rawJSON && Object.keys(object).length === 1
}

function raw(number: string): RawJson {
  if (engine.rawJSON) return engine.rawJSON(number)
  throw new RangeError(`The number ${number} would be rounded, because this JavaScript engine lacks JSON.rawJSON.`)
}

export function parseJson(json: string): unknown {
  // A reviver makes parsing several times slower.
  const inexact = findInexact(json) && findInexact(json.replace(STRING, '""'))
  if (!inexact) return JSON.parse(json)
  return JSON.parse(json, (_, value: unknown, context?: { source: string }) => {
    if (!context) return raw(inexact)
    if (typeof value !== 'number' || fitsDouble(context.source)) return value
    return INTEGER.test(context.source) ? BigInt(context.source) : raw(context.source)
  })
}

const TOKEN = new RegExp(String.raw`${STRING.source}|-?\d[\d.e+-]*`, 'gi')
const BOX = /\{"rawJSON":"(-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)"\}/g

const changesAsDouble = (number: string) => digitsOf(number) !== digitsOf(String(Number(number)))

/** For stores that hold only plain JSON. A number that `JSON.stringify` would change becomes `{ rawJSON: text }`. */
export function parseBoxed(json: string): unknown {
  const box = (token: string) => !token.startsWith('"') && changesAsDouble(token) ? `{"rawJSON":"${token}"}` : token
  return JSON.parse(json.search(LONG_NUMBER) < 0 ? json : json.replace(TOKEN, box))
}

/** Makes numbers again of the objects from `parseBoxed`. */
export const unbox = (json: string) =>
  json.replace(BOX, (box, number: string) => changesAsDouble(number) ? number : box)

function exact(_: string, part: unknown): unknown {
  if (typeof part === 'bigint') return raw(String(part))
  if (typeof part !== 'number' && !(part instanceof Number)) return part
  const text = textOf(Number(part))
  return text === String(part) ? part : raw(text)
}

/** Only a value with a bigint or a long integer pays for a replacer. */
export function stringify(value: unknown): string {
  try {
    const json = JSON.stringify(value)
    if (!/(?:^|[:,[])-?\d{17}/.test(json)) return json
  } catch {
    // The second attempt throws again, unless a bigint was the cause.
  }
  return JSON.stringify(value, exact)
}
