// JSON as text, for numbers that JavaScript would round.

/** A string, or a character of the structure. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]/g

/** The members of a JSON object, each value as its text. */
export function membersOf(text: string): Map<string, string> {
  const members = new Map<string, string>()
  let depth = 0
  let name: string | undefined
  let start = 0
  for (const { 0: token, index } of text.matchAll(TOKEN)) {
    if (depth === 1 && name !== undefined && (token === ',' || token === '}')) {
      members.set(name, text.slice(start, index))
      name = undefined
    } else if (depth === 1 && token === ':') {
      start = index + 1
    } else if (depth === 1 && name === undefined && token.startsWith('"')) {
      name = JSON.parse(token) as string
    }
    if (token === '{' || token === '[') depth++
    if (token === '}' || token === ']') depth--
  }
  return members
}

/** The elements of a JSON array, each as its text. */
export function elementsOf(text: string): string[] {
  const elements = []
  let depth = 0
  let start = text.indexOf('[') + 1
  for (const { 0: token, index } of text.matchAll(TOKEN)) {
    if (depth === 1 && (token === ',' || token === ']')) {
      elements.push(text.slice(start, index))
      start = index + 1
    }
    if (token === '{' || token === '[') depth++
    if (token === '}' || token === ']') depth--
  }
  return elements.filter(element => element.trim() !== '')
}

/** The JSON of a row, with some of its members as the given texts. */
export function stringifyWith(row: unknown, exact: Map<string, string> | undefined): string {
  if (!exact?.size) return JSON.stringify(row)
  const members = new Map([...membersOf(JSON.stringify(row)), ...exact])
  return `{${[...members].map(([name, text]) => `${JSON.stringify(name)}:${text}`).join()}}`
}
