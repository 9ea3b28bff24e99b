// The clusters that share tables with this one: how far each is heard, and why a link waits.

import { get } from './api.js';
import { command, h, keyed, notice, setText } from './dom.js';
import { age, many, number } from './format.js';
import { head, lifetime } from './parts.js';

const COLUMNS = ['Site', 'State', 'Lag', 'Backlog', 'Clock', 'Tables', 'Last heard', 'Addresses'];
const PERIOD = 2000;

export const title = 'Sites';

export function mount(root) {
  const page = lifetime();
  const facts = h(
    'dl',
    { class: 'tiles' },
    ['This site', 'Rows with several versions', 'Versions that lost a conflict'].map(term =>
      h('div', {}, h('dt', {}, term), h('dd', {}, '–')),
    ),
  );
  const body = h('tbody');
  root.append(
    head(title, 'The other clusters that share tables with this one.'),
    ...page.said,
    facts,
    h(
      'section',
      { class: 'panel' },
      h(
        'div',
        { class: 'scroll', tabindex: 0, role: 'region', 'aria-label': 'Links to other sites' },
        h(
          'table',
          { class: 'members cards' },
          h(
            'thead',
            {},
            h(
              'tr',
              {},
              COLUMNS.map(each => h('th', { scope: 'col' }, each)),
            ),
          ),
          body,
        ),
      ),
      h(
        'p',
        { class: 'hint' },
        'A site is another cluster that writes the same tables. Link one with ',
        command('raftctl site add NAME URL'),
      ),
    ),
  );
  page.repeat(() => page.read(load), PERIOD);
  return page.end;

  async function load(signal) {
    const listed = await get('/v1/sites?wait=1s', { signal, patience: 4000 });
    const { name, conflicts, lost, items, unlinked, warnings, failovers, unfit, held } = listed;
    [name ?? 'without a name', number(conflicts), number(lost)].forEach((text, at) =>
      setText(facts.children[at].lastChild, text),
    );
    keyed(body, items, site => site.name, makeLine, showLine);
    const remarks = [
      items.length === 0 && notice('', 'No other cluster is linked with this one.'),
      ...(failovers ?? []).map(failover => notice('warn', describe(failover))),
      unfit && notice('warn', `Clients of shared tables should use another site: ${unfit}.`),
      held?.length > 0 && notice('warn', describeHeld(held)),
      ...unlinked.map(site => notice('', `Tables are shared with ${site}, which is not linked.`)),
      ...(warnings ?? []).map(text => notice('warn', `Warning: ${text}.`)),
    ].filter(Boolean);
    return remarks.length > 0 ? h('div', { class: 'stack' }, remarks) : null;
  }
}

const makeLine = site =>
  h(
    'tr',
    {},
    h('th', { scope: 'row' }, site.name),
    COLUMNS.slice(1).map(name => h('td', { 'data-name': name })),
  );

function showLine(line, site) {
  line.className = site.waits === null ? '' : 'unreachable';
  toldOf(site).forEach((text, at) => setText(line.cells[at + 1], text));
}

function describe({ site, to, phase, forced, waits }) {
  return phase === 'standby'
    ? `${site} is a standby: ${to} has taken over${forced ? ' by force' : ''}.`
    : `The failover of ${site} to ${to} is in the phase ${phase}${waits ? `: ${waits}` : ''}.`;
}

const describeHeld = tables =>
  `This site writes none of its own rows of ${many(tables.length, 'table')} until it has caught up with the other ` +
  "sites. If one can't be reached, and none has taken over from this one, run 'raftctl site resume'.";

function stateOf(site) {
  if (site.waits !== null) {
    return `stalled: ${site.waits}`;
  }
  if (site.copying !== null) {
    return `copies ${site.copying}`;
  }
  if (site.refused?.length > 0) {
    return `does not share ${site.refused.join(', ')}`;
  }
  return site.comparison?.differing > 0 ? `differs in ${many(site.comparison.differing, 'row')}` : 'linked';
}

const toldOf = site => [
  stateOf(site),
  site.lagMs > 0 ? age(site.lagMs) : 'none',
  site.backlog > 0 ? `${many(site.backlog, 'revision')}, ${age(site.backlogMs)} old` : 'none',
  site.clockOffsetMs === undefined ? '–' : `${site.clockOffsetMs < 0 ? '−' : '+'}${age(Math.abs(site.clockOffsetMs))}`,
  site.tables.join(', ') || 'none',
  site.heardMsAgo === undefined ? 'never' : `${age(site.heardMsAgo)} ago`,
  site.urls.map(url => url.replace(/^https?:\/\//, '')).join(', '),
];
