// One lock: its holder, and each waiter in the order in which they get it.

import { absent, pathOf, readFreshOrLocal, whole } from './api.js';
import { h } from './dom.js';
import { moment } from './format.js';
import { plain } from './json.js';
import { badge, crumbs, grid, hashOf, head, lifetime, named, staleNotice } from './parts.js';
import { may } from './rights.js';
import { visible } from './shell.js';

export const title = 'Lock';

export const leaseLink = id => (may('leases') ? h('a', { href: hashOf('leases', id) }, String(id)) : String(id));

/** @returns `lock`, which is null if it is free and guards nothing, and `stale` with its `answer` */
export async function readLock(name, signal) {
  const found = await readFreshOrLocal(pathOf('/v1/locks', name), signal).catch(absent);
  return { ...found, lock: found && plain(await whole(found.answer, 'text', signal)) };
}

export function mount(root, { parts }) {
  const name = parts.join('/');
  const page = lifetime();
  const list = grid(
    'Holder and waiters',
    [
      { name: 'Place', cell: ({ place }) => (place === 0 ? badge('holder', 'good') : `waiter ${place}`) },
      { name: 'Owner', class: 'wraps', cell: ({ owner }) => visible(owner) },
      { name: 'Since', cell: ({ since }) => moment(since) },
      { name: 'Lease', cell: ({ lease }) => leaseLink(lease) },
    ],
    ({ place }) => place,
  );
  root.append(
    crumbs(['Locks', '#/locks']),
    head(named(name), 'The waiters get the lock in this order. Revoking a waiter’s lease takes it out of the queue.'),
    ...page.said,
    list,
  );
  page.repeat(() => page.read(load), 2000);
  return page.end;

  async function load(signal) {
    const { lock, answer, stale } = await readLock(name, signal);
    const queue = lock?.owner === undefined ? [] : [lock, ...lock.waiters];
    list.show(
      queue.map((each, place) => ({ ...each, place })),
      'Nobody holds this lock.',
    );
    return stale && staleNotice(answer, stale);
  }
}
