// What becomes of an old version of a row when it is written again.

import { fitting } from './editor.js';
import { expires } from './expiry.js';
import { objectOf, tree } from './json.js';

/**
 * @param old a version from the history, with the columns that its table had then
 * @param now the row as it is; null for none
 * @param columns those of the table now; undefined for none
 * @returns the `raw` value to write, `misfit` if the table will still reject that, and `sentences` for the question
 */
export function restoring(old, now, columns) {
  if (!columns) {
    return { raw: old.raw, misfit: null, sentences: [expiryAfter(old, now)] };
  }
  const { members } = tree(new TextDecoder().decode(old.raw));
  const dropped = [...members.keys()].filter(name => !columns.some(column => column.name === name));
  const text = objectOf([...members].map(([name, node]) => [name, dropped.includes(name) ? undefined : node.text]));
  return {
    raw: new TextEncoder().encode(text),
    misfit: fitting(columns)(tree(text)),
    sentences: [
      dropped.length > 0 && `The row comes back without ${dropped.join(', ')}, which the table no longer has.`,
      expiryAfter(old, now),
    ],
  };
}

/** The history says that a version had a ttl or a lease, but not how long that was. */
function expiryAfter(old, now) {
  if (now !== null && expires(now.expiry)) {
    return 'The row keeps the expiry that it has now.';
  }
  if (old.lease) {
    return 'That version had a ttl or a lease, which is not restored: the row will never expire.';
  }
  return now === null && 'The row will never expire.';
}
