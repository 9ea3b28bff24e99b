// A row's earlier versions, each with what it changed. They are read backwards, one revision before the other.

import { exact, rowPath, rowsPath, send, whole } from './api.js';
import { difference } from './diff.js';
import { h } from './dom.js';
import { moment, number } from './format.js';
import { plain, treeOrNull } from './json.js';
import { action, badge, button, failureNotice, muted } from './parts.js';
import { fetchRow, readable } from './stored.js';

const PAGE = 10;

/** @returns `element`, and `reload()` for when the row has changed */
export function historyPanel(table, key, pageSignal, bringBack) {
  const list = h('ol', { class: 'history' });
  const foot = h(
    'div',
    { class: 'buttons', 'aria-live': 'polite' },
    button('Show the history', () => begin()),
  );
  const feed = `/v1/changes?${new URLSearchParams({ table, prefix: key })}`;
  let [reading, deletes] = [null, null];
  return {
    element: h('section', { class: 'panel', id: 'history' }, h('h2', {}, 'History'), list, foot),
    reload: () => reading && begin(),
  };

  function begin() {
    reading?.abort();
    [reading, deletes] = [new AbortController(), null];
    list.replaceChildren();
    more(null, true);
  }

  /**
   * Shows the versions up to a revision; null for the newest. Looking for a delete reads the whole feed, so it must be
   * wanted.
   */
  async function more(upTo, searches) {
    const signal = AbortSignal.any([pageSignal, reading.signal]);
    const at = async revision =>
      revision !== null && revision < 1n
        ? null
        : fetchRow(rowPath(table, key) + (revision === null ? '' : `?rev=${revision}`), signal);
    const pressed = foot.querySelector('button');
    if (pressed?.ariaDisabled && list.children.length > 0) {
      return;
    }
    pressed?.setAttribute('aria-disabled', 'true');
    try {
      let row = await at(upTo);
      for (let count = 0; count < PAGE; count++) {
        if (row === null && !(searches && count === 0) && deletes === null) {
          return foot.replaceChildren(button('Look for versions from before a delete', () => more(upTo, true)));
        }
        const revision = row ? BigInt(row.revision) : await lastDelete(upTo, signal);
        if (revision === null) {
          return foot.replaceChildren(muted('The retained history has nothing older.'));
        }
        upTo = revision - 1n;
        const before = await at(upTo).catch(failure => (failure.status === 410 ? undefined : Promise.reject(failure)));
        list.append(entry(revision, row, before, signal));
        if (before === undefined) {
          return foot.replaceChildren(muted('Older history has been compacted.'));
        }
        row = before;
      }
      foot.replaceChildren(button('Older versions', () => more(upTo, false)));
    } catch (failure) {
      if (!signal.aborted) {
        foot.replaceChildren(
          failureNotice(failure),
          button('Try again', () => more(upTo, searches)),
        );
      }
    }
  }

  async function lastDelete(upTo, signal) {
    if (deletes === null) {
      const found = [];
      const newest =
        upTo ??
        BigInt(
          (
            await exact('GET', `${rowsPath(table)}?${new URLSearchParams({ prefix: key, keys: true, limit: 1 })}`, {
              signal,
            })
          ).revision,
        );
      for (let from = 1n; from <= newest;) {
        try {
          const answer = await send('GET', `${feed}&op=delete&wait=200ms&from=${from}`, {
            signal,
            headers: { Accept: 'application/json' },
          });
          const { events = [], next = answer.headers.get('Raft-Next') } = plain(
            (await whole(answer, 'text', signal)) || '{}',
          );
          found.push(
            ...events
              .filter(event => event.changes?.some(change => change.key === key))
              .map(event => BigInt(event.revision)),
          );
          from = BigInt(next);
        } catch (failure) {
          if (failure.status !== 410 || failure.problem.oldestRevision < from) {
            throw failure;
          }
          from = failure.problem.oldestRevision > from ? BigInt(failure.problem.oldestRevision) : from + 1n;
        }
      }
      deletes = found;
    }
    return deletes.findLast(revision => upTo === null || revision <= upTo) ?? null;
  }

  /** `before` is null where there was no row, and undefined where nobody knows. */
  function entry(revision, row, before, signal) {
    const isNewest = list.children.length === 0;
    const time = h('time', { class: 'muted' });
    timeOf(revision, signal).then(
      at => {
        time.textContent = at ? moment(at) : '';
      },
      () => {
        /* The feed no longer has it. */
      },
    );
    const [old, fresh] = [before, row].map(each => (each ? textOf(each) : null));
    return h(
      'li',
      {},
      h(
        'div',
        { class: 'when' },
        h('strong', {}, `Revision ${number(revision)}`),
        kindOf(row, before),
        isNewest && row && badge('current'),
        time,
        h(
          'span',
          { class: 'acts' },
          row && !isNewest && action('Bring back …', `revision ${revision}`, () => bringBack(row)),
        ),
      ),
      row &&
        before &&
        row.type !== before.type &&
        h('p', { class: 'muted' }, `Content type: ${before.type || 'none'} → ${row.type || 'none'}`),
      difference(old, fresh),
    );
  }

  /** Only the feed knows when a revision was made. */
  async function timeOf(revision, signal) {
    const answer = await send('GET', `${feed}&from=${revision}`, {
      signal,
      headers: { Accept: 'application/x-ndjson' },
    });
    const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
    const { value } = await reader.read();
    await reader.cancel();
    return value?.match(new RegExp(`"revision":${revision},[^[]*?"at":"([^"]+)"`))?.[1];
  }
}

function textOf({ raw }) {
  const text = readable(raw, false);
  return ['object', 'array'].includes(treeOrNull(text)?.type) ? readable(raw, true) : text;
}

function kindOf(row, before) {
  if (row === null) {
    return badge('deleted', 'bad');
  }
  return before === null || row.version === '1' ? badge('created', 'good') : badge('changed', 'accent');
}
