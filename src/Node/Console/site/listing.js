// A page of a table's rows, flat or with folders.

import { get, readFreshOrLocal, rowsPath, whole } from './api.js';
import { plain, tree } from './json.js';

const LIMIT = 50;

function pathOf({ table, filters, index, sort }, parameters) {
  const query = new URLSearchParams(Object.entries({ index, sort, ...parameters }).filter(([, value]) => value));
  filters.forEach(filter => query.append('where', filter));
  return `${rowsPath(table)}?${query}`;
}

/** How many rows a search has, in all folders. */
export const countRows = async (asked, options) =>
  (await get(pathOf(asked, { prefix: asked.prefix, count: true }), options)).count;

/**
 * @param after `next` of the page before; null for the first
 * @returns `entries` (a `folder`, or a row whose `node` is its value's tree), `next`, `revision`, and `stale` with its
 *   `answer`
 */
export async function listPage(asked, after, signal) {
  const { prefix, hasFolders, isDescending, limit = LIMIT } = asked;
  const path = pathOf(asked, { prefix, separator: hasFolders && '/', order: isDescending && 'desc', limit, after });
  const { answer, stale } = await readFreshOrLocal(path, signal);
  const text = await whole(answer, 'text', signal);
  const { items, next, revision } = plain(text);
  const nodes = tree(text).members.get('items').items;
  const entries = items.map((item, at) => ({ ...item, node: nodes[at].members.get('value') }));
  return { entries, next, revision, stale, answer };
}
