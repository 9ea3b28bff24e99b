// Rows as CSV, in the form of `raftctl row list --csv`, which `raftctl import` reads. CsvExport.cs gives the reasons.

import { treeOrNull, unescaped } from './json.js';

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
  return isPlain ? cell(node.string, marksText) : quoted(unescaped(node.text));
}

/** A format of export.js. */
export const csv = {
  extension: 'csv',
  // Without the byte-order mark, a spreadsheet guesses another encoding.
  header: columns => `\ufeff${columns.map(({ name }) => cell(name))}\n`,
  line([keys, ...columns], key, nodes) {
    const marksKey = key === keys.name || (/^\p{L}/u.test(key) && doubtful.test(key));
    return `${[cell(key, marksKey), ...columns.map((column, at) => cellOf(column, nodes[at]))]}\n`;
  },
  file: parts => new Blob(parts, { type: 'text/csv' }),
};
