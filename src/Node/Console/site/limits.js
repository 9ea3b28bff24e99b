// The limits of callers: how they are shown and typed, and who causes load on this node.

import { h } from './dom.js';
import { bytes, number } from './format.js';
import { badge, grid, input, muted, named } from './parts.js';

const LIMITS = [
  ['requests', 'Requests a second', value => `${number(value)} requests/s`],
  ['writeBytes', 'Bytes written a second', value => `writes ${bytes(value)}/s`],
  ['readBytes', 'Bytes read a second', value => `reads ${bytes(value)}/s`],
  ['open', 'Open at a time', value => `${number(value)} open`],
];

/** The `limits` and `without` of a token or an issuer, as a cell. */
export function limitsOf({ limits = {}, without }) {
  const parts = LIMITS.filter(([name]) => name in limits).map(([name, , text]) => text(Number(limits[name])));
  if (without) {
    parts.push(`without ${without.join(', ')}`);
  }
  return parts.length > 0 ? parts.join('; ') : muted('none');
}

/**
 * An input for each limit.
 * @returns `labelled`: pairs of label and input; `fill(limits)`; `read()`, which has null for an empty input
 */
export function limitInputs() {
  const inputs = LIMITS.map(([name]) => input(`limit-${name}`, { type: 'number', min: 1, placeholder: 'no limit' }));
  return {
    labelled: LIMITS.map(([, label], at) => [label, inputs[at]]),
    fill(limits = {}) {
      LIMITS.forEach(([name], at) => {
        inputs[at].value = limits[name] ?? '';
      });
    },
    read: () =>
      Object.fromEntries(LIMITS.map(([name], at) => [name, inputs[at].value === '' ? null : Number(inputs[at].value)])),
  };
}

/** The table of `GET /v1/node/callers`. */
export function usagePanel() {
  const figure = (name, cell) => ({ name, class: 'number', cell });
  const list = grid(
    'Usage',
    [
      { name: 'Caller', class: 'wraps', cell: caller => named(caller.name) },
      figure('Requests', caller => number(caller.requests)),
      figure('Written', caller => bytes(caller.writeBytes)),
      figure('Read', caller => bytes(caller.readBytes)),
      figure('Open', caller => number(caller.open)),
      figure('Refused', caller => (caller.refused > 0 ? badge(number(caller.refused), 'warn') : '0')),
    ],
    caller => caller.name,
  );
  return {
    element: h(
      'section',
      { class: 'panel', id: 'usage' },
      h('h2', {}, 'Usage of this node in the last minute'),
      h('p', {}, muted('Each node counts for itself. raftctl token usage shows all nodes.')),
      list,
    ),
    show: callers => list.show(callers, 'No request has used a token.'),
  };
}
