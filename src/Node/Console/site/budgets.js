// How much memory and how many files each pool of this node uses.

import { get } from './api.js';
import { bytes, number } from './format.js';
import { badge, grid, head, lifetime } from './parts.js';

export const title = 'Memory';

const amount = name => pool => (pool.unit === 'bytes' ? bytes : number)(pool[name]);

export function mount(root) {
  const page = lifetime();
  const list = grid(
    'Pools',
    [
      { name: 'Pool', cell: pool => pool.name },
      { name: 'Used', class: 'number', cell: amount('used') },
      { name: 'Guaranteed', class: 'number', cell: amount('guaranteed') },
      { name: 'Maximum', class: 'number', cell: amount('maximum') },
      { name: 'Rejected', class: 'number', cell: pool => (pool.rejected ? badge(number(pool.rejected), 'warn') : '0') },
    ],
    pool => pool.name,
  );
  root.append(
    head(title, 'Resources that clients use on this node. The pools share its memory and file descriptors.'),
    ...page.said,
    list,
  );
  page.repeat(() => page.read(async signal => list.show((await get('/v1/node', { signal })).budgets)), 2000);
  return page.end;
}
