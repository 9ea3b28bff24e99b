// The slowest requests and the busiest keys, as in `raftctl top`.

import { keepInAddress } from './address.js';
import { get } from './api.js';
import { field, h, notice } from './dom.js';
import { duration, many, number, timeOfDay } from './format.js';
import { badge, grid, head, lifetime, muted, named, select } from './parts.js';
import { visible } from './shell.js';

const figure = (name, cell) => ({ name, class: 'number', cell });
const text = (name, cell) => ({ name, class: 'wraps', cell });

const keysOf = ({ key, range, query }) =>
  h(
    'div',
    {},
    range && [badge(key ? 'from' : 'all keys'), ' '],
    named(key),
    query && h('div', {}, muted(visible(query))),
  );

export const title = 'Top';

export function mount(root, { query }) {
  const page = lifetime();
  const spans = [1, 2, 5].map(count => [String(count), many(count, 'minute')]);
  const minutes = select('top-minutes', spans, query.get('minutes') ?? '5', {
    onchange: () => {
      keepInAddress({ minutes: minutes.value });
      page.read(load);
    },
  });
  const slowest = grid(
    'List of requests',
    [
      { name: 'Request', cell: request => request.operation },
      text('Table', request => named(request.table)),
      text('Key', keysOf),
      figure('Took', request => duration(request.tookMs)),
      figure('Rows scanned', request => number(request.scanned)),
      text('Caller', request => named(request.caller ?? request.address ?? '')),
      { name: 'Status', cell: request => request.status },
      text('Node', ({ node, forwardedBy }) => (forwardedBy ? `${node}, for ${visible(forwardedBy)}` : node)),
      { name: 'At', cell: request => timeOfDay(new Date(request.at)) },
    ],
    request => JSON.stringify(request),
  );
  const busiest = grid(
    'List of keys',
    [
      text('Table', key => named(key.table)),
      text('Key', keysOf),
      figure('Reads', key => number(key.reads)),
      figure('Writes', key => number(key.writes)),
      figure('Rows scanned', key => number(key.scanned)),
      text('Main caller', key => named(key.caller)),
    ],
    ({ table, key, range }) => JSON.stringify([table, key, range]),
  );
  root.append(
    head(title, 'Requests for rows on all nodes, by HTTP and etcd’s API. The counts of a busy node are estimates.'),
    h('div', { class: 'controls even' }, field('The last', minutes)),
    ...page.said,
    h('section', { class: 'panel', id: 'slowest' }, h('h2', {}, 'Slowest requests'), slowest),
    h('section', { class: 'panel', id: 'busiest' }, h('h2', {}, 'Busiest keys'), busiest),
  );
  page.repeat(() => page.read(load), 3000);
  return page.end;

  async function load(signal) {
    const top = await get(`/v1/cluster/top?minutes=${minutes.value}`, { signal });
    slowest.show(top.slowest, 'No request has asked for rows in this time.');
    busiest.show(top.busiest, 'No key was used in this time.');
    const missing = top.missing.map(({ node, failure }) => h('p', {}, `${node} is left out: ${visible(failure)}`));
    return missing.length > 0 ? notice('warn', missing) : null;
  }
}
