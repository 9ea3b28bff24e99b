// Subscriptions: how far each is behind, and why its deliveries fail.

import { exact, pathOf } from './api.js';
import { confirm } from './dialog.js';
import { h } from './dom.js';
import { age, many, number } from './format.js';
import { whileTrue } from './notices.js';
import { action, badge, grid, hashOf, head, lifetime, muted, named } from './parts.js';
import { may, mayManage } from './rights.js';
import { raftctl, visible } from './shell.js';

export const title = 'Subscriptions';

export const subscriptionPath = name => pathOf('/v1/subscriptions', name);

export function mount(root) {
  const page = lifetime();
  const list = statusGrid(page, show);
  root.append(
    head(
      title,
      'Each one delivers changes to workers or to a webhook, and tracks its progress.' +
        (may('admin') ? '' : ' Your token sees only those whose rows it may read, and no webhooks.'),
      h('a', { class: 'button primary', href: '#/subscription' }, 'New subscription'),
    ),
    ...page.said,
    list,
  );
  page.repeat(show, 2000);
  return page.end;

  function show() {
    return page.read(async signal =>
      list.show(
        (await exact('GET', '/v1/subscriptions', { signal })).items,
        may('admin') ? 'There is no subscription yet.' : 'There is no subscription that your token may see.',
      ),
    );
  }
}

/** Subscriptions with their buttons; `show` is called after each action. */
export function statusGrid(page, show) {
  const list = grid(
    'Subscriptions',
    [
      { name: 'Subscription', cell: ({ name }) => h('a', { class: 'key', href: hashOf('subscription', name) }, name) },
      { name: 'State', class: 'wraps', cell: stateOf },
      {
        name: 'Rows',
        class: 'wraps',
        cell: ({ definition: { table, prefix } }) => named([table ?? 'all tables', prefix].filter(Boolean).join(' ')),
      },
      {
        name: 'To',
        class: 'wraps',
        cell: ({ definition: { push } }) =>
          push ? visible(push.url.replace(/^\w+:\/\/([^/?]*).*/s, '$1')) : muted('workers'),
      },
      {
        name: 'Behind',
        class: 'number',
        cell: ({ lag }) =>
          lag.revisions > 0 ? `${many(lag.revisions, 'revision')}, ${age(lag.seconds * 1000)}` : muted('no'),
      },
      { name: 'Retrying', class: 'number', cell: each => number(each.retrying) },
      {
        name: 'Dead',
        class: 'number',
        cell: ({ dead, replaying }) => [number(dead), replaying > 0 && muted(`, ${number(replaying)} queued`)],
      },
      { name: 'Actions', class: 'acts', cell: each => mayManage(each) && actionsOf(each) },
    ],
    each => each.name,
  );
  return list;

  function actionsOf({ name, state }) {
    return [
      state === 'active' && action('Pause', name, () => send('POST', name, '/pause', `Paused ${name}.`, 'paused')),
      state === 'paused' && action('Resume', name, () => send('POST', name, '/resume', `Resumed ${name}.`, 'active')),
      action('Delete …', name, () => remove(name), true),
    ];
  }

  /** @param state the one that the action leads to; undefined for a delete */
  async function send(method, name, verb, done, state) {
    await page.write(async () => {
      await exact(method, subscriptionPath(name) + verb);
      return whileTrue(done, () => list.items.find(each => each.name === name)?.state === state);
    });
    await show();
  }

  async function remove(name) {
    if (
      await confirm(
        `Delete the subscription ${name}?`,
        ['Its position and its dead letters are deleted. Pending events are never delivered.'],
        'Delete it',
        { danger: true, run: raftctl('subscription delete', name) },
      )
    ) {
      await send('DELETE', name, '', `Deleted ${name}.`);
    }
  }
}

function stateOf({ state, reason, failingSeconds, lastFailure }) {
  const isFailing = state === 'active' && failingSeconds !== undefined;
  const why = reason ?? (isFailing ? lastFailure : null);
  return [
    isFailing ? badge('failing', 'warn') : badge(state, { active: 'good', lost: 'bad' }[state]),
    why && muted(` ${visible(why)}`),
  ];
}
