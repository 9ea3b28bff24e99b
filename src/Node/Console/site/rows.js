// The rows of a table, folder by folder and page by page, in one picture.

import { keepInAddress } from './address.js';
import { exact, get, newKey, rowsPath, unlessRefused } from './api.js';
import { listTables, scopeLinks } from './catalog.js';
import { folderCrumbs, folderOf, keyText, linkTo, rowsLink } from './cells.js';
import { copiesPanel } from './copies.js';
import { placementPanel } from './placement.js';
import { readDefinition } from './definition.js';
import { deleteEach, deleteTogether } from './deleting.js';
import { confirm } from './dialog.js';
import { command, field, h, set, setText, svg } from './dom.js';
import { filtersOf } from './filters.js';
import { many, number, short } from './format.js';
import { foundLine } from './found.js';
import { readIndexes } from './indexes.js';
import { listPage } from './listing.js';
import { badge, button, form, hashOf, head, input, lifetime, pager, select, staleNotice } from './parts.js';
import { firstTable, mayWrite, narrowed, readScopes } from './rights.js';
import { COLUMN, columnsOf } from './row-columns.js';
import { quoted, visible } from './shell.js';

export const title = 'Rows';

export function mount(root, { parts: [stated], query }) {
  const table = stated || firstTable();
  const page = lifetime();
  const prefix = input('prefix', { type: 'search', value: query.get('prefix') ?? '' });
  const where = input('where-filter', { type: 'search', value: query.get('where') ?? '', placeholder: 'logins:ge:1' });
  const folders = h('input', { type: 'checkbox', id: 'folders', checked: !query.has('flat'), onchange: begin });
  const order = select('order', [['', 'Key']], '', { onchange: begin });
  choose(query.get('sort') ? COLUMN + query.get('sort') : (query.get('index') ?? ''));
  const descending = h('input', { type: 'checkbox', id: 'descending', checked: query.has('desc'), onchange: begin });
  const tables = select('table', [[table]], table, {
    onchange: () => {
      location.hash = rowsLink(tables.value);
    },
  });
  const add = h('a', { class: 'button primary' }, 'New row');
  const removeChosen = button('', askToDeleteChosen, { class: 'danger', hidden: true, id: 'delete-chosen' });
  const removeAll = button('Delete all with this prefix …', askToDeleteAll, { class: 'danger', hidden: true });
  const [way, summary, list] = [h('div'), h('div'), h('div', { id: 'rows' })];
  const pages = pager(show);
  const search = form(
    'controls',
    begin,
    field('Table', tables),
    field('Keys that begin with', prefix),
    table !== 'kv' &&
      field('Where', where, 'column:op:value, with spaces between filters; op is eq ne lt le gt ge in prefix contains'),
    table !== 'kv' && field('Order', order, 'by key, by a column, or by an index'),
    h(
      'div',
      { class: 'buttons' },
      h('button', { type: 'submit' }, 'Search'),
      h('label', { class: 'inline' }, folders, 'Folders'),
      h('label', { class: 'inline' }, descending, 'Descending'),
    ),
  );
  set(search, 'role', 'search');
  root.append(
    way,
    head(title, null, h('a', { class: 'button', href: hashOf('table', table) }, 'Definition'), add),
    search,
    scopeLinks(readScopes(table)),
    ...page.said,
    summary,
    list,
    h('div', { class: 'below' }, pages.element, h('div', { class: 'buttons apart' }, removeChosen, removeAll)),
  );

  let [asked, definition, indexes, searching] = [null, null, [], null];
  const chosen = new Set();
  ask();
  return page.end;

  function begin() {
    page.tell();
    pages.reset();
    return ask();
  }

  /** Reads the search anew, and keeps its page. */
  function ask() {
    prefix.value = narrowed(table, prefix.value);
    add.hidden = !mayWrite(table, prefix.value);
    const typed = table === 'kv' ? '' : where.value.trim();
    const [index, sort] = order.value.startsWith(COLUMN) ? ['', order.value.slice(1)] : [order.value, ''];
    const isDescending = descending.checked;
    folders.disabled = Boolean(typed || order.value);
    asked = {
      table,
      prefix: prefix.value,
      typed,
      order: order.value,
      index,
      sort,
      isDescending,
      hasFolders: folders.checked && !folders.disabled,
    };
    searching?.abort();
    searching = new AbortController();
    summary.replaceChildren();
    keepInAddress({
      prefix: prefix.value,
      where: where.value,
      flat: !folders.checked,
      index,
      sort,
      desc: isDescending,
    });
    way.replaceChildren(folderCrumbs(table, folderOf(asked.prefix)));
    add.href = rowsLink(table, folderOf(asked.prefix)).replace('rows', 'new');
    pages.renew();
    return show();
  }

  async function offerTables(signal) {
    const names = new Set([...(await listTables(signal)).map(each => each.name), table]);
    tables.replaceChildren(...[...names].map(name => h('option', { value: name }, name)));
    tables.value = table;
  }

  /** A token that is limited to some rows may be refused each of these, and the rows show without them. */
  async function define(signal) {
    if (definition === null) {
      await unlessRefused(offerTables(signal));
    }
    const found = await unlessRefused(readDefinition(table, signal), {});
    if (found.leaderless?.partitions && !root.querySelector('#placement')) {
      search.before(placementPanel(table, page.signal));
    }
    if (found.leaderless && !root.querySelector('#copies')) {
      root.append(copiesPanel(table, Boolean(found.leaderless.partitions), page.signal));
    }
    if (found.columns && !found.leaderless) {
      indexes = (await unlessRefused(readIndexes(table, signal), [])).filter(index => index.state === 'ready');
      const choices = new Map([
        ['', 'Key'],
        ...found.columns.map(column => [COLUMN + column.name, column.name]),
        ...indexes.map(index => [index.name, `index ${index.name} (${index.columns.join(', ')})`]),
      ]);
      order.replaceChildren(...[...choices].map(([value, text]) => h('option', { value }, visible(text))));
      choose(asked.order);
    }
    return found;
  }

  /** Sets the order. A table without columns, or a link, may name one that is not among the choices yet. */
  function choose(value) {
    if (![...order.options].some(option => option.value === value)) {
      order.append(h('option', { value }, visible(value.startsWith(COLUMN) ? value.slice(1) : value)));
    }
    order.value = value;
  }

  /** @param by the order that a click chooses: '' for the key, a column or an index; undefined for none */
  function heading(name, by, isNumber) {
    const isSorted = by === asked.order;
    const sort = () => {
      choose(by);
      descending.checked = isSorted && !asked.isDescending;
      begin();
    };
    return h(
      'th',
      {
        scope: 'col',
        class: isNumber && 'number',
        'aria-sort': isSorted && (asked.isDescending ? 'descending' : 'ascending'),
      },
      by === undefined ? name : button(name, sort, { class: 'sort', 'aria-label': `Sort by ${name}` }),
    );
  }

  function show() {
    return page.read(async signal => {
      list.setAttribute('aria-busy', 'true');
      try {
        definition = await define(signal);
        asked.filters = filtersOf(asked.typed, definition.columns);
        const found = await listPage(asked, pages.at, signal);
        if (!pages.show(found.next, found.entries.length)) {
          return null;
        }
        list.replaceChildren(found.entries.length === 0 ? h('div', { class: 'empty' }, nothing(found)) : sheet(found));
        if (!summary.hasChildNodes() && (found.entries.length > 0 || asked.filters.length > 0)) {
          summary.append(foundLine(page, asked, definition, AbortSignal.any([page.signal, searching.signal])));
        }
        set(
          removeAll,
          'hidden',
          !asked.prefix ||
            !mayWrite(table, asked.prefix) ||
            asked.filters.length > 0 ||
            Boolean(definition.leaderless) ||
            found.entries.length === 0,
        );
        return found.stale && staleNotice(found.answer, found.stale);
      } catch (failure) {
        if (!signal.aborted) {
          list.replaceChildren(button('Try again', ask));
          removeAll.hidden = true;
        }
        throw failure;
      } finally {
        if (!signal.aborted) {
          list.removeAttribute('aria-busy');
          chosen.clear();
          count();
        }
      }
    });
  }

  function count() {
    setText(removeChosen, `Delete ${many(chosen.size, 'row')} …`);
    set(removeChosen, 'hidden', chosen.size === 0);
  }

  function nothing({ next }) {
    const begins = `a key that begins with “${visible(asked.prefix)}”`;
    if (next || pages.number > 1) {
      return h(
        'p',
        {},
        `Page ${pages.number} has no ` +
          `rows${asked.filters.length > 0 ? ' that match' : ''}.${next ? ' More may follow.' : ''}`,
      );
    }
    if (asked.filters.length > 0) {
      return h('p', {}, `No row of ${table} matches the filter${asked.prefix ? ` and has ${begins}` : ''}.`);
    }
    return [
      h('p', {}, asked.prefix ? `No row of ${table} has ${begins}.` : `${table} has no rows.`),
      h(
        'p',
        { hidden: add.hidden },
        'Write one with “New row”, or with ',
        command(table === 'kv' ? 'raftctl put greeting hello' : `raftctl row insert ${quoted(table)} '{…}'`),
      ),
    ];
  }

  function sheet({ entries, revision }) {
    const rows = entries.filter(entry => !entry.folder);
    const columns = columnsOf(rows, asked, definition, indexes);
    const here = asked.hasFolders ? folderOf(asked.prefix) : '';
    const counts = [
      rows.length < entries.length && many(entries.length - rows.length, 'folder'),
      rows.length > 0 && many(rows.length, 'row'),
    ];
    const folderLine = folder =>
      h(
        'tr',
        { class: 'folder' },
        h(
          'th',
          { scope: 'row', colspan: columns.length + 1 },
          h(
            'div',
            { class: 'named' },
            svg('svg', { viewBox: '0 0 24 24', 'aria-hidden': 'true' }, svg('path', { d: 'M2 5h7l2 3h11v12H2z' })),
            // A name that is not text can't be typed as a prefix. The list without folders shows its rows.
            folder.key64
              ? h('span', { class: 'key' }, short(keyText(folder), 1024))
              : h('a', { href: rowsLink(table, folder.key) }, visible(short(folder.key.slice(here.length), 1024))),
          ),
        ),
      );
    const rowLine = row =>
      h(
        'tr',
        {},
        h(
          'th',
          { scope: 'row' },
          h(
            'div',
            { class: 'named' },
            h('input', {
              type: 'checkbox',
              hidden: !mayWrite(table, row.key),
              'aria-label': `Select ${visible(short(keyText(row), 100))}`,
              onchange: ({ target }) => {
                chosen[target.checked ? 'add' : 'delete'](row);
                count();
              },
            }),
            linkTo(table, row, here),
            row.conflicts > 0 && badge('conflict', 'warn'),
          ),
        ),
        columns.map(column => h('td', { class: column.class, 'data-name': column.name }, column.cell(row))),
      );
    return h(
      'div',
      { class: 'scroll sheet', tabindex: 0, role: 'region', 'aria-label': `Rows of ${table}` },
      h(
        'table',
        { class: 'rows cards' },
        h(
          'caption',
          {},
          [`Page ${pages.number}`, ...counts, !definition.leaderless && `as of revision ${number(revision)}`]
            .filter(Boolean)
            .join(', '),
        ),
        h(
          'thead',
          {},
          h(
            'tr',
            {},
            heading('Key', '', false),
            columns.map(column => heading(column.name, column.order, column.class.includes('number'))),
          ),
        ),
        h('tbody', {}, entries.filter(entry => entry.folder).map(folderLine), rows.map(rowLine)),
      ),
    );
  }

  async function askToDeleteChosen() {
    const rows = [...chosen];
    if (
      await confirm(
        `Delete ${many(rows.length, 'row')} of ${table}?`,
        [
          short(rows.map(keyText).join(', '), 300),
          definition.leaderless
            ? 'They are deleted one by one, stopping at any changed since it was shown. This table keeps no history.'
            : 'They are deleted in one transaction, which fails if any has changed since it was shown.',
        ],
        'Delete them',
        { danger: true },
      )
    ) {
      await page.write(async () => {
        await (definition.leaderless ? deleteEach(table, rows) : deleteTogether(table, rows));
        return `Deleted ${many(rows.length, 'row')}.`;
      });
      await ask();
    }
  }

  async function askToDeleteAll() {
    const range = `${rowsPath(table)}?${new URLSearchParams({ prefix: asked.prefix })}`;
    await page.write(async () => {
      const found = await get(`${range}&count=true`, { signal: page.signal });
      if (
        !(await confirm(
          `Delete all rows whose keys begin with ${asked.prefix}?`,
          [
            `That is ${many(found.count, 'row')} of ${table} now, in all folders below, ` +
              `and whatever is written there until you confirm.`,
          ],
          'Delete them all',
          { danger: true },
        ))
      ) {
        return null;
      }
      const { deleted } = await exact('DELETE', range, { headers: { 'Idempotency-Key': newKey() } });
      return `Deleted ${many(deleted, 'row')}.`;
    });
    pages.reset();
    await ask();
  }
}
