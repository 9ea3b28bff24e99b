import { type Checks, listOf, number, orNull, such, text } from './arguments/options.js'
import type { Query } from './calls/call.js'
import { type Filter, filterText } from './filters.js'
import { READ, type ReadOptions } from './options.js'

export interface RangeOptions extends ReadOptions {
  prefix?: string
  /** With `prefix`, `start` and `end` narrow it. */
  start?: string
  /** It is exclusive. */
  end?: string
  /** Lists one level: the keys that have it after the prefix come as folders. It excludes filters and other orders. */
  separator?: string
  /** Filters of a table, such as `logins:ge:1`. */
  where?: readonly string[]
  order?: 'asc' | 'desc'
  /** The number of rows in one request. The default is 500. */
  pageSize?: number
}

export interface TableRangeOptions<T> extends Omit<RangeOptions, 'where'> {
  /** A row must pass all filters. */
  where?: readonly (Filter<T> | string)[]
  /** Rows come in the order of this index, and filters on its columns bound the scan. */
  index?: string
}

/** In a list with a `separator`, it stands for the rows whose keys begin with its key. */
export interface Folder {
  key: string
  /** The key as base64, if it is not UTF-8. */
  key64?: string
  folder: true
}

export interface Page<Item> {
  items: Item[]
  /** The `after` of the next page, which needs the same range. It is undefined on the last page. */
  next: string | undefined
}

export type Range = Omit<TableRangeOptions<never>, 'where'> & { where?: readonly Parameters<typeof filterText>[0][] }

const isFilter = (value: unknown) => typeof value === 'string' || (Array.isArray(value) && value.length === 3)

export const RANGE: Checks<TableRangeOptions<never>> = {
  ...READ,
  prefix: text,
  start: text,
  end: text,
  separator: text,
  where: listOf(such('a string or [column, op, value]', isFilter)),
  index: text,
  order: text,
  pageSize: orNull(number),
}

export const PAGE = { ...RANGE, after: text }

export const queryOf = ({ prefix, start, end, separator, where, index }: Range): Query =>
  ({ prefix, start, end, separator, where: where?.map(filterText), index })
