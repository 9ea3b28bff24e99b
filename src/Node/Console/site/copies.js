// Tables without a leader: the quorum and lifetime of a write, and the copy that each node has.

import { get, MAY_REPEAT, send, tablePath } from './api.js';
import { field, h } from './dom.js';
import { number } from './format.js';
import { outcomeBox } from './notices.js';
import { failureNotice } from './parts.js';
import { may } from './rights.js';

/**
 * The editor's fields for such a table. They appear once `show` gets its quorums; `asksTtl` shows the lifetime for
 * other tables too.
 */
export function copyFields(oninput, asksTtl) {
  const w = h('select', { id: 'quorum' });
  const ttl = h('input', { id: 'ttl', placeholder: '30m', autocomplete: 'off', spellcheck: 'false', oninput });
  const box = h('div', { hidden: true });
  let never = '';
  return {
    box,
    /** The query of a put whose row is to stay: a table's default ttl would apply without it. */
    never: () => never,
    show(options) {
      never = options?.ttl ? '?ttl=never' : '';
      if (options) {
        const choices = [
          ['', `the table’s default (${options.w ?? 'a majority'})`],
          ['1', 'one'],
          ['majority', 'a majority'],
          ['all', 'all'],
        ];
        w.append(...choices.map(([value, text]) => h('option', { value }, text)));
        box.append(
          h(
            'div',
            { class: 'controls' },
            field('Disks to wait for', w, 'this table is leaderless, so two concurrent writes can both succeed'),
            field(
              'Expires after',
              ttl,
              `if empty, a row keeps its expiry${options.ttl ? `, and a new one gets ${options.ttl}` : ''}; ` +
                `“never” removes it`,
            ),
          ),
        );
      } else if (asksTtl) {
        box.append(field('Expires after', ttl, 'if empty, the row never expires'));
      }
      box.hidden = !options && !asksTtl;
      return Boolean(options);
    },
    /** Without a context, the revision tells the node whether a repeat would replace a later write. */
    headers: (context, revision = 0) => ({
      ...(context ? MAY_REPEAT : { 'Idempotency-Repeat': `maybe; revision=${revision}` }),
      ...(w.value && { 'Raft-W': w.value }),
      ...(context && { 'Raft-Resolve': context }),
    }),
    /** The query that the stated lifetime asks for; null when none is stated. */
    query() {
      const stated = ttl.value.trim();
      if (stated === '') {
        return null;
      }
      return stated.toLowerCase() === 'never' ? never : `?ttl=${encodeURIComponent(stated)}`;
    },
    /** A read before a write asks for no more copies than the write does. */
    readHeaders: () => (w.value === '1' ? { 'Raft-R': '1' } : {}),
    clear() {
      ttl.value = '';
    },
  };
}

/** Shows each node's copy on request, for counting goes through the whole table. */
export function copiesPanel(table, isPlaced, signal) {
  const shown = outcomeBox('replicas');
  let looking = null;
  const path = `${tablePath(table)}/copies`;
  return h(
    'section',
    { id: 'copies', class: 'panel' },
    h('h2', {}, 'Copies'),
    h(
      'p',
      { class: 'muted' },
      isPlaced
        ? 'Each member has the rows of its partitions. Hinted rows are rows that it has yet to hand to their owners.'
        : 'This table is leaderless. Nodes keep replicas of it, and equal replicas have the same hash.',
    ),
    h(
      'div',
      { class: 'buttons' },
      h('button', { type: 'button', onclick: () => look(false) }, 'Show the replicas'),
      may('admin') && h('button', { type: 'button', onclick: () => look(true) }, 'Compare and repair'),
    ),
    shown,
  );

  async function look(repairs) {
    const own = (looking = Symbol());
    shown.setAttribute('aria-busy', 'true');
    const found = await read(repairs).catch(failureNotice);
    if (own === looking) {
      shown.removeAttribute('aria-busy');
      shown.tell(found);
    }
  }

  async function read(repairs) {
    if (repairs) {
      await send('POST', path, { signal });
    }
    return tableOf((await get(path, { signal })).copies, isPlaced);
  }
}

function tableOf(copies, isPlaced) {
  const counts = [
    ['Rows', 'rows'],
    ['Tombstones', 'deleted'],
    ['Hints', 'waiting'],
    ...(isPlaced ? [['Strays', 'strays']] : []),
  ];
  return h(
    'div',
    { class: 'scroll', tabindex: 0, role: 'region', 'aria-label': 'Replicas by node' },
    h(
      'table',
      { class: 'cards' },
      h(
        'thead',
        {},
        h(
          'tr',
          {},
          ['Node', 'State', ...(isPlaced ? [] : ['Hash'])].map(name => h('th', { scope: 'col' }, name)),
          counts.map(([name]) => h('th', { scope: 'col', class: 'number' }, name)),
        ),
      ),
      h(
        'tbody',
        {},
        copies.map(copy =>
          h(
            'tr',
            {},
            h('th', { scope: 'row' }, copy.node),
            h(
              'td',
              { 'data-name': 'State' },
              !copy.answers ? 'does not respond' : copy.complete ? 'complete' : 'incomplete, copying rows',
            ),
            isPlaced ? [] : h('td', { 'data-name': 'Hash' }, copy.hash && h('code', {}, copy.hash)),
            counts.map(([name, member]) =>
              h('td', { class: 'number', 'data-name': name }, copy[member] === undefined ? '' : number(copy[member])),
            ),
          ),
        ),
      ),
    ),
  );
}
