// The columns of a list of rows: those of the table, or the fields that the rows shown have.

import { timeOf, valueOf } from './cells.js';
import { expiryText } from './expiry.js';
import { bytes, moment, number, short, writtenAt } from './format.js';
import { muted } from './parts.js';
import { visible } from './shell.js';
import { wordOf } from './types.js';

/** A table without columns gets so many, from the members of the rows shown. */
const MOST_GUESSED = 12;

/** In the choices of Order, it marks a column. No name of an index has it. */
export const COLUMN = ':';

/** The columns behind the key, each with `name`, `cell(row)` and `class`. */
export function columnsOf(rows, asked, definition, indexes) {
  const names = definition.columns?.map(column => column.name) ?? [
    ...new Set(rows.flatMap(row => [...(row.node?.members?.keys() ?? [])])),
  ];
  const isWhole = asked.table === 'kv' || names.length === 0 || (!definition.columns && names.length > MOST_GUESSED);
  const isNumber = name =>
    rows.every(row => ['number', 'null', undefined].includes(row.node?.members?.get(name)?.type));
  const isTime = name => definition.columns?.some(column => column.name === name && wordOf(column) === 'time');
  const leading = indexes.find(index => index.name === asked.index)?.columns[0];
  const orderOf = name => (name === leading ? asked.index : COLUMN + name);
  const values = isWhole
    ? [
        {
          name: 'Value',
          class: 'value whole',
          cell: row =>
            row.value64 === undefined ? valueOf(row.node) : muted(`${bytes(atob(row.value64).length)} of binary data`),
        },
      ]
    : names.map(name => ({
        name: visible(short(name, 60)),
        class: isTime(name) ? 'value time' : isNumber(name) ? 'value number' : 'value',
        order: definition.leaderless || name === '' ? undefined : orderOf(name),
        cell: row => (isTime(name) ? timeOf : valueOf)(row.node?.members?.get(name)),
      }));
  const expiry = row => expiryText({ lease: row.leaseText ?? row.lease, ttlMs: row.ttlMs });
  return [
    ...values,
    rows.some(expiry) && { name: 'Expires', class: 'meta', cell: expiry },
    { name: 'Version', class: 'meta number', cell: row => number(row.version) },
    definition.leaderless
      ? { name: 'Written', class: 'meta number', cell: row => writtenAt(row.revision, moment) }
      : { name: 'Revision', class: 'meta number', cell: row => number(row.revision) },
  ].filter(Boolean);
}
