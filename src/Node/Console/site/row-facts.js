// What a row's page says of it above the editor.

import { h } from './dom.js';
import { expires, expiryText } from './expiry.js';
import { bytes, number, timeOfDay, writtenAt } from './format.js';
import { factsOf, hashOf } from './parts.js';
import { may } from './rights.js';

/**
 * @param row as stored.js reads it
 * @param isCopied whether its table is leaderless
 * @param node the node that it was just read from
 */
export function rowFacts(table, { revision, version, raw, expiry }, isCopied, node) {
  const ends = () =>
    expiry.lease && may('leases')
      ? h('a', { href: hashOf('leases', expiry.lease) }, expiryText(expiry))
      : expiryText(expiry);
  return factsOf([
    ['Table', table],
    isCopied ? ['Written', writtenAt(revision)] : ['Revision', number(revision)],
    ['Version', number(version)],
    ['Length', bytes(raw.length)],
    ['Read from', `${node}, at ${timeOfDay(new Date())}`],
    expires(expiry) && ['Expires', ends()],
  ]);
}
