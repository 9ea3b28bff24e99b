// What pages are made of: a heading, lists, buttons, and what is said of reads and writes.

import { keepInAddress, query } from './address.js';
import { isPassing, NoAnswer, Refusal } from './api.js';
import { h, keyed, notice, set } from './dom.js';
import { duration, number, sentenceOf } from './format.js';
import { asNotice, outcomeBox } from './notices.js';
import { visible } from './shell.js';

const RETRY_MS = 2000;

/** A page's heading, a sentence on what it shows, and its main buttons. */
export const head = (title, about, ...actions) =>
  h(
    'div',
    { class: 'head' },
    h('div', {}, h('h1', { tabindex: -1 }, title), about && h('p', { class: 'muted' }, about)),
    actions.some(Boolean) && h('div', { class: 'buttons' }, actions),
  );

/** The address of a page. */
export const hashOf = (...parts) => `#/${parts.map(encodeURIComponent).join('/')}`;

/** The way back, from pairs of text and address. */
export const crumbs = (...steps) =>
  h(
    'nav',
    { class: 'crumbs', 'aria-label': 'Path' },
    steps.map(([text, href]) => h('a', { href }, visible(text))),
  );

export const button = (text, onclick, attributes) => h('button', { type: 'button', onclick, ...attributes }, text);

/** A button in a line of a list; `subject` tells it from those of the other lines. */
export const action = (text, subject, onclick, danger = false) =>
  button(text, onclick, {
    class: danger ? 'danger' : null,
    'aria-label': `${text.replace(' …', '')}: ${visible(subject)}`,
  });

export const input = (id, attributes) => h('input', { id, autocomplete: 'off', spellcheck: 'false', ...attributes });

/** A choice among pairs of value and text. */
export function select(id, choices, chosen, attributes) {
  const element = h(
    'select',
    { id, ...attributes },
    choices.map(([value, text = value]) => h('option', { value }, text)),
  );
  element.value = chosen ?? choices[0]?.[0] ?? '';
  return element;
}

export const form = (name, submit, ...children) =>
  h(
    'form',
    {
      class: name,
      onsubmit: event => {
        event.preventDefault();
        submit();
      },
    },
    children,
  );

/** A short word in a colour: '', good, warn, bad, accent or violet. */
export const badge = (text, tone = '') => h('span', { class: `badge ${tone}` }, text);

export const muted = text => h('span', { class: 'muted' }, text);

/** A name that somebody chose. */
export const named = text => h('span', { class: 'key' }, visible(text));

/** Pairs of a term and what it is. */
export const factsOf = pairs =>
  pairs.filter(Boolean).map(([term, text]) => h('div', {}, h('dt', {}, term), h('dd', {}, text)));

/**
 * A list as a table, and as cards on a phone.
 * @param columns each with `name`, `cell(item)`, and maybe `class`; the first names the item, and one of class acts has
 *   its buttons
 * @param keyOf what tells items apart. Cells that look the same stay with their listeners, so it must cover what those
 *   use
 * @returns an element with `show(items, what to say when there are none)`, and the `items` that it shows
 */
export function grid(label, columns, keyOf) {
  const body = h('tbody');
  const table = h(
    'div',
    { class: 'scroll sheet', tabindex: 0, role: 'region', 'aria-label': label },
    h(
      'table',
      { class: 'cards' },
      h(
        'thead',
        {},
        h(
          'tr',
          {},
          columns.map(column =>
            h(
              'th',
              { scope: 'col', class: column.class === 'number' && 'number' },
              column.class === 'acts' ? h('span', { class: 'hidden' }, column.name) : column.name,
            ),
          ),
        ),
      ),
      body,
    ),
  );
  const element = h('div');
  const cellOf = (column, at, item) =>
    column.class === 'acts'
      ? h('td', {}, h('div', { class: 'acts' }, column.cell(item)))
      : h(
          at === 0 ? 'th' : 'td',
          { scope: at === 0 && 'row', class: column.class, 'data-name': at > 0 && column.name },
          column.cell(item),
        );
  element.items = [];
  element.show = (items, ...none) => {
    element.items = items;
    keyed(
      body,
      items,
      keyOf,
      () => h('tr'),
      (line, item) =>
        columns.forEach((column, at) => {
          const [cell, old] = [cellOf(column, at, item), line.children[at]];
          if (!old) {
            line.append(cell);
          } else if (!old.isEqualNode(cell)) {
            old.replaceWith(cell);
          }
        }),
    );
    if (items.length === 0) {
      element.replaceChildren(
        h(
          'div',
          { class: 'empty' },
          none.map(each => h('p', {}, each)),
        ),
      );
    } else if (element.firstChild !== table) {
      element.replaceChildren(table);
    }
  };
  return element;
}

/**
 * Buttons that go through pages. `at` is where the shown page begins; `show(next, count)` takes where the next one
 * does, and how many items this one has. From a last page that has become empty it turns back, and returns false.
 * It also returns false on its way to the page that the address has as `name`. The address holds a number, because
 * where a page begins is tied to a revision, and would bring back old rows.
 */
