// The indexes of a table: their states, and a form for a new one.

import { exact, get, newKey, pathOf, tablePath } from './api.js';
import { linkTo, rowsLink } from './cells.js';
import { confirm } from './dialog.js';
import { field, h, notice } from './dom.js';
import { carryOver, draftOf } from './drafts.js';
import { bytes, number } from './format.js';
import { whileTrue } from './notices.js';
import { action, badge, form, grid, input, lifetime, named, select } from './parts.js';
import { may } from './rights.js';
import { raftctl, visible } from './shell.js';
import { kindOf } from './types.js';

const TONES = { ready: 'good', building: 'warn', failed: 'bad' };

const indexesPath = table => `${tablePath(table)}/indexes`;

export const readIndexes = async (table, signal) =>
  (await get(`${indexesPath(table)}?consistency=local`, { signal })).items;

/**
 * @param signal ends the panel
 * @param old the panel that this one replaces, or null
 */
export function indexesPanel({ name: table, columns, sites }, signal, old) {
  const page = lifetime();
  signal.addEventListener('abort', page.end);
  page.said[0].id = 'index-outcome';
  const list = grid(
    'Indexes',
    [
      {
        name: 'Index',
        cell: ({ name, state }) =>
          state === 'ready'
            ? h('a', { href: `${rowsLink(table)}?${new URLSearchParams({ index: name })}` }, name)
            : name,
      },
      {
        name: 'Columns',
        cell: index => [named(index.columns.join(', ')), ' ', index.unique && badge('unique', 'accent')],
      },
      {
        name: 'State',
        class: 'wraps',
        cell: ({ state, error, duplicates = [] }) => [
          badge(state, TONES[state]),
          error && ` ${visible(error)}`,
          duplicates.map(key => [' ', linkTo(table, { key })]),
        ],
      },
      { name: 'Rows', class: 'number', cell: index => number(index.rows) },
      { name: 'Size', class: 'number', cell: index => bytes(index.bytes) },
      {
        name: 'Actions',
        class: 'acts',
        cell: index => may('admin') && action('Drop …', index.name, () => drop(index), true),
      },
    ],
    index => `${index.name} ${index.unique}`,
  );
  const name = input('index-name', { required: true });
  const unique = h('input', { type: 'checkbox', id: 'index-unique' });
  const sortable = columns.filter(column => kindOf(column).sorts).map(column => [column.name, visible(column.name)]);
  const picks = [];
  // `awaited` is the name of the index whose creation this panel has yet to report.
  let [indexes, awaited] = [[], null];
  const last = h(
    'div',
    { class: 'buttons' },
    !sites && h('label', { class: 'inline' }, unique, 'Unique'),
    h('button', { type: 'submit' }, 'Create the index'),
  );
  const sheet = form('controls', create, field('Index name', name), last);
  addPick();
  const draft = draftOf(sheet);
  if (old) {
    carryOver(old, sheet);
  }
  page.repeat(show, 1000);
  return h(
    'section',
    { class: 'panel', id: 'indexes' },
    h('h2', {}, 'Indexes'),
    h('p', { class: 'hint' }, 'An index finds and sorts rows by its columns. It is built while writes go on.'),
    ...page.said,
    list,
    may('admin') && sheet,
  );

  /** Choosing a column offers the next one. */
  function addPick() {
    const pick = select(`index-column-${picks.length}`, [['', picks.length ? 'no more' : ''], ...sortable], '', {
      required: picks.length === 0,
      onchange: () => pick === picks.at(-1) && picks.length < sortable.length && addPick(),
    });
    last.before(field(picks.length ? 'Then by' : 'Sorted by', pick));
    picks.push(pick);
  }

  function stateOf(index) {
    return indexes.find(each => each.name === index)?.state;
  }

  function show() {
    return page.read(async reading => {
      indexes = await readIndexes(table, reading);
      list.show(indexes, `${table} has no indexes.`);
      const built = indexes.find(each => each.name === awaited && each.state !== 'building');
      if (built) {
        awaited = null;
        page.tell(outcomeOf(built));
      }
    });
  }

  /** A node accepts an index before it builds it, and the build can still fail. */
  function outcomeOf({ name: index, state, error }) {
    const said = {
      building: notice('', `Building the index ${visible(index)}.`),
      ready: `Created the index ${index}.`,
      failed: notice('bad', h('strong', {}, `The index ${visible(index)} failed. `), visible(error ?? '')),
    };
    return whileTrue(said[state], () => stateOf(index) === state);
  }

  async function change(method, index, body, outcome) {
    awaited = null;
    const isDone = await page.write(async () => {
      await exact(method, pathOf(indexesPath(table), index), { body, headers: { 'Idempotency-Key': newKey() } });
      return outcome;
    });
    awaited = isDone && method === 'PUT' ? index : null;
    show();
    return isDone;
  }

  async function create() {
    const index = name.value.trim();
    const body = JSON.stringify({ columns: picks.map(pick => pick.value).filter(Boolean), unique: unique.checked });
    const saved = draft.sending();
    if (await change('PUT', index, body, outcomeOf({ name: index, state: 'building' }))) {
      saved(() => {
        picks.splice(1).forEach(pick => pick.parentElement.remove());
        sheet.reset();
      });
    }
  }

  async function drop(index) {
    const effects = ['Reads that use this index fail. Rows are kept.', index.unique && 'Duplicates become possible.'];
    const run = raftctl('index drop', table, index.name);
    if (await confirm(`Drop the index ${index.name}?`, effects, 'Drop the index', { run, danger: true })) {
      const dropped = whileTrue(`Dropped the index ${index.name}.`, () => !stateOf(index.name));
      await change('DELETE', index.name, undefined, dropped);
    }
  }
}
