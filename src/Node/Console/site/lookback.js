// Where the change feed begins if no revision is given. Revisions count the changes of all tables, so a filter needs to
// look further back to show as much.

import { exact } from './api.js';

export const RECENT = 100;

/** The search ends with so many transactions, or so many revisions back. */
const [ENOUGH, FURTHEST] = [20, 100_000];

/** @param filter the feed's parameters, without `from` */
export async function recentStart(filter, newest, signal) {
  for (let span = RECENT; ; span *= 10) {
    const from = Math.max(1, newest + 1 - span);
    if (filter.size === 0 || from === 1 || span >= FURTHEST) {
      return from;
    }
    try {
      const path = `/v1/changes?${filter}&from=${from}&consistency=local&wait=1ms`;
      const { events = [], next = Infinity } = await exact('GET', path, {
        signal,
        headers: { Accept: 'application/json' },
      });
      // A batch that ends early is full.
      if (events.length >= ENOUGH || next <= newest) {
        return from;
      }
    } catch {
      // The feed itself meets the same error, such as compacted history, and deals with it.
      signal.throwIfAborted();
      return from;
    }
  }
}
