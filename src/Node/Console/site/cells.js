// How keys, folders and values are shown and linked.

import { h } from './dom.js';
import { short } from './format.js';
import { oneLine } from './json.js';
import { crumbs, hashOf, muted } from './parts.js';
import { visible } from './shell.js';

const SHOWN = 160;

/** The link of a row's own view. */
export const linkOf = (table, key) => hashOf('row', table, key);

/** The link of the rows whose keys begin so. */
export const rowsLink = (table, prefix) =>
  hashOf('rows', table) + (prefix ? `?${new URLSearchParams({ prefix })}` : '');

/** A key up to its last slash. */
export const folderOf = key => key.slice(0, key.lastIndexOf('/') + 1);

/** The way from the tables down to a folder. */
export function folderCrumbs(table, folder) {
  const names = folder.match(/[^/]*\//g) ?? [];
  return crumbs(
    ['Tables', '#/tables'],
    [table, rowsLink(table)],
    ...names.map((name, at) => [short(name.slice(0, -1), 40) || '/', rowsLink(table, names.slice(0, at + 1).join(''))]),
  );
}

/** A row's key; one that is no text, byte by byte. */
export const keyText = ({ key, key64 }) =>
  key64
    ? atob(key64).replace(/[^!-[\]-~]/g, letter => `\\x${letter.charCodeAt(0).toString(16).padStart(2, '0')}`)
    : key;

/** A link to a row, named without the `folder` that it is shown in. A key that is no text can't be edited here. */
export function linkTo(table, { key, key64 }, folder = '') {
  if (key64) {
    return h('span', { class: 'key' }, keyText({ key64 }));
  }
  return h(
    'a',
    { href: linkOf(table, key), 'aria-label': folder !== '' && visible(key) },
    visible(short(key.slice(folder.length) || key, 1024)),
  );
}

/** A time without the zeros that end its fraction. */
export const timeOf = node =>
  node?.string ? visible(node.string.replace(/(\.\d*[1-9])0*Z$|\.0*Z$/, '$1Z')) : valueOf(node);

/** A value of a JSON tree in a few words; undefined stands for a member that is not there. */
export function valueOf(node) {
  if (node === undefined) {
    return '';
  }
  if (node.type === 'string') {
    return node.string === '' ? muted('""') : visible(short(node.string, SHOWN));
  }
  return h('span', { class: `json-${node.type}` }, visible(short(oneLine(node.text), SHOWN)));
}
