// Downloads all rows of a search as one file.

import { saveBlob } from './dom.js';
import { listPage } from './listing.js';

/**
 * @param declared the table's columns; undefined for a table without any
 * @param progress gets the number of rows so far
 * @param format has an `extension`, and makes the `header(columns)`, each `line(columns, key, nodes, number)`, and the
 *   `file(parts)` of those. The first column is that of the keys
 * @returns the number of `rows`, and whether some are `stale`
 */
export async function download(asked, declared, signal, progress, format) {
  const values = declared ?? [{ name: 'value', type: 'object' }];
  const keyName = name => (values.some(column => column.name === name) ? keyName(`_${name}`) : name);
  const columns = [{ name: keyName('key') }, ...values];
  const nodesOf = ({ node }) => declared?.map(({ name }) => node.members.get(name)) ?? [node];
  const parts = [format.header(columns)];
  let [rows, stale, from] = [0, false, null];
  do {
    const page = await listPage({ ...asked, hasFolders: false, limit: 2000 }, from, signal);
    parts.push(new Blob(page.entries.map(row => format.line(columns, row.key, nodesOf(row), ++rows))));
    [stale, from] = [stale || Boolean(page.stale), page.next];
    progress(rows);
  } while (from);
  saveBlob(await format.file(parts), `${asked.table}.${format.extension}`);
  return { rows, stale };
}
