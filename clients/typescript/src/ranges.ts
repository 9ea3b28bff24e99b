import { type Checks, listOf, number, orNull, such, text, texts } from './arguments/options.js'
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
  /** Rows come in the order of this column, with nulls first, and then of their keys. It excludes `index`. */
  sort?: (keyof T & string) | (string & {})
}

export interface ColumnOptions<Column extends string> {
  /** Returns only these columns of each row. */
  columns: readonly Column[]
}

/** An item with only some columns. It has `columns` in place of `value`, so that it can't pass for a whole row. */
export type PartialItem<Item, Column extends string> = Item extends { value: infer T }
  ? Omit<Item, 'value'> & { columns: Pick<T, Column & keyof T> }
  : never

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

export type Range = Omit<TableRangeOptions<never>, 'where'> & {
  where?: readonly Parameters<typeof filterText>[0][]
  columns?: readonly string[]
}

const isFilter = (value: unknown) => typeof value === 'string' || (Array.isArray(value) && value.length === 3)

export const RANGE: Checks<Range> = {
  ...READ,
  prefix: text,
  start: text,
  end: text,
  separator: text,
  where: listOf(such('a string or [column, op, value]', isFilter)),
  index: text,
  sort: text,
  columns: texts,
  order: text,
  pageSize: orNull(number),
}

export const PAGE = { ...RANGE, after: text }

export const queryOf = ({ prefix, start, end, separator, where, index }: Range): Query =>
  ({ prefix, start, end, separator, where: where?.map(filterText), index })
