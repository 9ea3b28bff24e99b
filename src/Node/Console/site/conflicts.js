// Rows whose writers did not know of each other: their versions side by side, to choose one or to merge them by hand.

import { absent, exact, get, MAY_REPEAT, newKey, rowPath, send, whole } from './api.js';
import { listTables, scopeLinks } from './catalog.js';
import { linkOf } from './cells.js';
import { confirm } from './dialog.js';
import { field, h, notice } from './dom.js';
import { TYPED_SINCE } from './drafts.js';
import { keeping } from './expiry.js';
import { instant } from './format.js';
import { objectOf, oneLine, tree } from './json.js';
import { mergeForm, versionCards } from './merge.js';
import { badge, button, hashOf, head, lifetime, pager, select } from './parts.js';
import { mayWrite, narrowed, readScopes } from './rights.js';
import { quoted, raftctl, visible } from './shell.js';
import { fetchRow } from './stored.js';

const PAGE = 20;

const linkOfScope = ({ table, prefix }) => `${hashOf('conflicts', table)}?${new URLSearchParams({ prefix })}`;

export const title = 'Conflicts';

export function mount(root, { parts: [wanted], query }) {
  const page = lifetime();
  const choice = select('conflict-table', [], null, {
    onchange: () => {
      location.hash = hashOf('conflicts', choice.value);
    },
  });
  const controls = h('div', { class: 'controls even' }, field('Table', choice));
  const list = h('div', { class: 'stack' });
  const scopes = h('div', { hidden: readScopes().length === 0 });
  const pages = pager(show);
  /** The merges that are begun, by key. Their rows stay in the list until they are saved or cancelled. */
  const drafts = new Map();
  let table = null;
  root.append(
    head(title, 'Rows with concurrent writes. The differences between their versions are highlighted.'),
    controls,
    scopes,
    ...page.said,
    list,
    pages.element,
  );
  show();
  page.end.isDirty = () => drafts.size > 0;
  return page.end;

  /** A limited token must name a prefix. */
  function pathOf({ name }, parameters) {
    const prefix = narrowed(name, query.get('prefix') ?? '');
    return `/v1/conflicts?${new URLSearchParams({ table: name, ...(prefix && { prefix }), ...parameters })}`;
  }

  /** The table that the address names, else the first that has conflicts. */
  async function choose(signal) {
    const tables = (await listTables(signal)).filter(each => each.sites || each.leaderless);
    let found = tables.find(each => each.name === wanted);
    for (const each of tables.slice(0, PAGE)) {
      found ??= (await get(pathOf(each, { limit: 1 }), { signal }).catch(() => null))?.items.length ? each : undefined;
    }
    found ??= tables[0];
    choice.replaceChildren(...tables.map(({ name }) => h('option', { value: name }, name)));
    choice.value = found?.name;
    controls.hidden = !found;
    return found;
  }

  function show() {
    return page.read(async signal => {
      table ??= await choose(signal);
      if (!table) {
        return list.replaceChildren(
          h(
            'div',
            { class: 'empty' },
            'Only shared tables and leaderless tables can have conflicts. There is no such table.',
          ),
        );
      }
      const start = pages.at ?? query.get('start') ?? '';
      const found = await read(pathOf(table, { start, limit: PAGE }), signal);
      scopes.replaceChildren(scopeLinks(readScopes(table.name), linkOfScope));
      // Of a row whose versions lost, the one that won is shown beside them.
      const rows = await Promise.all(
        found.members
          .get('items')
          .items.map(rowOf)
          .map(async row => {
            const now = row.versions.some(each => each.state === 'open') ? null : await standing(row.key, signal);
            return now
              ? {
                  ...row,
                  context: now.context,
                  versions: [...now.versions, ...row.versions.filter(each => each.state === 'lost')],
                }
              : row;
          }),
      );
      for (const key of [...drafts.keys()].filter(begun => !rows.some(row => row.key === begun))) {
        rows.push({ ...(await standing(key, signal)), key });
      }
      list.replaceChildren(
        ...(rows.length > 0
          ? rows.map(card)
          : [h('div', { class: 'empty' }, `No row of ${table.name} has conflicts${start ? ' from here on' : ''}.`)]),
      );
      pages.show(found.members.get('next')?.string);
    });
  }

  async function standing(key, signal) {
    const found = await read(`${rowPath(table.name, key)}?conflicts=true`, signal).catch(absent);
    return found ? rowOf(found) : { versions: [] };
  }

  function card(row) {
    const isOpen = row.versions.some(each => each.state === 'open');
    const isWritable = mayWrite(table.name, row.key);
    const below = h('div', { hidden: !isWritable });
    const panel = h(
      'section',
      { class: 'panel', 'aria-label': `Row ${visible(row.key)}` },
      h(
        'h2',
        {},
        h('a', { href: linkOf(table.name, row.key), class: 'key' }, visible(row.key)),
        ' ',
        isOpen ? badge('open', 'warn') : badge('decided'),
      ),
      versionCards(row.versions, isWritable && (version => take(row, version))),
      below,
    );
    const fold = () => {
      drafts.delete(row.key);
      below.replaceChildren(button('Merge by hand', () => unfold().focus(), { class: 'primary' }));
    };
    const unfold = () => {
      const merging = mergeForm(row.versions, table.columns, drafts.get(row.key), {
        keep: text => drafts.set(row.key, text),
        cancel: fold,
        save: text => resolve(row, text, `Saved the merged row ${row.key}.`),
      });
      below.replaceChildren(merging);
      return merging.querySelector('input, textarea');
    };
    (drafts.has(row.key) ? unfold : fold)();
    return panel;
  }

  async function take(row, version) {
    const sentence = version.deleted
      ? `${row.key} is removed.`
      : `${row.key} becomes what ${version.site ?? 'this cluster'} wrote at ${instant(version.time)}.`;
    if (
      await confirm(
        `Take this version of ${row.key}?`,
        [
          sentence,
          'The versions shown are replaced. A version that arrives in the meantime is kept as a new conflict.',
          ...(version.state === 'lost' && !version.deleted ? ['The row keeps the expiry that it has now.'] : []),
          drafts.has(row.key) && 'Your merge by hand is dropped.',
        ],
        'Take it',
        { run: raftctl(`conflict resolve --take ${quoted(version.id)}`, `${table.name}/${row.key}`) },
      )
    ) {
      await resolve(row, version.deleted ? null : version.node.text, `Done: ${sentence}`);
    }
  }

  /** Replaces the versions that are shown by a row, or by none. */
  async function resolve(row, body, done) {
    const isAnswered = await page.write(async () => {
      const [path, sent] = [rowPath(table.name, row.key), drafts.get(row.key)];
      const stored = await fetchRow(path);
      const { versions } = await standing(row.key);
      if (versions.some(version => !row.versions.some(shown => shown.id === version.id))) {
        return notice(
          'bad',
          h('strong', {}, 'Changed meanwhile. '),
          `Somebody wrote ${visible(row.key)} again. Your changes were not saved; review the versions again.`,
        );
      }
      const headers = {
        'Idempotency-Key': newKey(),
        ...(row.context && { 'Raft-Resolve': row.context }),
        ...(table.leaderless && MAY_REPEAT),
      };
      if (!table.leaderless && !row.versions.some(each => each.state === 'open')) {
        Object.assign(headers, stored ? { 'If-Match': stored.tag } : { 'If-None-Match': '*' });
      }
      const expiry = keptExpiry(versions, body);
      await (body === null ? exact('DELETE', path, { headers }) : exact('PUT', path + expiry, { headers, body }));
      if (drafts.get(row.key) !== sent) {
        return done + TYPED_SINCE;
      }
      drafts.delete(row.key);
      return done;
    });
    if (isAnswered) {
      await show();
    }
  }
}

/** The expiry of the version whose value is taken, or else the longest. For a shared table the node chooses it. */
function keptExpiry(versions, body) {
  const value = body === null ? null : plain(tree(body));
  const taken = versions.filter(version => plain(version.node) === value);
  const left = (taken.length > 0 ? taken : versions).map(version => version.ttlMs);
  if (left.length === 0 || left.includes(undefined)) {
    return '';
  }
  return left.includes(0) ? '?ttl=never' : keeping({ ttlMs: Math.max(...left) });
}

/** A row without what the editor may change: the spacing, and the order of its members. */
const plain = ({ members }) =>
  objectOf([...(members?.keys() ?? [])].sort().map(name => [name, oneLine(members.get(name).text)]));

/** Values are kept as their text: what is taken is written back digit for digit. */
const read = async (path, signal) => tree(await whole(await send('GET', path, { signal }), 'text', signal));

function rowOf(node) {
  const row = JSON.parse(node.text);
  node.members.get('versions').items.forEach((version, at) => {
    row.versions[at].node = version.members.get('value');
  });
  return row;
}
