// The change feed, live: what each transaction did to which row.

import { keepInAddress } from './address.js';
import { NoAnswer, Refusal, send } from './api.js';
import { scopeLinks } from './catalog.js';
import { field, h, keyed, notice, setText } from './dom.js';
import { eventItem } from './events.js';
import { many, number } from './format.js';
import { read } from './json.js';
import { RECENT, recentStart } from './lookback.js';
import { outcomeBox } from './notices.js';
import { button, head } from './parts.js';
import { narrowed, readScopes } from './rights.js';
import { visible } from './shell.js';

const KEPT = 300;
const RECHECK_MS = 2000;

export const title = 'Changes';

export function mount(root, { query }) {
  const from = h('input', {
    id: 'from',
    inputmode: 'numeric',
    pattern: '[0-9]*',
    value: query.get('from') ?? '',
    placeholder: 'recent changes',
    autocomplete: 'off',
  });
  const table = h('input', {
    id: 'feed-table',
    value: query.get('table') ?? '',
    placeholder: 'all',
    autocomplete: 'off',
    spellcheck: 'false',
  });
  const prefix = h('input', {
    id: 'feed-prefix',
    value: query.get('prefix') ?? '',
    placeholder: 'all',
    autocomplete: 'off',
    spellcheck: 'false',
  });
  const hidden = query.get('hide')?.split(',') ?? [];
  const kinds = ['insert', 'update', 'delete'].map(name =>
    h(
      'label',
      { class: 'inline' },
      h('input', { type: 'checkbox', name, checked: !hidden.includes(name) }),
      ` ${name}`,
    ),
  );
  const toggle = h(
    'button',
    { type: 'button', class: 'primary', id: 'toggle', onclick: () => (running ? pause() : resume()) },
    'Pause',
  );
  const clear = h(
    'button',
    {
      type: 'button',
      onclick: () => {
        events.splice(0);
        render();
      },
    },
    'Clear',
  );
  const status = h('p', { class: 'status', role: 'status', id: 'feed-status' });
  const count = h('p', { class: 'muted' });
  const said = outcomeBox();
  const list = h('ol', { class: 'events', 'aria-label': 'Changes, the newest first' });
  const earlier = button('', lookFurther, { hidden: true });
  root.append(
    head(title, 'What each transaction did to which row, as it happens.'),
    h(
      'form',
      { class: 'controls', onsubmit: event => event.preventDefault() },
      field('Table', table),
      field('Keys that begin with', prefix),
      field('From revision', from, '0 sends every row first'),
      h('fieldset', {}, h('legend', {}, 'Kinds'), kinds),
      h('div', { class: 'buttons' }, toggle, clear),
    ),
    scopeLinks(readScopes(), scope => `#/changes?${new URLSearchParams({ table: scope.table, prefix: scope.prefix })}`),
    status,
    said,
    count,
    list,
    h('div', { class: 'buttons' }, earlier),
  );

  const events = [];
  let recheck = 0;
  // The first revision that the list covers, and the node's newest when the feed was opened.
  let [first, newest] = [null, 0];
  let looksBack = !from.value;
  let [running, cursor, session, seen, frame] = [null, query.get('from') || null, null, 0, 0];
  [table, prefix, from, ...kinds.map(each => each.firstElementChild)].forEach(input =>
    input.addEventListener('change', restart),
  );
  narrow();
  resume();
  return pause;

  /** A limited token must name its rows. */
  function narrow() {
    table.value ||= readScopes()[0]?.table ?? '';
    prefix.value = narrowed(table.value, prefix.value);
  }

  function lookFurther() {
    from.value = Math.max(1, first - Math.max(RECENT, newest - first));
    restart();
  }

  /** Other rows are meant: what was shown is no part of it. */
  function restart() {
    narrow();
    first = null;
    const hide = kinds.map(each => each.firstElementChild).flatMap(box => (box.checked ? [] : box.name));
    keepInAddress({ table: table.value, prefix: prefix.value, from: from.value, hide: hide.join(',') });
    [cursor, session, looksBack, seen] = [from.value || null, null, !from.value, 0];
    events.splice(0);
    render();
    pause();
    resume();
  }

  function pause() {
    running?.abort();
    running = null;
    said.tell();
    setText(toggle, 'Resume');
    tell('Paused');
  }

  function resume() {
    said.tell();
    if (!kinds.some(each => each.firstElementChild.checked)) {
      tell('Paused: no kind of change is chosen');
      setText(toggle, 'Resume');
      return;
    }
    running = new AbortController();
    setText(toggle, 'Pause');
    followOn(running.signal);
  }

  function tell(what) {
    setText(status, `${what}${cursor === null ? '' : `; continues at revision ${number(Number(cursor))}`}.`);
  }

  async function followOn(signal) {
    for (let wait = 500; !signal.aborted; wait = Math.min(10_000, wait * 2)) {
      try {
        await stream(signal, () => {
          wait = 500;
        });
        tell('The node closed the feed; reconnecting');
      } catch (failure) {
        if (signal.aborted) {
          return;
        }
        if (looksBack && failure.problem?.oldestRevision > Number(cursor)) {
          cursor = String(failure.problem.oldestRevision);
          continue;
        }
        if (failure instanceof Refusal && !failure.problem.retryable) {
          refuse(failure);
          return;
        }
        tell(failure instanceof NoAnswer ? 'Disconnected; trying again' : `${failure.message}; trying again`);
      }
      await new Promise(done => {
        setTimeout(done, wait);
      });
    }
  }

  /** A cursor that is no good any more is said to be so, with the way on. */
  function refuse(failure) {
    pause();
    const oldest = failure.problem.oldestRevision;
    const goOn = next => () => {
      [cursor, session, looksBack] = [next, null, false];
      from.value = next ?? '';
      keepInAddress({ from: next });
      first = null;
      resume();
    };
    said.tell(
      notice(
        'bad',
        h('p', {}, h('strong', {}, failure.problem.title), `: ${failure.message}`),
        h(
          'div',
          { class: 'buttons' },
          oldest !== undefined &&
            h('button', { type: 'button', onclick: goOn(String(oldest)) }, `Begin at revision ${number(oldest)}`),
          h('button', { type: 'button', onclick: goOn('0') }, 'Begin with all rows'),
          h('button', { type: 'button', onclick: goOn(null) }, 'Begin now'),
        ),
      ),
    );
  }

  async function stream(signal, alive) {
    const asked = new URLSearchParams();
    const wanted = kinds
      .map(each => each.firstElementChild)
      .filter(each => each.checked)
      .map(each => each.name);
    Object.entries({
      table: table.value,
      prefix: prefix.value,
      from: cursor,
      op: wanted.length > 0 && wanted.length < 3 ? wanted.join(',') : null,
    }).forEach(([name, value]) => value && asked.set(name, value));
    // The session names the history that the cursor is of: in another one the node refuses it.
    const answer = await send('GET', `/v1/changes?${asked}`, {
      signal,
      patience: 0,
      headers: { Accept: 'application/x-ndjson', ...(session && { 'Raft-Session': session }) },
    });
    if (looksBack && cursor === null) {
      // Only a response tells the newest revision.
      await answer.body.cancel();
      cursor = String(await recentStart(asked, Number(answer.headers.get('Raft-Revision')), signal));
      await stream(signal, alive);
      return;
    }
    looksBack = false;
    noteAbsence(asked.get('table'), answer, signal);
    session ??= answer.headers.get('Raft-Session');
    newest = Number(answer.headers.get('Raft-Revision'));
    cursor ??= String(newest + 1);
    first ??= Number(cursor);
    render();
    tell(`Following ${answer.headers.get('Raft-Node')}`);
    const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
    let rest = '';
    for (;;) {
      const { value, done } = await reader.read().catch(failure => {
        throw signal.aborted ? failure : new NoAnswer(failure.message);
      });
      if (done) {
        return;
      }
      alive();
      const lines = (rest + value).split('\n');
      rest = lines.pop();
      for (const line of lines.filter(Boolean)) {
        take(line);
        signal.throwIfAborted();
      }
      tell(`Following ${answer.headers.get('Raft-Node')}`);
    }
  }

  /** A feed waits for a table that does not exist, and sends nothing when it is created, so the page asks again. */
  function noteAbsence(name, answer, signal) {
    clearTimeout(recheck);
    if (!answer.headers.has('Raft-Table-Absent')) {
      said.tell();
      return;
    }
    if (!said.hasChildNodes()) {
      said.tell(notice('warn', `There is no table ${visible(name)}. Its changes appear here once it is created.`));
    }
    recheck = setTimeout(async () => {
      const path = `/v1/changes?${new URLSearchParams({ table: name, prefix: prefix.value })}`;
      const now = await send('HEAD', path, { signal }).catch(() => answer);
      if (!signal.aborted) {
        noteAbsence(name, now, signal);
      }
    }, RECHECK_MS);
  }

  function take(line) {
    const event = read(line);
    if (event.event === 'progress') {
      cursor = String(Math.max(Number(cursor), event.revision + 1));
    } else if (event.event === 'closed') {
      cursor = String(event.next);
      tell(`The node closed the feed: ${event.detail}`);
    } else if (event.event === 'error') {
      throw new Refusal(event.status, event, new Headers());
    } else {
      const isRows = event.changes.some(change => change.op === 'snapshot');
      // Rows that are sent first come in many events of one revision: only all of them together are a place to go on.
      cursor = isRows ? cursor : String(event.revision + 1);
      events.unshift({ ...event, id: ++seen });
      events.splice(KEPT);
      frame ||= requestAnimationFrame(render);
      // Whoever names a revision wants to read on from there, and later transactions would push those off the list.
      if (from.value && !isRows && event.revision < newest && seen % KEPT === 0) {
        pause();
        said.tell(notice('', `The list holds ${number(KEPT)} transactions. Resume shows those that follow.`));
      }
    }
  }

  function render() {
    frame = 0;
    setText(
      count,
      events.length === 0
        ? 'No changes yet.'
        : `${many(events.length, 'transaction')} shown, of ${number(seen)} received. The newest is first.`,
    );
    keyed(list, events, event => event.id, eventItem);
    earlier.hidden = !(first > 1);
    setText(earlier, `Look before revision ${number(first)}`);
  }
}
