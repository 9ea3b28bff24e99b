// One subscription: its definition, its dead letters, and a replay.

import { absent, exact, refusal, send, whole } from './api.js';
import { confirm } from './dialog.js';
import { field, h, notice, set, setText } from './dom.js';
import { draftOf, savedNotice } from './drafts.js';
import { editor } from './editor.js';
import { plain, pretty, tree } from './json.js';
import { deadLetters } from './letters.js';
import { button, crumbs, form, head, input, lifetime } from './parts.js';
import { mayManage, readScopes } from './rights.js';
import { secretsBox } from './secrets.js';
import { visible } from './shell.js';
import { statusGrid, subscriptionPath } from './subscriptions.js';

/** A new definition, for rows that the caller may read. */
function example() {
  const { table = 'kv', prefix } = readScopes()[0] ?? {};
  return JSON.stringify({ table, prefix: prefix || undefined, on: ['insert', 'update', 'delete'] });
}

const definitionIn = text => text && tree(text).members.get('definition').text;

export const title = 'Subscription';

export function mount(root, { parts: [stated] }) {
  const name = stated || null;
  const page = lifetime();
  const secrets = secretsBox();
  const called = input('subscription-name', { required: true, oninput: nameButton });
  const from = input('replay-from', { required: true, pattern: '\\s*([0-9]+|now)\\s*' });
  const code = editor('definition', 'Definition, as JSON');
  const status = statusGrid(page, show);
  const letters = name && deadLetters(name, page, show);
  const submit = h('button', { type: 'submit', class: 'primary' });
  const replayPanel = h(
    'section',
    { class: 'panel' },
    h('h2', {}, 'Replay'),
    form(
      'controls even',
      replay,
      field('From revision', from, '0 sends every row; “now” skips all pending events'),
      h('div', { class: 'buttons' }, h('button', { type: 'submit' }, 'Replay …')),
    ),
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
    h('div', { class: 'buttons' }, submit),
  );
  root.append(
    crumbs(['Subscriptions', '#/subscriptions']),
    head(name ? visible(name) : 'New subscription'),
    ...page.said,
    secrets,
  );

  // The subscription and the definition that the next save replaces.
  let [stored, base] = [name, null];
  nameButton();
  if (name) {
    root.append(status, ...letters.elements, sheet, replayPanel);
    page.repeat(show, 2000);
  } else {
    root.append(sheet);
    code.set(pretty(example()));
  }
  const draft = draftOf(sheet);
  return page.end;

  function nameButton() {
    setText(submit, (name ?? called.value.trim()) === stored ? 'Save the definition' : 'Create');
  }

  /** @returns the response as text, so that no digit is lost; null if there is no such subscription */
  async function read(subscription, signal) {
    const answer = await send('GET', subscriptionPath(subscription), { signal }).catch(absent);
    return answer && whole(answer, 'text', signal);
  }

  function fill(definition) {
    base = definition;
    code.set(pretty(base ?? ''));
  }

  function show() {
    return page.read(async signal => {
      const text = await read(name, signal);
      const [found, definition] = [text && plain(text), definitionIn(text)];
      status.show(found ? [found] : [], 'There is no such subscription.');
      code.area.readOnly = found !== null && !mayManage(found);
      [submit, replayPanel].forEach(each => set(each, 'hidden', code.area.readOnly));
      if (found) {
        draft.follow(definition, () => fill(definition));
      }
      await letters.load(found, signal);
    });
  }

  async function save() {
    const subscription = name ?? called.value.trim();
    if (!code.isSound()) {
      return;
    }
    await page.write(async () => {
      const [body, saved] = [code.area.value, draft.sending()];
      const now = definitionIn(await read(subscription));
      if (subscription !== stored && now !== null) {
        throw refusal('The name is taken', `there is a subscription ${subscription} already`);
      }
      if (subscription === stored && now !== base) {
        return notice(
          'bad',
          h('p', {}, h('strong', {}, 'Changed meanwhile. '), 'Your changes were not saved.'),
          h(
            'div',
            { class: 'buttons' },
            button('Take theirs, drop mine', () => {
              fill(now);
              draft.settle();
              page.tell();
            }),
          ),
        );
      }
      const headers = { 'Content-Type': 'application/json' };
      const text = await whole(await send('PUT', subscriptionPath(subscription), { body, headers }), 'text');
      const { secret } = plain(text);
      if (secret) {
        secrets.show(subscription, `This secret signs the webhooks of ${subscription}.`, secret);
      }
      [stored, base] = [subscription, definitionIn(text)];
      nameButton();
      saved(() => name && fill(base));
      return savedNotice(`${now ? 'Saved' : 'Created'} ${subscription}.`, sheet, draft.isChanged);
    });
    if (name) {
      await show();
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
      await page.write(async () => {
        const body = `{"from":${start === 'now' ? '"now"' : BigInt(start)}}`;
        await exact('POST', `${subscriptionPath(name)}/replay`, { body });
        return `${name} continues from ${where}.`;
      });
      await show();
    }
  }
}
