// What ends with a lease. Its response names the locks that it holds and those that it waits for alike.

import { absent, exact, pathOf } from './api.js';
import { many, short } from './format.js';

/**
 * @param most how many locks to look up, at a request each
 * @returns the lease, with the names of those locks in `holds` and `waitsFor`; null if it has ended
 */
export async function readLease(id, signal, most = Infinity) {
  const lease = await exact('GET', pathOf('/v1/leases', String(id)), { signal }).catch(absent);
  if (lease === null) {
    return null;
  }
  const names = lease.locks.slice(0, most);
  const waits = await Promise.all(names.map(name => isWaiting(id, name, signal)));
  signal.throwIfAborted();
  return { ...lease, holds: names.filter((_, at) => !waits[at]), waitsFor: names.filter((_, at) => waits[at]) };
}

/** A lock that can't be read counts as held, which is the greater loss. */
async function isWaiting(id, name, signal) {
  try {
    const { waiters } = await exact('GET', pathOf('/v1/locks', name), { signal });
    return waiters.some(waiter => String(waiter.lease) === String(id));
  } catch {
    return false;
  }
}

/** The sentences of the question before a revoke. `lease` is undefined if it could not be read. */
export function lossOf(lease) {
  if (!lease) {
    return [lease === null ? 'This lease has ended meanwhile.' : 'This ends the lease and removes its rows and locks.'];
  }
  const { rows, more, holds, waitsFor } = lease;
  return [
    `This ends the lease and removes ${more ? 'more than ' : ''}${many(rows.length, 'row')} and ` +
      `${many(holds.length, 'lock')}.`,
    holds.length > 0 && `It holds ${short(holds.join(', '), 300)}. The next in the queue gets each lock.`,
    waitsFor.length > 0 && `It waits for ${short(waitsFor.join(', '), 300)}, and loses its place in the queue.`,
  ];
}
