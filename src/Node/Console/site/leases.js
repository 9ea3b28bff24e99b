// The leases with the time that each has left, and what ends with one.

import { absent, exact, newKey } from './api.js';
import { linkTo } from './cells.js';
import { confirm } from './dialog.js';
import { field, h } from './dom.js';
import { timeLeft } from './expiry.js';
import { many, short } from './format.js';
import { action, crumbs, form, grid, hashOf, head, input, lifetime, muted, named, pager } from './parts.js';
import { raftctl, visible } from './shell.js';

const MS = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };
const NAMES_PERIOD = 30_000;

export const title = 'Leases';

export function mount(root, { parts: [only] }) {
  const page = lifetime();
  const pages = pager(show);
  const pathOf = id => `/v1/leases/${encodeURIComponent(id)}`;
  const ttl = input('lease-ttl', { required: true, placeholder: '30s' });
  let names = new Map();
  const list = grid(
    'Leases',
    [
      { name: 'Lease', cell: ({ id }) => h('a', { class: 'key', href: hashOf('leases', id) }, String(id)) },
      { name: 'Owner', class: 'wraps', cell: lease => visible(lease.owner ?? '–') },
      ...(only ? [] : [{ name: 'Keys and locks', class: 'wraps', cell: lease => visible(lease.names) }]),
      { name: 'Time to live', cell: lease => lease.ttl },
      { name: 'Left', cell: left },
      {
        name: 'Actions',
        class: 'acts',
        cell: ({ id }) => [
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
        cell: each => (each.lock === undefined ? linkTo(each.table, each) : named(each.lock)),
      },
      { name: 'Kind', cell: each => (each.lock === undefined ? `row of ${each.table}` : 'lock') },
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
        { class: 'panel' },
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
      if (only) {
        const lease = await exact('GET', pathOf(only), { signal }).catch(absent);
        list.show(lease ? [lease] : [], 'This lease has ended, or never existed.');
        held.show([...(lease?.locks?.map(lock => ({ lock })) ?? []), ...(lease?.rows ?? [])], 'Nothing.');
        more.textContent = lease?.more ? 'It has more rows than are shown.' : '';
      } else {
        const found = await exact('GET', `/v1/leases?limit=100${pages.at === null ? '' : `&start=${pages.at}`}`, {
          signal,
        });
        names = new Map(await Promise.all(found.items.map(async ({ id }) => [id, await namesOf(id, signal)])));
        const leases = found.items.map(lease => ({ ...lease, names: names.get(lease.id).text }));
        list.show(leases, 'There is no lease.');
        pages.show(found.next);
      }
    });
  }

  /** The list has no keys, so each lease costs a request, which is seldom repeated. */
  async function namesOf(id, signal) {
    if (performance.now() < names.get(id)?.until) {
      return names.get(id);
    }
    const lease = await exact('GET', pathOf(id), { signal }).catch(() => null);
    const all = [...(lease?.locks ?? []), ...(lease?.rows.map(row => `${row.table}/${row.key}`) ?? [])];
    return { text: short(all.join(', '), 80) || '–', until: performance.now() + NAMES_PERIOD };
  }

  async function change(method, path, body, say) {
    await page.write(async () =>
      say(await exact(method, path, { body, headers: method === 'PUT' ? {} : { 'Idempotency-Key': newKey() } })),
    );
    await show();
  }

  function grant() {
    return change('POST', '/v1/leases', JSON.stringify({ ttl: ttl.value.trim() }), ({ id }) => `Granted lease ${id}.`);
  }

  function renew(id) {
    return change('PUT', pathOf(id), undefined, () => `Renewed lease ${id}.`);
  }

  async function revoke(id) {
    const lease = await exact('GET', pathOf(id), { signal: page.signal }).catch(() => null);
    const rows = `${lease?.more ? 'more than ' : ''}${many(lease?.rows.length, 'row')}`;
    const what = lease ? `${rows} and ${many(lease.locks?.length ?? 0, 'lock')}` : 'its rows and locks';
    if (
      !page.signal.aborted &&
      (await confirm(`Revoke lease ${id}?`, [`This ends the lease and removes ${what}.`], 'Revoke it', {
        danger: true,
        run: raftctl('lease revoke', String(id)),
      }))
    ) {
      await change('DELETE', pathOf(id), undefined, () => `Revoked lease ${id}.`);
    }
  }
}

function left({ ttl, remainingMs }) {
  const whole = [...ttl.matchAll(/([\d.]+)(ms|[smhd])/g)].reduce((sum, [, count, unit]) => sum + count * MS[unit], 0);
  const share = whole > 0 && typeof remainingMs === 'number' ? Math.min(1, remainingMs / whole) : 0;
  const bar = h('progress', { 'aria-hidden': 'true' });
  bar.setAttribute('value', share.toFixed(2));
  return [bar, timeLeft(remainingMs)];
}
