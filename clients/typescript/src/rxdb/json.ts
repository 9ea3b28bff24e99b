// JSON as text, for numbers that JavaScript would round.

/** The members of a JSON object, each value as its text. */
export function membersOf(text: string): Map<string, string> {
  const members = new Map<string, string>()
  let depth = 0
  let name: string | undefined
  let start = 0
  for (const { 0: token, index } of text.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]/g)) {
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

/** The JSON of a row, with some of its members as the given texts. */
export function stringifyWith(row: unknown, exact: Map<string, string>): string {
  const members = new Map([...membersOf(JSON.stringify(row)), ...exact])
  return `{${[...members].map(([name, text]) => `${JSON.stringify(name)}:${text}`).join()}}`
}
