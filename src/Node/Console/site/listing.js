// A page of a table's rows, flat or with folders. The API knows no folders, so this skips from one to the next.

import { get, readFreshOrLocal, rowsPath, send, whole } from './api.js';
import { plain, tree } from './json.js';

const LIMIT = 50;

/** The first text behind all that begin with this one; empty if there is none. UTF-8 sorts as code points do. */
function behind(prefix) {
  const points = [...prefix.replace(/\u{10ffff}+$/u, '')].map(letter => letter.codePointAt(0));
  const last = points.pop();
  return last === undefined ? '' : String.fromCodePoint(...points, last === 0xd7ff ? 0xe000 : last + 1);
}

function pathOf({ table, filters, index }, parameters) {
  const query = new URLSearchParams(Object.entries({ index, ...parameters }).filter(([, value]) => value));
  filters.forEach(filter => query.append('where', filter));
  return `${rowsPath(table)}?${query}`;
}

/** How many rows a search has, in all folders. */
export const countRows = async (asked, options) =>
  (await get(pathOf(asked, { prefix: asked.prefix, count: true }), options)).count;

/**
 * @param from `next` of the page before; null for the first
 * @returns `entries` ({ folder } or a row, whose `node` is its value's tree), `next`, `revision`, and `stale` with its
 *   `answer`
 */
export async function listPage(asked, from, signal) {
  const { prefix, hasFolders, hasRevisions, isDescending, limit = LIMIT } = asked;
  const page = { entries: [], next: null, revision: from?.revision, stale: null };

  async function ask(parameters) {
    const path = pathOf(asked, { limit, order: isDescending && 'desc', ...parameters });
    // Without a leader, each request for fresh rows would wait anew.
    const { answer, stale } = page.stale
      ? { answer: await send('GET', `${path}&consistency=local`, { signal }) }
      : await readFreshOrLocal(path, signal);
    const text = await whole(answer, 'text', signal);
    const found = plain(text);
    Object.assign(page, { revision: page.revision ?? found.revision }, stale && { answer, stale });
    tree(text)
      .members.get('items')
      .items.forEach((item, at) => {
        found.items[at].node = item.members.get('value');
      });
    return found;
  }

  if (!hasFolders) {
    const { items, next } = await ask({ prefix, after: from?.after });
    return Object.assign(page, { entries: items, next: next ? { after: next, revision: page.revision } : null });
  }

  const folderOf = ({ key, key64 }) => {
    const folder = key.slice(0, key.indexOf('/', prefix.length) + 1);
    return folder === '' || (key64 && folder.includes('\ufffd')) ? null : folder;
  };
  const range = start => ({ start, end: behind(prefix), rev: hasRevisions && page.revision });
  let place = from ?? { start: prefix };
  for (let asks = 0; place && page.entries.length < LIMIT && asks < LIMIT; asks++) {
    // Values are fetched only where there are rows to show.
    let found = place.after ? null : await ask({ ...range(place.start), keys: true });
    if (found === null || found.items.length === 0 || found.items.some(item => folderOf(item) === null)) {
      found = await ask({ ...range(place.start), after: place.after });
    }
    for (const item of found.items) {
      const folder = folderOf(item);
      if (folder === null || folder !== page.entries.at(-1)?.folder) {
        page.entries.push(folder === null ? item : { folder });
      }
    }
    const last = found.items.length > 0 ? folderOf(found.items.at(-1)) : null;
    const on = last === null ? { start: place.start, after: found.next } : { start: behind(last) };
    place = found.next ? { ...on, revision: page.revision } : null;
  }
  return Object.assign(page, { next: place });
}
