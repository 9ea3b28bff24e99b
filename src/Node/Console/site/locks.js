// Who holds which lock, who waits for it, and what it guards.

import { keepInAddress } from './address.js';
import { exact, newKey, pathOf, readFreshOrLocal, whole } from './api.js';
import { scopeLinks } from './catalog.js';
import { confirm } from './dialog.js';
import { command, field, h } from './dom.js';
import { many, moment } from './format.js';
import { plain } from './json.js';
import { leaseLink, readLock } from './lock.js';
import { action, form, grid, hashOf, head, input, lifetime, muted, named, pager, staleNotice } from './parts.js';
import { lockScopes, mayRelease, narrowedLocks } from './rights.js';
import { raftctl, visible } from './shell.js';

/** The list has only the number of waiters, so their names cost a request for each lock. */
const [LOCKS_WITH_NAMES, NAMES] = [20, 5];

export const title = 'Locks';

export function mount(root, { query }) {
  const page = lifetime();
  const prefix = input('lock-prefix', { type: 'search', value: narrowedLocks(query.get('prefix') ?? '') });
  const pages = pager(show);
  const list = grid(
    'Locks',
    [
      { name: 'Lock', class: 'wraps', cell: lock => h('a', { href: hashOf('lock', lock.name) }, named(lock.name)) },
      { name: 'Held by', class: 'wraps', cell: lock => (isHeld(lock) ? visible(lock.owner) : muted('nobody')) },
      { name: 'Since', cell: lock => moment(lock.since) },
      { name: 'Lease', cell: lock => (lock.lease ? leaseLink(lock.lease) : '–') },
      {
        name: 'Guards',
        class: 'wraps',
        cell: lock => visible(lock.guard.map(each => `${each.table} ${each.prefix}`).join(', ')) || '–',
      },
      { name: 'Fence', class: 'number', cell: lock => String(lock.fence ?? '–') },
      { name: 'Waiting', class: 'wraps', cell: waitersOf },
      {
        name: 'Actions',
        class: 'acts',
        cell: lock =>
          mayRelease(lock.name) &&
          (isHeld(lock)
            ? action('Release …', lock.name, () => release(lock), true)
            : action('Drop the guard …', lock.name, () => unguard(lock), true)),
      },
    ],
    lock => `${lock.fence} ${lock.name}`,
  );
  let asked = prefix.value;
  root.append(
    head(title, 'The locks that are held, and free ones that guard rows.'),
    form(
      'controls even',
      () => {
        asked = prefix.value = narrowedLocks(prefix.value);
        keepInAddress({ prefix: asked });
        pages.reset();
        show();
      },
      field('Names that begin with', prefix),
      h('div', { class: 'buttons' }, h('button', { type: 'submit' }, 'Show')),
    ),
    scopeLinks(lockScopes(), scope => `#/locks?${new URLSearchParams({ prefix: scope.prefix })}`),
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
      const contended = found.items.filter(lock => lock.waiting > 0).slice(0, LOCKS_WITH_NAMES);
      await Promise.all(
        contended.map(async lock => {
          lock.waiters = (await readLock(lock.name, signal).catch(() => null))?.lock?.waiters;
        }),
      );
      signal.throwIfAborted();
      if (pages.show(found.next, found.items.length)) {
        list.show(
          found.items,
          asked ? `No lock’s name begins with “${visible(asked)}”.` : 'No lock is held, and none guards any rows.',
          ['Take one with ', command('raftctl lock NAME -- COMMAND')],
        );
      }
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

function waitersOf({ name, waiting, waiters = [] }) {
  const names = waiters.slice(0, NAMES).map(waiter => visible(waiter.owner));
  const rest = (waiters.length || waiting) - names.length;
  const text = names.length === 0 ? many(rest, 'client') : names.join(', ') + (rest > 0 ? ` and ${rest} more` : '');
  return waiting > 0 ? h('a', { href: hashOf('lock', name) }, text) : muted('nobody');
}

const isHeld = lock => typeof lock.owner === 'string';
