// Writes a row only over the version that its writer has seen, and shows what came between.

import { NoAnswer, newKey, newRowKey, Refusal, rowPath, rowsPath, send, whole } from './api.js';
import { linkOf } from './cells.js';
import { confirm } from './dialog.js';
import { difference } from './diff.js';
import { h, notice } from './dom.js';
import { expires, keeping } from './expiry.js';
import { number, sentenceOf, writtenAt } from './format.js';
import { button, hashOf, refusalNotice } from './parts.js';
import { fetchRow, readable } from './stored.js';

export const conflictNotice = (table, key) =>
  notice(
    'warn',
    h('strong', {}, 'This row has other versions. '),
    h('a', { href: `${hashOf('conflicts', table)}?${new URLSearchParams({ start: key })}` }, 'Resolve the conflict'),
    ' before you change it.',
  );

/**
 * @param view the page of the row: what it shows, and what it does with an outcome
 * @returns `write(mine, seen)`
 */
export function rowWriter(view) {
  const { table, isNew, copies, signal, tell } = view;
  const isJson = table !== 'kv';
  const path = () => rowPath(table, view.key());
  let [isCopied, isBusy] = [false, false];
  return write;

  /** The editor may have changed since the first try, to take in what the other writer did. */
  function again(mine, seen) {
    return mine?.isTyped ? view.submit(seen) : write(mine, seen);
  }

  /** Runs one write at a time, and says why one could not begin. */
  async function alone(work) {
    if (isBusy) {
      return;
    }
    isBusy = true;
    view.sheet.setAttribute('aria-busy', 'true');
    try {
      isCopied = await view.isCopied();
      await work();
    } catch (failure) {
      // The read before a write is the first to meet a key or a token that the node rejects.
      const cause = failure.status < 500 ? `${failure.problem.title}: ` : 'The row can’t be read: ';
      tell(
        notice('bad', h('p', {}, h('strong', {}, cause), `${failure.message}.`), h('p', {}, 'Nothing was changed.')),
      );
    } finally {
      isBusy = false;
      view.sheet.removeAttribute('aria-busy');
    }
  }

  /**
   * Writes `mine` (null deletes) if the row is still `seen`, and keeps the expiry that it has at this moment.
   * A table without a leader has no conditional writes, so the read before the write is its only check.
   */
  function write(mine, seen) {
    if (!isBusy) {
      view.sending();
    }
    return alone(async () => {
      const headers = { 'Idempotency-Key': newKey(), ...(mine?.type && { 'Content-Type': mine.type }) };
      if (isNew && isJson && view.key() === '') {
        // Without a leader, a POST that arrives twice would make two rows.
        const query = copies.query() ?? '';
        return isCopied
          ? change('PUT', rowPath(table, newRowKey()) + query, { ...headers, ...copies.headers(null) }, mine)
          : change('POST', rowsPath(table) + query, headers, mine);
      }
      let revision = seen?.revision;
      const now = await fetchRow(path(), signal, isCopied ? copies.readHeaders() : {}, deleted => (revision = deleted));
      if (now?.hasConflicts && !isNew) {
        return tell(conflictNotice(table, view.key()));
      }
      if (now?.tag !== seen?.tag) {
        return tell(overtaken(mine, seen, now));
      }
      const condition = seen ? { 'If-Match': seen.tag } : { 'If-None-Match': '*' };
      Object.assign(headers, isCopied ? copies.headers(seen?.context ?? now?.context, revision) : condition);
      if (mine === null) {
        return change('DELETE', path(), headers, null, seen);
      }
      const kept = now === null ? '' : keeping(now.expiry);
      const isPermanent = kept === '' && (now !== null || view.expires());
      const query = copies.query() ?? (isPermanent ? copies.never() : kept);
      const unleased = now?.expiry.ttlMs ? path() + keeping({ ttlMs: now.expiry.ttlMs }) : null;
      return change('PUT', path() + query, headers, mine, seen, unleased);
    });
  }

  /**
   * Sends a change and says what came of it; sent again under the same key, it is done once.
   * @param unleased the address for a row whose home is another site, and does not know its lease
   */
  async function change(method, at, headers, mine, seen, unleased = null) {
    try {
      const answer = await send(method, at, { body: mine ? new Blob([mine.raw]) : undefined, headers, signal });
      await view.changed(method, answer, JSON.parse(await whole(answer, 'text')));
    } catch (failure) {
      if (failure instanceof Refusal && failure.status === 412) {
        const now = await fetchRow(path(), signal);
        tell(now?.tag === seen?.tag ? refusalNotice(failure) : overtaken(mine, seen, now));
      } else if (unleased && failure.status === 400 && failure.problem.field === 'lease') {
        const lost =
          'The row’s home is another site, which does not know its lease. The row keeps the time that is ' +
          'left, but keep-alives no longer extend it.';
        await ((await confirm('Take the row off its lease?', [lost], 'Save it', { danger: true }))
          ? change(method, unleased, headers, mine, seen)
          : tell(notice('', 'Nothing was saved.')));
      } else if (failure instanceof NoAnswer || failure.isUnknown) {
        tell(unknown(failure, at, () => alone(() => change(method, at, headers, mine, seen, unleased))));
      } else {
        tell(refusalNotice(failure));
      }
    }
  }

  function unknown(failure, at, repeat) {
    // The page may have made a new row's key, so only the address has it.
    const made = isNew && isCopied && decodeURIComponent(at.split('?')[0].split('/').at(-1));
    return notice(
      'warn',
      h(
        'p',
        {},
        h('strong', {}, 'The outcome is unknown. '),
        `${sentenceOf(failure)} The write may have been applied, may be applied later, or may never be.`,
      ),
      h(
        'p',
        {},
        isCopied
          ? 'A retry does nothing if another client has written the row since.'
          : 'Retries use the same idempotency key, so it is applied only once.',
      ),
      h(
        'div',
        { class: 'buttons' },
        button('Retry', repeat),
        !isNew && button('Look at the row', view.reload),
        made && h('a', { class: 'button', href: linkOf(table, made) }, 'Look at the row'),
      ),
    );
  }

  /** Somebody was faster. A second try replaces exactly the row that is shown here. */
  function overtaken(mine, seen, now) {
    if (isNew) {
      return notice(
        'bad',
        h('p', {}, h('strong', {}, 'There is such a row already. '), 'Nothing was changed.'),
        h('div', { class: 'buttons' }, h('a', { class: 'button', href: linkOf(table, view.key()) }, 'Open it')),
      );
    }
    if (now === null) {
      const hasExpired = expires(seen.expiry);
      return notice(
        'bad',
        h(
          'p',
          {},
          h('strong', {}, hasExpired ? 'Expired or deleted meanwhile. ' : 'Deleted meanwhile. '),
          'Your changes were not saved.',
        ),
        mine &&
          h(
            'div',
            { class: 'buttons' },
            button(hasExpired ? 'Create it again, without expiry' : 'Create it again', () => again(mine, null)),
          ),
      );
    }
    const theirs = readable(now.raw, isJson);
    const which = isCopied
      ? `Somebody wrote the row at ${writtenAt(now.revision)}. `
      : `Somebody wrote revision ${number(now.revision)}; ` +
        `what you see is based on revision ${seen ? number(seen.revision) : 'none'}. `;
    return notice(
      'bad',
      h(
        'p',
        {},
        h('strong', {}, 'Changed meanwhile. '),
        which,
        mine ? 'Your changes were not saved.' : 'Nothing was deleted.',
      ),
      h(
        'div',
        { class: 'versions' },
        h(
          'div',
          {},
          h('p', {}, 'What is there now:'),
          h('pre', { class: 'theirs', tabindex: 0, role: 'group', 'aria-label': 'What is there now' }, theirs),
        ),
        mine &&
          h('div', {}, h('p', {}, 'What yours would change in it:'), difference(theirs, readable(mine.raw, isJson))),
      ),
      h(
        'div',
        { class: 'buttons' },
        button('Take theirs, drop mine', view.takeTheirs),
        button(mine ? 'Write mine over it' : 'Delete that too', () => again(mine, now), { class: 'danger' }),
      ),
    );
  }
}
