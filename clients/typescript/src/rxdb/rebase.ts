// A migration changes the device's documents, and not the cluster's rows. So its changes are neither part of a base,
// nor edits that may overwrite a value.
import { deepEqual } from 'rxdb'
import type { Difference, Migrated, Row } from './types.js'

const namesOf = (...rows: (Row | null)[]) => new Set(rows.flatMap(row => Object.keys(row ?? {})))

const rowFrom = (fields: [string, unknown][]): Row =>
  Object.fromEntries(fields.filter(([, value]) => value !== undefined))

/** What the cluster had in each field of a row that the device shows. A field may have several such values. */
function originsOf(shown: Row, differences: Difference[], names: Iterable<string> = []): [string, unknown[]][] {
  return [...new Set([...Object.keys(shown), ...differences.map(({ name }) => name), ...names])].map(name => [
    name,
    differences.filter(one => one.name === name && deepEqual(one.shown, shown[name])).map(({ stored }) => stored),
  ])
}

export function differencesOf(stored: Row, shown: Row): Difference[] {
  return [...namesOf(stored, shown)]
    .map(name => ({ name, stored: stored[name], shown: shown[name] }))
    .filter(one => !deepEqual(one.stored, one.shown))
}

/** The row as it was before the migrations. */
export function restore(shown: Row, { differences }: Migrated): Row {
  return rowFrom(originsOf(shown, differences).map(([name, origins]) => [name, [...origins, shown[name]][0]]))
}

/**
 * Returns the user's change from `seen` to `edited` as a change of the cluster's row.
 * @param row The cluster's row now. Another device may have given it the migration's values, which is no conflict.
 * @param adds Whether the row gets the fields that the migration has added. A declared column has its own default.
 */
export function rebase(seen: Row, edited: Row | null, migrated: Migrated, row: Row | null, adds: boolean) {
  const base: [string, unknown][] = []
  const value: [string, unknown][] = []
  for (const [name, origins] of originsOf(seen, migrated.differences, namesOf(edited))) {
    const known = [...origins, seen[name], ...migrated.isPartial ? [undefined] : []]
    const isUnchanged = row !== null && known.some(one => deepEqual(one, row[name]))
    const from = isUnchanged ? row[name] : known[0]
    const isAdded = adds && isUnchanged && from === undefined && origins.length > 0
    base.push([name, from])
    value.push([name, isAdded || !deepEqual(edited?.[name], seen[name]) ? edited?.[name] : from])
  }
  return { base: rowFrom(base), value: edited && rowFrom(value) }
}
