// Rows as CSV, in the form of `raftctl row list --csv`, which `raftctl import` reads. CsvExport.cs gives the reasons.

import { h } from './dom.js';
import { treeOrNull } from './json.js';
import { listPage } from './listing.js';

// At least the text that an import would take for a number, a time, a truth value, a null or a row of totals.
const doubtful = new RegExp(
  String.raw`^\P{L}*$|^\P{L}*\de[-+]?\d\P{L}*$|^\d{4}-\d|^#|^(true|false|n[/.]?a\.?|<na>|na[nt]|null|none|nil|\\n)$` +
    String.raw`|^((grand |sub-?)?total[set]?|totaal|sum|summ[ae]|gesamt(summe|ergebnis)?|итого|合計|合计)[\s:]*$`,
  'iu',
);

function quoted(text, isForced = false) {
  return isForced || /^$|^\s|\s$|[,;\t|"\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

function cell(text, marksText = false) {
  const rest = text.replace(/^[' ]+/, '');
  const isGuarded = /^[=+\-@\t\r\n]/.test(rest) || (/^[{["]/.test(rest) && treeOrNull(rest));
  return isGuarded ? quoted(`'${text}`) : quoted(text, marksText || text.startsWith("'"));
}

function cellOf(column, node) {
  if (node === undefined || node.type === 'null') {
    return '';
  }
  const isPlain = node.type === 'string' && (column.type === 'string' || !treeOrNull(node.string));
  const marksText = isPlain && !column.format && (column.type === 'any' || doubtful.test(node.string));
  return isPlain ? cell(node.string, marksText) : quoted(node.text);
}

/**
 * Downloads all rows of a search.
 * @param columns undefined for a table without any
 * @param progress gets the number of rows so far
 * @returns the number of `rows`, and whether some are `stale`
 */
export async function download(asked, columns, signal, progress) {
  const names = columns?.map(column => column.name) ?? ['value'];
  const keyName = name => (names.includes(name) ? keyName(`_${name}`) : name);
  const cellsOf = ({ node }) => columns?.map(each => cellOf(each, node.members.get(each.name))) ?? [quoted(node.text)];
  const keyOf = ({ key }) => cell(key, key === keyName('key') || (/^\p{L}/u.test(key) && doubtful.test(key)));
  // Without the byte-order mark, a spreadsheet guesses another encoding.
  const parts = [`\ufeff${[keyName('key'), ...names].map(name => cell(name))}\n`];
  let [rows, stale, from] = [0, false, null];
  do {
    const page = await listPage({ ...asked, hasFolders: false, limit: 2000 }, from, signal);
    parts.push(new Blob(page.entries.map(row => `${[keyOf(row), ...cellsOf(row)]}\n`)));
    [rows, stale, from] = [rows + page.entries.length, stale || Boolean(page.stale), page.next];
    progress(rows);
  } while (from);
  const href = URL.createObjectURL(new Blob(parts, { type: 'text/csv' }));
  h('a', { href, download: `${asked.table}.csv` }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
  return { rows, stale };
}
