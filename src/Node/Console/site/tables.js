// The tables, with their kinds and sizes.

import { exact, newKey, tablePath } from './api.js';
import { readTables, scopeLinks } from './catalog.js';
import { rowsLink } from './cells.js';
import { confirm } from './dialog.js';
import { h } from './dom.js';
import { bytes, many, number, short } from './format.js';
import { whileTrue } from './notices.js';
import { action, badge, grid, hashOf, head, lifetime, muted, staleNotice } from './parts.js';
import { may, ownTables, readScopes } from './rights.js';
import { raftctl, visible } from './shell.js';

export const title = 'Tables';

export function mount(root) {
  const page = lifetime();
  const verb = may('admin') ? 'Change' : 'Definition';
  const list = grid(
    'Tables',
    [
      {
        name: 'Table',
        class: 'wraps',
        cell: table => h('a', { class: 'key', href: rowsLink(table.name) }, table.name),
      },
      { name: 'Kind', cell: kindOf },
      { name: 'Columns', class: 'wraps', cell: columnsOf },
      {
        name: 'Rows',
        class: 'number',
        cell: table => [number(table.rows), table.maxRows !== undefined && muted(` of ${number(table.maxRows)}`)],
      },
      {
        name: 'Size',
        class: 'number',
        cell: table => [bytes(table.bytes), table.maxBytes !== undefined && muted(` of ${bytes(table.maxBytes)}`)],
      },
      {
        name: 'Actions',
        class: 'acts',
        cell: table => [
          h('a', { class: 'button', href: hashOf('table', table.name), 'aria-label': `${verb}: ${table.name}` }, verb),
          may('admin') && !table.builtIn && action('Drop …', table.name, () => drop(table), true),
        ],
      },
    ],
    table => `${table.name} ${table.revision} ${table.rows}`,
  );
  root.append(
    head(
      title,
      'Each table is replicated in its own way: with one leader, among sites, or without a leader.',
      may('admin') && h('a', { class: 'button primary', href: '#/table' }, 'New table'),
    ),
    scopeLinks(readScopes().filter(scope => ownTables().includes(scope.table))),
    ...page.said,
    list,
  );
  page.repeat(show, 5000);
  return page.end;

  function show() {
    return page.read(async signal => {
      const { items, answer, stale } = await readTables(signal);
      list.show(items, 'None of the tables that your token is limited to exists.');
      return stale && staleNotice(answer, stale);
    });
  }

  async function drop({ name, revision }) {
    const current = () => list.items.find(table => table.name === name);
    show();
    if (
      await confirm(`Drop the table ${name}?`, () => lossOf(current()), 'Drop the table', {
        danger: true,
        typed: name,
        run: raftctl('table drop', name),
      })
    ) {
      await page.write(async () => {
        await exact('DELETE', tablePath(name), {
          headers: { 'If-Match': `"${revision}"`, 'Idempotency-Key': newKey() },
        });
        return whileTrue(`Dropped ${name}.`, () => !current());
      });
      await show();
    }
  }
}

function lossOf(table) {
  if (!table) {
    return ['Somebody else has dropped it meanwhile.'];
  }
  const { rows, sites } = table;
  return [
    `The table is deleted with ${rows === undefined ? 'all its rows' : `its ${many(rows, 'row')}`}. ` +
      'The console can’t bring it back.',
    sites && `It is shared among ${sites.join(', ')}.`,
  ];
}

function kindOf({ leaderless, sites, conflicts }) {
  if (leaderless) {
    const placed = leaderless.partitions ? `, sharded: ${many(leaderless.n, 'replica')} of each row` : '';
    return [badge('leaderless', 'violet'), muted(` ${conflicts}${placed}`)];
  }
  return sites ? [badge('shared', 'good'), muted(` ${sites.join(', ')}`)] : badge('one leader', 'accent');
}

function columnsOf({ name, columns }) {
  if (columns) {
    return visible(short(columns.map(column => column.name).join(', '), 120));
  }
  return muted(name === 'kv' ? 'any bytes' : 'any JSON object');
}
