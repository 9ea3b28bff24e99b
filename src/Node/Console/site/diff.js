// What differs between two texts, line by line.

import { h } from './dom.js';
import { many, short } from './format.js';
import { visible } from './shell.js';

/** Beyond so many pairs of lines, the changed middle is shown as replaced whole. */
const MOST_PAIRS = 2_000_000;
const [AROUND, MOST_LINES, LONGEST] = [2, 400, 2000];

/** The lines of both, each with its sign: ' ', '-' or '+'. They follow a longest common subsequence. */
function compare(old, fresh) {
  // A member that only gained a comma has not changed.
  const [a, b] = [old, fresh].map(lines => lines.map(line => line.replace(/^( +\S.*),$/, '$1')));
  let [from, endA, endB] = [0, a.length, b.length];
  while (from < endA && from < endB && a[from] === b[from]) {
    from++;
  }
  while (endA > from && endB > from && a[endA - 1] === b[endB - 1]) {
    [endA, endB] = [endA - 1, endB - 1];
  }
  const [rows, columns] = [endA - from, endB - from];
  const common = rows * columns > MOST_PAIRS ? null : new Uint16Array((rows + 1) * (columns + 1));
  const length = (i, j) => common?.[i * (columns + 1) + j] ?? 0;
  for (let i = rows - 1; common && i >= 0; i--) {
    for (let j = columns - 1; j >= 0; j--) {
      common[i * (columns + 1) + j] =
        a[from + i] === b[from + j] ? length(i + 1, j + 1) + 1 : Math.max(length(i + 1, j), length(i, j + 1));
    }
  }
  const lines = fresh.slice(0, from).map(line => [' ', line]);
  for (let [i, j] = [0, 0]; i < rows || j < columns;) {
    if (i < rows && j < columns && a[from + i] === b[from + j]) {
      lines.push([' ', fresh[from + j++]]);
      i++;
    } else if (j === columns || (i < rows && length(i + 1, j) >= length(i, j + 1))) {
      lines.push(['-', old[from + i++]]);
    } else {
      lines.push(['+', fresh[from + j++]]);
    }
  }
  return lines.concat(fresh.slice(endB).map(line => [' ', line]));
}

/** The changed lines with a few around them. Null stands for no row. */
export function difference(before, after) {
  const split = text => text?.split('\n') ?? [];
  const lines = compare(split(before), split(after));
  if (lines.every(([sign]) => sign === ' ')) {
    return h(
      'p',
      { class: 'muted' },
      before === after ? 'The text is the same.' : 'Only commas at the ends of lines differ.',
    );
  }
  const shown = [];
  let skipped = 0;
  const fold = () => {
    shown.push(skipped > 0 && h('span', { class: 'folded' }, `${many(skipped, 'line')} not shown`));
    skipped = 0;
  };
  let count = 0;
  lines.forEach(([sign, line], at) => {
    if (count >= MOST_LINES || lines.slice(Math.max(0, at - AROUND), at + AROUND + 1).every(([near]) => near === ' ')) {
      skipped++;
      return;
    }
    fold();
    count++;
    shown.push(
      h(
        { '-': 'del', '+': 'ins', ' ': 'span' }[sign],
        {},
        visible(short(line.replace(/\r$/, ''), LONGEST).replaceAll('\t', '  ')),
      ),
    );
  });
  fold();
  return h('div', { class: 'diff' }, shown);
}
