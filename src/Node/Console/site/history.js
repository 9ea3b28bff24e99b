// A row's earlier versions, each with what it changed.

import { pathOf, send, tablePath, whole } from './api.js';
import { difference } from './diff.js';
import { h } from './dom.js';
import { moment, number } from './format.js';
import { plain, tree, treeOrNull } from './json.js';
import { action, badge, button, failureNotice, muted } from './parts.js';
import { readable } from './stored.js';

const PAGE = 10;

/**
 * @param bringBack false for a caller who may not write the row
 * @returns `element`, and `reload()` for when the row has changed
 */
export function historyPanel(table, key, pageSignal, bringBack) {
  const list = h('ol', { class: 'history' });
  const foot = h(
    'div',
    { class: 'buttons', 'aria-live': 'polite' },
    button('Show the history', () => begin()),
  );
  let reading = null;
  return {
    element: h('section', { class: 'panel', id: 'history' }, h('h2', {}, 'History'), list, foot),
    reload: () => reading && begin(),
  };

  function begin() {
    reading?.abort();
    reading = new AbortController();
    list.replaceChildren();
    more([], null);
  }

  /**
   * Shows the next versions. Each needs the one before it, so one more is read, and `waiting` for the next time.
   * @param upTo the revision to read up to; null for the newest
   */
  async function more(waiting, upTo) {
    const signal = AbortSignal.any([pageSignal, reading.signal]);
    const pressed = foot.querySelector('button');
    if (pressed?.ariaDisabled && list.children.length > 0) {
      return;
    }
    pressed?.setAttribute('aria-disabled', 'true');
    try {
      const versions = [...waiting];
      let page = { next: upTo };
      do {
        page = await readPage(page.next, PAGE + 1 - versions.length, signal);
        versions.push(...page.items);
      } while (page.next && versions.length <= PAGE);
      const shown = page.next ? versions.slice(0, -1) : versions;
      shown.forEach((version, at) => list.append(entry(version, versions[at + 1])));
      foot.replaceChildren(
        page.next
          ? button('Older versions', () => more(versions.slice(-1), page.next))
          : muted(page.oldestRevision > 1 ? 'Older history has been compacted.' : 'The history has nothing older.'),
      );
    } catch (failure) {
      if (!signal.aborted) {
        foot.replaceChildren(
          failureNotice(failure),
          button('Try again', () => (failure.status === 410 ? begin() : more(waiting, upTo))),
        );
      }
    }
  }

  async function readPage(upTo, limit, signal) {
    const path = `${pathOf(`${tablePath(table)}/history`, key)}?limit=${limit}${upTo ? `&rev=${upTo}` : ''}`;
    const text = await whole(await send('GET', path, { signal }), 'text', signal);
    const page = plain(text);
    const nodes = tree(text).members.get('items').items;
    const items = page.items.map((item, at) => ({
      ...item,
      raw: bytesOf(item, nodes[at].members.get('value')),
      type: item.contentType ?? '',
    }));
    return { ...page, items };
  }

  /** `before` is undefined if the history has nothing older. */
  function entry(version, before) {
    const isNewest = list.children.length === 0;
    const { revision, at, raw, type } = version;
    const old = version.op !== 'insert' && before?.raw ? before : null;
    return h(
      'li',
      {},
      h(
        'div',
        { class: 'when' },
        h('strong', {}, `Revision ${number(revision)}`),
        kindOf(version),
        isNewest && raw && badge('current'),
        h('time', { class: 'muted' }, at && moment(at)),
        h(
          'span',
          { class: 'acts' },
          raw && !isNewest && bringBack && action('Bring back …', `revision ${revision}`, () => bringBack(version)),
        ),
      ),
      raw &&
        old &&
        type !== old.type &&
        h('p', { class: 'muted' }, `Content type: ${old.type || 'none'} → ${type || 'none'}`),
      difference(old && textOf(old), raw && textOf(version)),
    );
  }
}

/** The value of a version; null for a delete. The tree keeps all digits of a row's numbers. */
function bytesOf({ value64 }, node) {
  if (value64 !== undefined) {
    return Uint8Array.from(atob(value64), letter => letter.charCodeAt(0));
  }
  return node ? new TextEncoder().encode(node.string ?? node.text) : null;
}

function textOf({ raw }) {
  const text = readable(raw, false);
  return ['object', 'array'].includes(treeOrNull(text)?.type) ? readable(raw, true) : text;
}

function kindOf({ op, expired }) {
  if (op === 'delete') {
    return badge(expired ? 'expired' : 'deleted', 'bad');
  }
  return op === 'insert' ? badge('created', 'good') : badge('changed', 'accent');
}
