// Filters as people type them, and as they were understood.

import { h } from './dom.js';
import { treeOrNull } from './json.js';
import { visible } from './shell.js';
import { kindOf, TYPES } from './types.js';

const SIGNS = { eq: '=', ne: '≠', lt: '<', le: '≤', gt: '>', ge: '≥', in: 'in', prefix: 'starts with', contains: 'contains' };
const OPS = Object.keys(SIGNS).join('|');
const QUOTED = /"(?:[^"\\]|\\.)*"/.source;
const LIST = `\\[(?:${QUOTED}|[^"\\]])*\\]`;

/**
 * Splits at spaces or commas. Values and the names of columns may have those too, so the next filter begins with its
 * column and op, outside of quotes and lists. A mistyped op, or an `and` between two filters, must not become a part of
 * the value before it: it is sent as a filter of its own, which the node rejects.
 */
export function filtersOf(typed, columns = []) {
  const text = typed.trim();
  const names = columns.map(({ name }) => name.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'));
  const start = `(?:^|[\\s,]+)(?=((?:${[...names, '[^\\s:,]+'].join('|')}):[A-Za-z]+:(?:${QUOTED}|${LIST})?))\\1`;
  const found = [...text.matchAll(new RegExp(start, 'g'))];
  const filters = found.flatMap(({ 0: all, 1: head, index }, at) => {
    const filter = text.slice(index + all.length - head.length, found[at + 1]?.index);
    return found[at + 1] ? filter.split(/\s+(?=(?:and|or|&&|\|\|)$)/i) : filter;
  });
  // The node says what is wrong with text before the first filter.
  return [text.slice(0, found[0]?.index), ...filters].filter(Boolean);
}

/** One filter, with the quotes that show where a text begins and ends. */
export function understood(filter, columns = []) {
  const [, name, op, value] = filter.match(new RegExp(`^([^:]+):(${OPS}):(.*)$`, 's'));
  const column = columns.find(each => each.name === name);
  const json = treeOrNull(value);
  const kind = column && op !== 'contains' ? kindOf(column) : TYPES.any;
  const isText =
    kind === TYPES.string ? json?.type !== 'null' : kind === TYPES.any && (!json || json.type === 'string');
  const shown = op === 'prefix' || (isText && op !== 'in') ? `“${json?.string ?? value}”` : value;
  return h('code', { class: 'command' }, visible(`${name} ${SIGNS[op]} ${shown}`));
}
