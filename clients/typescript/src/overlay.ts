// JavaScript rounds long numbers and times. So an update writes back the stored text of whatever it has not changed.
import { afterToJson, isObject, tagOf } from './arguments/values.js'
import { elementsOf, membersOf } from './json.js'

/** A part of the stored row. */
interface Stored {
  text: string
  /** The JSON of the value that the function was given for it. */
  shown: string
  fields?: Map<string, Stored>
  elements?: Stored[]
}

/** A number with so many digits is equal to a stored one only because it is a copy, as of an id. */
const LONG_NUMBER = /(\d\.?){16}|e\+/

/** Carries the changes of a value over to the JSON that it was read from. Create it before the value is changed. */
export class Overlay {
  readonly #root: Stored

  /** An object keeps its stored numbers wherever it is moved. */
  readonly #origins = new Map<unknown, Stored>()

  /** The stored texts of each long number. */
  readonly #numbers = new Map<string, Set<string>>()

  constructor(text: string, value: unknown) {
    this.#root = this.#index(text.trim(), value)
  }

  /** Whether it was an object inside the row that was read. */
  isPart(value: unknown): boolean {
    return (this.#origins.get(value) ?? this.#root) !== this.#root
  }

  isChangedIn(value: unknown): boolean {
    return JSON.stringify(value) !== this.#root.shown
  }

  textOf(changed: unknown): string {
    return this.#write(changed, '', this.#root, false) ?? ''
  }

  #index(text: string, value: unknown): Stored {
    const stored: Stored = { text, shown: JSON.stringify(value) }
    if (isObject(value)) this.#origins.set(value, stored)
    if (Array.isArray(value)) {
      stored.elements = elementsOf(text).map((element, at) => this.#index(element.trim(), value[at]))
    } else if (tagOf(value) === 'Object') {
      stored.fields = new Map([...membersOf(text)].map(([name, field]) =>
        [name, this.#index(field.trim(), (value as Record<string, unknown>)[name])]))
    } else if (typeof value === 'number' && LONG_NUMBER.test(stored.shown)) {
      this.#numbers.set(stored.shown, (this.#numbers.get(stored.shown) ?? new Set<string>()).add(text))
    }
    return stored
  }

  /** @param isGuess `atPlace` may be another array element than the one that this value was made from. */
  #write(given: unknown, key: string | number, atPlace: Stored | undefined, isGuess: boolean): string | undefined {
    const origin = this.#origins.get(given)
    const stored = origin ?? atPlace
    const isSure = origin !== undefined || !isGuess
    const value = afterToJson(given, key)
    if (Array.isArray(value)) return `[${this.#writeElements(value, stored?.elements ?? [], !isSure).join()}]`
    const json = JSON.stringify(value) as string | undefined
    if (isObject(value) && json?.startsWith('{')) {
      const fields = new Map(Object.entries(value))
      return `{${[...new Set([...stored?.fields?.keys() ?? [], ...fields.keys()])].flatMap(name => {
        const text = this.#write(fields.get(name), name, stored?.fields?.get(name), !isSure)
        return text === undefined ? [] : `${JSON.stringify(name)}:${text}`
      }).join()}}`
    }

    const texts = this.#numbers.get(json ?? '')
    if (stored && stored.shown === json && (isSure || !texts)) return stored.text
    if (!texts) return json
    if (texts.size === 1) return [...texts][0]
    throw new RangeError(`The row has several numbers that JavaScript rounds to ${json}, and the update has moved or `
      + 'copied one of them. Change its object in place, or use the steps of patch. Nothing was written.')
  }

  /** An element comes from the same object, or else from an equal one, or else probably from the next that is left. */
  #writeElements(values: unknown[], stored: Stored[], isGuess: boolean): (string | undefined)[] {
    const left = new Set(stored)
    const origins = values.map(value => this.#origins.get(value))
    for (const origin of origins) if (origin) left.delete(origin)

    const equal = new Map<string, { candidates: Stored[], places: number[] }>()
    for (const one of left) {
      const group = equal.get(one.shown) ?? { candidates: [], places: [] }
      equal.set(one.shown, group)
      group.candidates.push(one)
    }
    values.forEach((value, at) => origins[at] ?? equal.get(JSON.stringify(value))?.places.push(at))
    for (const { candidates, places } of equal.values()) {
      // If some of them are gone, nothing tells which.
      if (places.length < candidates.length && candidates.some(({ text }) => text !== candidates[0]?.text)) continue
      places.forEach((at, rank) => {
        const candidate = origins[at] = candidates[rank]
        if (candidate) left.delete(candidate)
      })
    }

    const others = left.values()
    return values.map((value, at) =>
      this.#write(value, at, origins[at] ?? others.next().value, isGuess || !origins[at]))
  }
}
