// Who holds which lock, how many wait for it, and what it guards.

import { exact, newKey, pathOf, readFreshOrLocal, whole } from './api.js';
import { confirm } from './dialog.js';
import { command, field, h } from './dom.js';
import { many, moment } from './format.js';
import { plain } from './json.js';
import { action, form, grid, hashOf, head, input, lifetime, muted, named, pager, staleNotice } from './parts.js';
import { raftctl, visible } from './shell.js';

export const title = 'Locks';

export function mount(root) {
  const page = lifetime();
  const prefix = input('lock-prefix', { type: 'search' });
  const pages = pager(show);
  const list = grid(
    'Locks',
    [
      { name: 'Lock', class: 'wraps', cell: lock => named(lock.name) },
      { name: 'Held by', class: 'wraps', cell: lock => (isHeld(lock) ? visible(lock.owner) : muted('nobody')) },
      { name: 'Since', cell: lock => moment(lock.since) },
      {
        name: 'Lease',
        cell: lock => (lock.lease ? h('a', { href: hashOf('leases', lock.lease) }, String(lock.lease)) : '–'),
      },
      {
        name: 'Guards',
        class: 'wraps',
        cell: lock => visible(lock.guard.map(each => `${each.table} ${each.prefix}`).join(', ')) || '–',
      },
      { name: 'Fence', class: 'number', cell: lock => String(lock.fence ?? '–') },
      { name: 'Waiting', class: 'number', cell: lock => many(lock.waiting, 'client') },
      {
        name: 'Actions',
        class: 'acts',
        cell: lock =>
          isHeld(lock)
            ? action('Release …', lock.name, () => release(lock), true)
            : action('Drop the guard …', lock.name, () => unguard(lock), true),
      },
    ],
    lock => `${lock.fence} ${lock.name}`,
  );
  let asked = '';
  root.append(
    head(title, 'The locks that are held, and free ones that guard rows.'),
    form(
      'controls even',
      () => {
        asked = prefix.value;
        pages.reset();
        show();
      },
      field('Names that begin with', prefix),
      h('div', { class: 'buttons' }, h('button', { type: 'submit' }, 'Show')),
    ),
    ...page.said,
    list,
    pages.element,
  );
  page.repeat(show, 2000);
  return page.end;

  function show() {
    return page.read(async signal => {
      const { answer, stale } = await readFreshOrLocal(
        `/v1/locks?${new URLSearchParams({ prefix: asked, start: pages.at ?? '', limit: 100 })}`,
        signal,
      );
      const found = plain(await whole(answer, 'text', signal));
      list.show(
        found.items,
        asked ? `No lock’s name begins with “${visible(asked)}”.` : 'No lock is held, and none guards any rows.',
        ['Take one with ', command('raftctl lock NAME -- COMMAND')],
      );
      pages.show(found.next);
      return stale && staleNotice(answer, stale);
    });
  }

  /** The fence names this hold, so a later holder keeps the lock. */
  async function release({ name, owner, fence }) {
    if (
      await confirm(
        `Release ${name}?`,
        [`${owner} loses the lock, and the next in the queue gets it. Writes with its fence are rejected from then on.`],
        'Release it',
        { danger: true, run: raftctl(`lock release --fence ${fence}`, name) },
      )
    ) {
      await end(name, `fence=${fence}`, ({ released }) =>
        released ? `Released ${name}.` : `${owner} no longer held ${name}. Nothing was changed.`,
      );
    }
  }

  async function unguard({ name, fence }) {
    if (
      await confirm(`Drop the guard of ${name}?`, ['Everybody may then write the rows that it guards.'], 'Drop it', {
        danger: true,
      })
    ) {
      await end(name, `fence=${fence}&guard=drop`, () => `Dropped the guard of ${name}.`);
    }
  }

  async function end(name, query, say) {
    await page.write(async () =>
      say(await exact('DELETE', `${pathOf('/v1/locks', name)}?${query}`, { headers: { 'Idempotency-Key': newKey() } })),
    );
    await show();
  }
}

const isHeld = lock => typeof lock.owner === 'string';
