// A transaction of the change feed, with each row that it changed.

import { linkTo } from './cells.js';
import { h, set, setText } from './dom.js';
import { many, moment, number, short } from './format.js';
import { compact } from './json.js';
import { button, muted, named } from './parts.js';
import { visible } from './shell.js';

/** How many changes are shown at first, and how many more with each press of the button. */
const [FIRST, MORE] = [20, 500];

/** How much of a value is shown at first, and how much of that comes before its first difference. */
const [SHOWN, BEFORE_DIFFERENCE] = [200, 40];

/** How many changes of a transaction were unfolded, for the Back button. */
const unfolded = new Map();

export function eventItem({ revision, at, term, changes }) {
  const list = h('ul');
  // The first rows of a feed come in many events of one revision.
  const id = JSON.stringify([revision, changes[0]?.table, changes[0]?.key]);
  const more = button('', unfold, { class: 'quiet' });
  extend(unfolded.get(id) ?? FIRST);
  return h(
    'li',
    {},
    h(
      'div',
      { class: 'when' },
      h('strong', {}, `revision ${number(revision)}`),
      at && h('time', { datetime: at }, moment(at)),
      term && muted(`term ${number(term)}`),
    ),
    list,
    more,
  );

  function unfold() {
    extend(MORE).querySelector('a')?.focus();
    unfolded.set(id, list.children.length);
  }

  /** @returns the first new item */
  function extend(count) {
    const items = changes.slice(list.children.length, list.children.length + count).map(changeItem);
    list.append(...items);
    const rest = changes.length - list.children.length;
    set(more, 'hidden', rest === 0);
    const all = many(rest, 'more change');
    setText(more, rest === 0 ? '' : `Show ${rest > MORE ? `${number(MORE)} of ${all}` : all}`);
    return items[0];
  }
}

function changeItem(change) {
  const { op, expired, table, key } = change;
  const texts = [change.before, change.after].map(row => textOf(table, row));
  const sides = cut =>
    ['before', 'after']
      .map((name, at) => [name, texts[at]])
      .filter(([, text]) => text !== null)
      .map(([name, text]) => h('div', { class: name }, muted(`${name} `), h('code', {}, visible(cut(text)))));
  const isCut = texts.some(text => text?.length > SHOWN);
  const from = isCut ? startOfDifference(...texts) : 0;
  const values = h(
    'div',
    { class: 'difference' },
    sides(text => (from > 0 ? '…' : '') + short(text.slice(from), SHOWN)),
    isCut && button('Show the whole value', () => values.replaceChildren(...sides(text => text)), { class: 'quiet' }),
  );
  return h(
    'li',
    {},
    h('span', { class: `op ${op}` }, expired ? 'expire' : op),
    ' ',
    muted(`${table} / `),
    table.startsWith('$') ? named(key) : linkTo(table, change),
    values,
  );
}

/** The rows of kv are values; those of tables are what they are. Null for no row. */
function textOf(table, row) {
  if (row === undefined || row === null) {
    return null;
  }
  return table !== 'kv' ? compact(row) : (row.value ?? `${row.value64} (base64)`);
}

/** Where to begin both texts so that their first difference is shown. It is never within a surrogate pair. */
function startOfDifference(before, after) {
  if (before === null || after === null || before === after) {
    return 0;
  }
  let at = 0;
  while (before[at] === after[at]) {
    at++;
  }
  const from = at < SHOWN - BEFORE_DIFFERENCE ? 0 : at - BEFORE_DIFFERENCE;
  return /[\udc00-\udfff]/.test(before.charAt(from)) ? from - 1 : from;
}
