// The tables and rows that the caller can see. A limited token may not list tables, so its own are read one by one.

import { absent, readFreshOrLocal, send, tablePath, whole } from './api.js';
import { linkOf, rowsLink } from './cells.js';
import { h } from './dom.js';
import { plain } from './json.js';
import { isLimited, ownTables } from './rights.js';
import { visible } from './shell.js';

const readLocal = async (path, signal) => ({ answer: await send('GET', `${path}?consistency=local`, { signal }) });

/** @returns `items`, and `stale` with its `answer` as `readFreshOrLocal` has them */
export async function readTables(signal, read = readFreshOrLocal) {
  const json = async path => {
    const found = await read(path, signal);
    return { ...found, body: plain(await whole(found.answer, 'text', signal)) };
  };
  if (!isLimited()) {
    const { body, ...rest } = await json('/v1/tables');
    return { ...rest, items: body.items };
  }
  const found = (await Promise.all(ownTables().map(name => json(tablePath(name)).catch(absent)))).filter(Boolean);
  return { ...found.find(each => each.stale), items: found.map(each => each.body) };
}

/** The definitions as this node has them. */
export const listTables = async signal => (await readTables(signal, readLocal)).items;

/** A range can't be listed by a prefix, so it leads to its first row. */
const rowsOf = ({ table, prefix, start }) => (start ? linkOf(table, start) : rowsLink(table, prefix));

/** A line that links to each of a limited caller's scopes; an empty one if there are none. */
export const scopeLinks = (scopes, hrefOf = rowsOf) =>
  h(
    'p',
    { class: 'hint', id: 'scopes', hidden: scopes.length === 0 },
    'Your token is limited to ',
    scopes.map((scope, at) => [at > 0 && ', ', h('a', { class: 'key', href: hrefOf(scope) }, visible(scope.text))]),
    '.',
  );
