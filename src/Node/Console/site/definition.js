// A table's definition. Other clients change it, so it is read for each use and never kept.

import { get, readFreshOrLocal, tablePath, whole } from './api.js';
import { state } from './watch.js';

/** Without a leader, this node's copy is taken at once: leaderless tables must not wait for an election. */
export async function readDefinition(table, signal) {
  if (state.survey && !state.leader) {
    return get(`${tablePath(table)}?consistency=local`, { signal });
  }
  const { answer } = await readFreshOrLocal(tablePath(table), signal);
  return JSON.parse(await whole(answer, 'text', signal));
}
