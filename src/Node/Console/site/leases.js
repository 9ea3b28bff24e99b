// The leases with the time that each has left, and what ends with one.

import { exact, newKey } from './api.js';
import { lossOf, readLease } from './attached.js';
import { linkTo } from './cells.js';
import { confirm } from './dialog.js';
import { field, h } from './dom.js';
import { timeLeft } from './expiry.js';
import { short } from './format.js';
import { whileTrue } from './notices.js';
import { action, crumbs, form, grid, hashOf, head, input, lifetime, muted, named, pager } from './parts.js';
import { isLimited, may } from './rights.js';
import { raftctl, visible } from './shell.js';

const MS = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/** The list has no keys, so each lease of a page costs a request at every refresh. */
const PAGE = 20;
const LISTED_LOCKS = 3;

/** The node lists ids in the order of their text, so this many are read and sorted at a time. */
const BATCH = 1000;

export const title = 'Leases';

export function mount(root, { parts: [only] }) {
  const page = lifetime();
  const pages = pager(show);
  const pathOf = id => `/v1/leases/${encodeURIComponent(id)}`;
  const ttl = input('lease-ttl', { required: true, placeholder: '30s' });
  // The lease that a question or a notice is about, which may not be on this page: `id`, and `lease` as last read.
  let subject = null;
  const list = grid(
    'Leases',
    [
      { name: 'Lease', cell: ({ id }) => h('a', { class: 'key', href: hashOf('leases', id) }, String(id)) },
      { name: 'Owner', class: 'wraps', cell: lease => visible(lease.owner ?? '–') },
      ...(only ? [] : [{ name: 'Keys and locks', class: 'wraps', cell: lease => visible(namesOf(lease)) }]),
      { name: 'Time to live', cell: lease => lease.ttl },
      { name: 'Left', cell: left },
      {
        name: 'Actions',
        class: 'acts',
        cell: ({ id }) =>
          may('write') && [
            action('Renew', `lease ${id}`, () => renew(id)),
            action('Revoke …', `lease ${id}`, () => revoke(id), true),
          ],
      },
    ],
    lease => lease.id,
  );
  const held = grid(
    'Attached rows and locks',
    [
      {
        name: 'Name',
        class: 'wraps',
        cell: each => (each.lock === undefined ? linkTo(each.table, each) : lockLink(each.lock)),
      },
      { name: 'Kind', cell: each => (each.lock === undefined ? `row of ${each.table}` : each.kind) },
    ],
    each => JSON.stringify(each),
  );
  const more = muted('');
  if (only) {
    root.append(
      crumbs(['Leases', '#/leases']),
      head(`Lease ${visible(only)}`),
      ...page.said,
      list,
      h('h2', {}, 'Attached rows and locks'),
      held,
      more,
    );
  } else {
    root.append(
      head(title, 'A lease that is not renewed expires: its rows are deleted and its locks released.'),
      ...page.said,
      list,
      pages.element,
      h(
        'section',
        { class: 'panel', hidden: !may('write') },
        h('h2', {}, 'Grant a lease'),
        form(
          'controls even',
          grant,
          field('Time to live', ttl),
          h('div', { class: 'buttons' }, h('button', { type: 'submit', class: 'primary' }, 'Grant')),
        ),
      ),
    );
  }
  page.repeat(show, 2000);
  return page.end;

  function show() {
    return page.read(async signal => {
      if (subject && subject.lease !== null) {
        const about = subject;
        about.lease = await readLease(about.id, signal);
      }
      if (only) {
        const lease = await readLease(only, signal);
        list.show(lease ? [lease] : [], 'This lease has ended, or never existed.');
        const locks = (names = [], kind) => names.map(lock => ({ lock, kind }));
        const waits = locks(lease?.waitsFor, 'place in a lock’s queue');
        held.show([...locks(lease?.holds, 'lock'), ...waits, ...(lease?.rows ?? [])], 'Nothing.');
        more.textContent = lease?.more ? 'It has more rows than are shown.' : '';
      } else if (isLimited()) {
        list.show(
          subject?.lease ? [subject.lease] : [],
          'A limited token can’t list leases. Open a lease from one of its rows or locks.',
        );
      } else {
        const { ids, next } = await idsFrom(pages.at, signal);
        const leases = await Promise.all(ids.map(id => readLease(id, signal, LISTED_LOCKS)));
        if (pages.show(next, ids.length)) {
          list.show(leases.filter(Boolean), 'There is no lease.');
        }
      }
    });
  }

  /** Says a sentence until the lease ends. */
  function whileAlive(id, sentence) {
    const about = (subject = { id });
    return whileTrue(sentence, () => about !== subject || about.lease);
  }

  async function change(method, path, body, say) {
    await page.write(async () =>
      say(await exact(method, path, { body, headers: method === 'PUT' ? {} : { 'Idempotency-Key': newKey() } })),
    );
    await show();
  }

  function grant() {
    const body = JSON.stringify({ ttl: ttl.value.trim() });
    return change('POST', '/v1/leases', body, ({ id }) => whileAlive(id, `Granted lease ${id}.`));
  }

  function renew(id) {
    return change('PUT', pathOf(id), undefined, () => whileAlive(id, `Renewed lease ${id}.`));
  }

  async function revoke(id) {
    const about = (subject = { id });
    await show();
    if (
      !page.signal.aborted &&
      (await confirm(`Revoke lease ${id}?`, () => lossOf(about.lease), 'Revoke it', {
        danger: true,
        run: raftctl('lease revoke', String(id)),
      }))
    ) {
      await change('DELETE', pathOf(id), undefined, () => `Revoked lease ${id}.`);
    }
  }
}

/** A page of ids. It begins at the id `from` of the batch that begins at `start`; null is the first page. */
async function idsFrom(at, signal) {
  const { start, from = 0n } = at ?? {};
  const found = await exact('GET', `/v1/leases?limit=${BATCH}${start ? `&start=${start}` : ''}`, { signal });
  const ids = found.items
    .map(({ id }) => BigInt(id))
    .filter(id => id >= from)
    .sort((a, b) => Number(a - b));
  const next = ids.length > PAGE ? { start, from: ids[PAGE] } : found.next && { start: found.next };
  return { ids: ids.slice(0, PAGE).map(String), next };
}

const lockLink = name => h('a', { href: hashOf('lock', name) }, named(name));

function namesOf({ locks, holds, waitsFor, rows }) {
  const names = [
    ...holds.map(name => `holds ${name}`),
    ...waitsFor.map(name => `waits for ${name}`),
    ...locks.slice(LISTED_LOCKS),
    ...rows.map(row => `${row.table}/${row.key}`),
  ];
  return short(names.join(', '), 80) || '–';
}

function left({ ttl, remainingMs }) {
  const whole = [...ttl.matchAll(/([\d.]+)(ms|[smhd])/g)].reduce((sum, [, count, unit]) => sum + count * MS[unit], 0);
  const share = whole > 0 && typeof remainingMs === 'number' ? Math.min(1, remainingMs / whole) : 0;
  const bar = h('progress', { 'aria-hidden': 'true' });
  bar.setAttribute('value', share.toFixed(2));
  return [bar, timeLeft(remainingMs)];
}
