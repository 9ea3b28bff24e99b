// JavaScript forgets how a value was spelled, such as 1.10. So an update writes back the stored text of whatever it has
// not changed.
import { stringify } from './arguments/numbers.js'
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

/** Carries the changes of a value over to the JSON that it was read from. Create it before the value is changed. */
export class Overlay {
  readonly #root: Stored

  /** An object keeps its stored text wherever it is moved. */
  readonly #origins = new Map<unknown, Stored>()

  constructor(text: string, value: unknown) {
    this.#root = this.#index(text.trim(), value)
  }

  /** Whether it was an object inside the row that was read. */
  isPart(value: unknown): boolean {
    return (this.#origins.get(value) ?? this.#root) !== this.#root
  }

  isChangedIn(value: unknown): boolean {
    return stringify(value) !== this.#root.shown
  }

  textOf(changed: unknown): string {
    return this.#write(changed, '', this.#root) ?? ''
  }

  #index(text: string, value: unknown): Stored {
    const stored: Stored = { text, shown: stringify(value) }
    if (isObject(value)) this.#origins.set(value, stored)
    if (Array.isArray(value)) {
      stored.elements = elementsOf(text).map((element, at) => this.#index(element.trim(), value[at]))
    } else if (tagOf(value) === 'Object') {
      stored.fields = new Map([...membersOf(text)].map(([name, field]) =>
        [name, this.#index(field.trim(), (value as Record<string, unknown>)[name])]))
    }
    return stored
  }

  #write(given: unknown, key: string | number, atPlace: Stored | undefined): string | undefined {
    const stored = this.#origins.get(given) ?? atPlace
    const value = afterToJson(given, key)
    if (Array.isArray(value)) return `[${this.#writeElements(value, stored?.elements ?? []).join()}]`
    const json = stringify(value) as string | undefined
    if (isObject(value) && json?.startsWith('{')) {
      const fields = new Map(Object.entries(value))
      return `{${[...new Set([...stored?.fields?.keys() ?? [], ...fields.keys()])].flatMap(name => {
        const text = this.#write(fields.get(name), name, stored?.fields?.get(name))
        return text === undefined ? [] : `${JSON.stringify(name)}:${text}`
      }).join()}}`
    }
    return stored && stored.shown === json ? stored.text : json
  }

  /** An element comes from the same object, or else from an equal one, or else probably from the next that is left. */
  #writeElements(values: unknown[], stored: Stored[]): (string | undefined)[] {
    const left = new Set(stored)
    const origins = values.map(value => this.#origins.get(value))
    for (const origin of origins) if (origin) left.delete(origin)

    const equal = Map.groupBy(left, ({ shown }) => shown)
    values.forEach((value, at) => {
      const origin = origins[at] ??= equal.get(stringify(value))?.shift()
      if (origin) left.delete(origin)
    })

    const others = left.values()
    return values.map((value, at) => this.#write(value, at, origins[at] ?? others.next().value))
  }
}
