// The line above the rows: what was asked for, how many rows that is, and their export.

import { csv } from './csv.js';
import { readDefinition } from './definition.js';
import { h, set, setText } from './dom.js';
import { download } from './export.js';
import { understood } from './filters.js';
import { many } from './format.js';
import { countRows } from './listing.js';
import { button } from './parts.js';
import { workbook } from './workbook.js';

/** A count reads every row of its range, so a longer one runs only on request. */
const COUNT_MS = 3000;

/** @param signal ends the count, when another search begins */
export function foundLine(page, asked, definition, signal) {
  const total = h('span', { id: 'total' });
  const saves = Object.entries({ 'Export CSV': csv, 'Export for a spreadsheet': workbook }).map(([label, format]) => {
    const save = button(label, () => page.fetch(() => exportRows(save, label, format)), { class: 'quiet' });
    return save;
  });
  const filters = asked.filters.flatMap((filter, at) => [
    at ? ' and ' : ' with ',
    understood(filter, definition.columns),
  ]);
  count(COUNT_MS);
  return h(
    'div',
    { class: 'below' },
    h('p', { id: 'found', role: 'status' }, total, filters),
    asked.table !== 'kv' && definition.name && h('div', { class: 'buttons' }, saves),
  );

  async function count(patience) {
    setText(total, 'Counting the rows');
    try {
      setText(total, many(await countRows(asked, { signal, patience }), 'row'));
    } catch {
      total.replaceChildren(button('Count the rows', () => count(0), { class: 'quiet' }));
    }
  }

  async function exportRows(save, label, format) {
    set(save, 'aria-disabled', 'true');
    try {
      const progress = rows => setText(save, `Exporting: ${many(rows, 'row')}`);
      const { columns } = await readDefinition(asked.table, page.signal);
      const { rows, stale } = await download(asked, columns, page.signal, progress, format);
      return `Exported ${many(rows, 'row')}${stale ? ' from this node’s replica, which may be stale' : ''}.`;
    } catch (failure) {
      failure.message += '. The export did not finish, and no file was saved.';
      throw failure;
    } finally {
      set(save, 'aria-disabled', null);
      setText(save, label);
    }
  }
}
