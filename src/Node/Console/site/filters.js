// Filters as people type them, and as they were understood.

import { h } from './dom.js';
import { treeOrNull } from './json.js';
import { visible } from './shell.js';
import { kindOf, TYPES } from './types.js';

const SIGNS = { eq: '=', ne: '≠', lt: '<', le: '≤', gt: '>', ge: '≥' };
const OPS = Object.keys(SIGNS).join('|');

/**
 * Splits at spaces or commas. Values and the names of columns may have those too, so the next filter begins with its
 * column and op, outside of quotes.
 */
export function filtersOf(typed, columns = []) {
  const text = typed.trim();
  const names = columns.map(({ name }) => name.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'));
  const start = `(?:^|[\\s,]+)(?=((?:${[...names, '[^\\s:,]+'].join('|')}):(?:${OPS}):(?:"(?:[^"\\\\]|\\\\.)*")?))\\1`;
  const found = [...text.matchAll(new RegExp(start, 'g'))];
  const filters = found.map(({ 0: all, 1: head, index }, at) =>
    text.slice(index + all.length - head.length, found[at + 1]?.index),
  );
  // The node says what is wrong with text before the first filter.
  return [text.slice(0, found[0]?.index), ...filters].filter(Boolean);
}

/** One filter, with the quotes that show where a text begins and ends. */
export function understood(filter, columns = []) {
  const [, name, op, value] = filter.match(new RegExp(`^([^:]+):(${OPS}):(.*)$`, 's'));
  const column = columns.find(each => each.name === name);
  const json = treeOrNull(value);
  const kind = column ? kindOf(column) : TYPES.any;
  const isText =
    kind === TYPES.string ? json?.type !== 'null' : kind === TYPES.any && (!json || json.type === 'string');
  const shown = isText ? `“${json?.string ?? value}”` : value;
  return h('code', { class: 'command' }, visible(`${name} ${SIGNS[op]} ${shown}`));
}
