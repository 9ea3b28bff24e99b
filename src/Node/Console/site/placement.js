// Placed tables: which member holds which partition, and what moves.

import { get } from './api.js';
import { h, notice, svg } from './dom.js';
import { many, number } from './format.js';

const EVERY_MS = 2000;

/** Shows where a placed table is, and looks again until `signal` ends. */
export function placementPanel(table, signal) {
  const state = h('p', { class: 'muted', role: 'status' });
  const shown = h('div', {});
  let last = '';
  look();
  return h('section', { id: 'placement', class: 'panel' }, h('h2', {}, 'Placement'), state, shown);

  async function look() {
    try {
      const placement = await get(`/v1/tables/${encodeURIComponent(table)}/placement?layout=true`, { signal });
      const now = JSON.stringify(placement);
      if (now !== last) {
        last = now;
        state.textContent = summaryOf(placement);
        const warnings = placement.warnings.map(warning => notice('warn', warning));
        shown.replaceChildren(...warnings, tableOf(placement));
      }
    } catch (failure) {
      last = '';
      state.textContent = '';
      shown.replaceChildren(notice('bad', failure.message));
    }
    if (!signal.aborted) {
      setTimeout(() => signal.aborted || look(), EVERY_MS);
    }
  }
}

function summaryOf({ n, partitions, settled, moving, waiting, paused }) {
  const moves = settled ? 'Nothing is left to move.' : `${number(moving)} moving, ${number(waiting)} waiting to move.`;
  return (
    `${partitions === 1 ? 'The only partition' : `Each of ${number(partitions)} partitions`} has ${n === 1 ? 'one replica' : `${n} replicas`}. ${moves}` +
    `${paused ? ' Moves are paused.' : ''} A full line is a stored partition, an upper half is leaving, and a lower half is arriving.`
  );
}

function tableOf(placement) {
  const counts = [
    ['Weight', 'weight'],
    ['Held', 'partitions'],
    ['Incoming', 'incoming'],
  ];
  const head = h(
    'tr',
    {},
    ['Node', 'Zone'].map(name => h('th', { scope: 'col' }, name)),
    counts.map(([name]) => h('th', { scope: 'col', class: 'number' }, name)),
    h('th', { scope: 'col' }, 'Partitions'),
  );
  const rows = placement.members.map(member =>
    h(
      'tr',
      {},
      h('th', { scope: 'row' }, member.node),
      h('td', {}, member.zone),
      counts.map(([, name]) => h('td', { class: 'number' }, number(member[name]))),
      h('td', {}, stripOf(member, placement.layout)),
    ),
  );
  return h(
    'div',
    { class: 'scroll', tabindex: 0, role: 'region', 'aria-label': 'Partitions by node' },
    h('table', {}, h('thead', {}, head), h('tbody', {}, rows)),
  );
}

/** One line for each partition that a member has or gets. */
function stripOf({ node, partitions, incoming }, layout) {
  const lines = { accent: '', good: '', warn: '' };
  for (const { partition, holders, next } of layout) {
    const [holds, keeps] = [holders.includes(node), next.includes(node)];
    if (holds && (keeps || next.length === 0)) {
      lines.accent += `M${partition} 0h1v1h-1z`;
    } else if (holds) {
      lines.warn += `M${partition} 0h1v.5h-1z`;
    } else if (keeps) {
      lines.good += `M${partition} .5h1v.5h-1z`;
    }
  }
  const frame = {
    width: 512,
    height: 16,
    viewBox: `0 0 ${layout.length} 1`,
    preserveAspectRatio: 'none',
    role: 'img',
    'aria-label': `${node} holds ${many(partitions, 'partition')}, and is receiving ${incoming}`,
  };
  return svg(
    'svg',
    frame,
    svg('rect', { width: layout.length, height: 1, fill: 'var(--line)' }),
    Object.entries(lines).map(([colour, d]) => svg('path', { d, fill: `var(--${colour})` })),
  );
}
