// One subscription: its definition, its dead letters, and a replay.

import { absent, exact, refusal, send, whole } from './api.js';
import { linkTo } from './cells.js';
import { confirm } from './dialog.js';
import { field, h, notice, set } from './dom.js';
import { editor } from './editor.js';
import { moment, number } from './format.js';
import { pretty, tree } from './json.js';
import { button, crumbs, form, grid, head, input, lifetime, pager } from './parts.js';
import { visible } from './shell.js';
import { statusGrid, subscriptionPath } from './subscriptions.js';
import { secretNotice } from './tokens.js';

const EXAMPLE = '{"table":"kv","on":["insert","update","delete"]}';

export const title = 'Subscription';

export function mount(root, { parts: [stated] }) {
  const name = stated || null;
  const page = lifetime();
  const called = input('subscription-name', { required: true });
  const from = input('replay-from', { required: true, pattern: '\\s*([0-9]+|now)\\s*' });
  const code = editor('definition', 'Definition, as JSON');
  const [status, pages] = [statusGrid(page, show), pager(show)];
  const dead = grid(
    'Dead letters',
    [
      { name: 'Row', class: 'wraps', cell: ({ id, event }) => (event?.table ? linkTo(event.table, event) : id) },
      {
        name: 'Change',
        cell: ({ event }) =>
          event?.op ? `${event.expired ? 'expire' : event.op}, revision ${number(event.revision)}` : '–',
      },
      { name: 'Why', class: 'wraps', cell: each => visible(each.why ?? '–') },
      { name: 'Given up', cell: each => moment(each.at) },
      { name: 'Attempts', class: 'number', cell: each => number(each.attempts) },
    ],
    each => each.id,
  );
  const deadActs = h(
    'div',
    { class: 'buttons', hidden: true },
    button('Deliver them again', () =>
      change('POST', '/replay', '{"dead":true}', 'The dead letters are delivered again.'),
    ),
    button('Discard them …', discard, { class: 'danger' }),
  );
  const sheet = form(
    'editor panel',
    save,
    !name && field('Name', called),
    code.element,
    h(
      'p',
      { class: 'hint' },
      'Workers take the events, unless it has "push": { "url": … }. ',
      name && 'The value of a header is hidden, and shows as null. Saving keeps it, unless you remove or replace it.',
    ),
    h(
      'div',
      { class: 'buttons' },
      h('button', { type: 'submit', class: 'primary' }, name ? 'Save the definition' : 'Create'),
    ),
  );
  root.append(
    crumbs(['Subscriptions', '#/subscriptions']),
    head(name ? visible(name) : 'New subscription'),
    ...page.said,
  );

  // The definition that the editor is based on.
  let base = name ? null : EXAMPLE;
  if (name) {
    root.append(
      status,
      h('div', { class: 'below' }, h('h2', {}, 'Dead letters'), deadActs),
      dead,
      pages.element,
      sheet,
      h(
        'section',
        { class: 'panel' },
        h('h2', {}, 'Replay'),
        form(
          'controls even',
          replay,
          field('From revision', from, '0 sends every row; “now” skips all pending events'),
          h('div', { class: 'buttons' }, h('button', { type: 'submit' }, 'Replay …')),
        ),
      ),
    );
    page.repeat(show, 2000);
  } else {
    root.append(sheet);
    code.set(pretty(base));
  }
  page.end.isDirty = () => base !== null && code.area.value !== pretty(base);
  return page.end;

  async function definitionOf(subscription, signal) {
    const answer = await send('GET', subscriptionPath(subscription), { signal }).catch(absent);
    return answer && tree(await whole(answer, 'text', signal)).members.get('definition').text;
  }

  function show() {
    return page.read(async signal => {
      const found = await exact('GET', subscriptionPath(name), { signal }).catch(absent);
      status.show(found ? [found] : [], 'There is no such subscription.');
      const after = pages.at === null ? '' : `&after=${encodeURIComponent(pages.at)}`;
      const letters =
        found?.dead > 0
          ? await exact('GET', `${subscriptionPath(name)}/dead?limit=20${after}`, { signal })
          : { items: [] };
      dead.show(letters.items, 'There are no dead letters.');
      pages.show(letters.next);
      set(deadActs, 'hidden', !(found?.dead > 0));
      if (found && base === null) {
        base = await definitionOf(name, signal);
        code.set(pretty(base ?? ''));
      }
    });
  }

  async function save() {
    const subscription = name ?? called.value.trim();
    if (!code.isSound()) {
      return;
    }
    await page.write(async () => {
      const now = await definitionOf(subscription);
      if (!name && now !== null) {
        throw refusal('The name is taken', `there is a subscription ${subscription} already`);
      }
      if (name && now !== base) {
        return notice(
          'bad',
          h('p', {}, h('strong', {}, 'Changed meanwhile. '), 'Your changes were not saved.'),
          h(
            'div',
            { class: 'buttons' },
            button('Take theirs, drop mine', () => {
              base = null;
              page.tell();
              show();
            }),
          ),
        );
      }
      const { secret } = await exact('PUT', subscriptionPath(subscription), { body: code.area.value });
      base = null;
      const done = `${name ? 'Saved' : 'Created'} ${subscription}.`;
      return secret ? secretNotice(`${done} This secret signs its webhooks.`, secret) : done;
    });
    if (name) {
      await show();
    }
  }

  async function change(method, verb, body, done) {
    await page.write(async () => {
      await exact(method, subscriptionPath(name) + verb, { body });
      return done;
    });
    pages.reset();
    await show();
  }

  async function discard() {
    if (
      await confirm(`Discard the dead letters of ${name}?`, ['These events are never delivered.'], 'Discard them', {
        danger: true,
      })
    ) {
      await change('DELETE', '/dead', undefined, 'Discarded the dead letters.');
    }
  }

  async function replay() {
    const start = from.value.trim();
    const where = start === 'now' ? 'now on' : `revision ${start}`;
    if (
      await confirm(
        `Replay ${name} from ${where}?`,
        ['Events before that are skipped. Later events are delivered, even if they were delivered before.'],
        'Replay',
        { danger: true },
      )
    ) {
      await change(
        'POST',
        '/replay',
        `{"from":${start === 'now' ? '"now"' : BigInt(start)}}`,
        `${name} continues from ${where}.`,
      );
    }
  }
}
