// The newest lines of this node's log.

import { keepInAddress } from './address.js';
import { send, whole } from './api.js';
import { field, h, keyed, setText } from './dom.js';
import { many, timeOfDay } from './format.js';
import { badge, head, input, lifetime, select } from './parts.js';
import { visible } from './shell.js';
import { follow } from './watch.js';

const LINES = 500;
const LEVELS = [
  ['0', 'all'],
  ['1', 'warnings and errors'],
  ['2', 'errors'],
];

export const title = 'Log';

export function mount(root, { query }) {
  const page = lifetime();
  const level = select('log-level', LEVELS, query.get('level'), { onchange: search });
  const words = input('log-words', { type: 'search', value: query.get('with') ?? '', oninput: search });
  const follows = h('input', { type: 'checkbox', id: 'log-follow', checked: true });
  const [count, others] = [h('p', { class: 'hint' }), h('p', { class: 'hint' })];
  const list = h('ol', { class: 'log sheet', 'aria-label': 'Lines of the log, the newest first' });
  root.append(
    head(title, 'The newest lines of the node that serves this page, the newest first.'),
    h(
      'div',
      { class: 'controls even' },
      field('Level', level),
      field('Lines with', words),
      h('label', { class: 'inline' }, follows, 'Follow'),
    ),
    ...page.said,
    h('div', { class: 'below' }, count, others),
    list,
  );
  let lines = [];
  page.repeat(() => follows.checked && page.read(load), 2000);
  page.signal.addEventListener(
    'abort',
    follow(({ nodes }) =>
      keyed(
        others,
        nodes.filter(node => !node.isSelf && /^https?:\/\//.test(node.url)),
        node => node.id,
        node => h('a', { class: 'other', href: `${node.url}/ui#/log` }, `Log of ${node.id}`),
      ),
    ),
  );
  return page.end;

  async function load(signal) {
    const text = await whole(await send('GET', `/v1/node/log?lines=${LINES}`, { signal }), 'text', signal);
    const seen = new Map();
    lines = text
      .split('\n')
      .filter(Boolean)
      .map(line => {
        seen.set(line, (seen.get(line) ?? 0) + 1);
        return { id: `${seen.get(line)} ${line}`, ...partsOf(line) };
      })
      .reverse();
    draw();
  }

  function search() {
    keepInAddress({ level: Number(level.value), with: words.value });
    draw();
  }

  function draw() {
    const wanted = lines.filter(
      line => line.weight >= level.value && line.text.toLowerCase().includes(words.value.toLowerCase()),
    );
    setText(count, `${wanted.length} of ${many(lines.length, 'line')}`);
    keyed(
      list,
      wanted,
      line => line.id,
      line =>
        h(
          'li',
          {},
          h('time', { datetime: line.time, title: line.time }, line.time && timeOfDay(new Date(line.time))),
          h('span', {}, line.level && badge(line.level, ['', 'warn', 'bad'][line.weight])),
          h('span', { class: 'text' }, visible(line.text)),
        ),
    );
  }
}

/** A line in either --log-format; one that is neither is all text. */
function partsOf(line) {
  const [, time, level, text] = line.match(/^(\d{4}-\S+) +(\w+) +(.*)$/s) ?? [
    null,
    line.match(/"(\d{4}-\d\d-\d\dT[^"]+)"/)?.[1],
    line.match(/"level":"(\w+)"/i)?.[1],
    line,
  ];
  const weight = [/^warn/i, /^(err|fail|crit|fatal)/i].findIndex(word => word.test(level ?? '')) + 1;
  return { time, level, text, weight };
}