export function pager(turn, name = 'page') {
  const starts = [];
  let [next, wanted] = [null, Number(query().get(name))];
  const keep = () => {
    wanted = starts.length + 1;
    if (element.isConnected) {
      keepInAddress({ [name]: wanted > 1 && wanted });
    }
  };
  const back = button('Previous page', () => {
    starts.pop();
    keep();
    turn();
  });
  const on = button('Next page', () => {
    if (next !== null) {
      starts.push(next);
      next = null;
      keep();
      turn();
    }
  });
  const element = h('div', { class: 'buttons', hidden: true }, back, on);
  return {
    element,
    get at() {
      return starts.at(-1) ?? null;
    },
    get number() {
      return starts.length + 1;
    },
    /** The next read is of the first page. */
    reset() {
      starts.splice(0);
      keep();
    },
    /** The next reads lead to the same page again, as it is now. */
    renew: () => starts.splice(0),
    show(start, count) {
      next = start ?? null;
      if (next !== null && starts.length + 1 < wanted) {
        starts.push(next);
        next = null;
        turn();
        return false;
      }
      if (count === 0 && next === null && starts.length > 0) {
        starts.pop();
        keep();
        turn();
        return false;
      }
      keep();
      set(back, 'disabled', starts.length === 0);
      set(on, 'disabled', next === null);
      set(element, 'hidden', starts.length === 0 && next === null);
      return true;
    },
  };
}

/** What is said over rows that nobody confirmed. */
export const staleNotice = (answer, why) => {
  const behind = answer.headers.get('Raft-Staleness');
  const since = behind ? `, and it was last known to be current ${duration(Number(behind))} ago` : '';
  const [node, revision] = ['Raft-Node', 'Raft-Revision'].map(name => answer.headers.get(name));
  return notice(
    'warn',
    h('strong', {}, 'Possibly stale. '),
    `This is ${node}’s local replica at revision ${number(revision)}; ` +
      `no leader confirmed that it is the newest${since}: ${why}.`,
  );
};

/** What is said when a read failed. */
export const failureNotice = failure =>
  notice(
    'bad',
    h('strong', {}, failure instanceof Refusal ? failure.problem.title : 'No response'),
    `: ${visible(failure.message)}`,
  );

/** What is said when a write failed, or may have. */
export const refusalNotice = failure =>
  failure instanceof NoAnswer || failure.isUnknown
    ? notice(
        'warn',
        h('strong', {}, 'The outcome is unknown. '),
        `${sentenceOf(failure)} Check whether the change was applied before you retry.`,
      )
    : notice(
        'bad',
        h('p', {}, h('strong', {}, failure.problem?.title ?? 'Failed'), `: ${visible(failure.message)}`),
        failure.problem?.outcome === 'not-applied' && h('p', {}, 'Nothing was changed.'),
        failure.problem?.outcome === 'applied' && h('p', {}, 'The change was applied.'),
      );

/**
 * What a page with reads and writes needs: `said` goes below the heading, `signal` into each read, and `mount` returns
 * `end`.
 * Trouble with reading is said apart from the outcome of a write, and goes when a read succeeds. It is
 * brought into view unless the read was a repeat, which must not move the page under its reader.
 * A read that fails for a passing reason is repeated.
 */
export function lifetime() {
  const ending = new AbortController();
  const outcome = outcomeBox();
  const trouble = h('div', { 'aria-live': 'polite' });
  let [reading, isActing, isRepeating, told, retry] = [null, false, false, 0, 0];
  ending.signal.addEventListener('abort', () => clearTimeout(retry));
  const warn = what => {
    if (trouble.textContent !== (what?.textContent ?? '')) {
      trouble.replaceChildren(...(what ? [what] : []));
    }
  };
  const page = {
    said: [outcome, trouble],
    signal: ending.signal,
    end: () => ending.abort(),
    tell(...what) {
      told++;
      outcome.tell(...what);
    },
    /** Runs `work(signal)`, which may return a notice. A newer read ends the one before it. */
    async read(work) {
      reading?.abort();
      clearTimeout(retry);
      const own = (reading = new AbortController());
      const signal = AbortSignal.any([ending.signal, own.signal]);
      const [toldBefore, isAskedFor] = [told, !isRepeating];
      try {
        const remark = await work(signal);
        signal.throwIfAborted();
        warn(remark);
        // A read that began before a write says nothing about its outcome.
        if (told === toldBefore) {
          outcome.review();
        }
      } catch (failure) {
        if (!signal.aborted) {
          warn(failureNotice(failure));
          if (isAskedFor) {
            trouble.scrollIntoView({ block: 'nearest' });
          }
          if (isPassing(failure)) {
            retry = setTimeout(() => again(() => page.read(work)), RETRY_MS);
          }
        }
      } finally {
        reading = reading === own ? null : reading;
      }
    },
    /** Runs `work()`, one at a time, and says the sentence or notice that it returns. @returns whether it was done */
    write: work => act(work, refusalNotice),
    /** The same for an action that changes nothing, so that its failure leaves no outcome in doubt. */
    fetch: work => act(work, failureNotice),
    /** Calls `show` now, and again and again while the tab is seen and no read is under way. */
    repeat(show, period) {
      const timer = setInterval(() => {
        if (reading === null && !document.hidden) {
          again(show);
        }
      }, period);
      ending.signal.addEventListener('abort', () => clearInterval(timer));
      show();
    },
  };
  return page;

  function again(show) {
    isRepeating = true;
    show();
    isRepeating = false;
  }

  async function act(work, noticeOf) {
    if (isActing) {
      return false;
    }
    isActing = true;
    try {
      const done = await work();
      page.tell(...(done ? [asNotice(done)] : []));
      return true;
    } catch (failure) {
      page.tell(noticeOf(failure));
      return false;
    } finally {
      isActing = false;
    }
  }
}
