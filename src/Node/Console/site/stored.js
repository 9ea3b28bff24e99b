// A row as a node has it: its bytes, what its headers say, and whether it is text.

import { absent, send, whole } from './api.js';
import { expiryOf } from './expiry.js';
import { bytes } from './format.js';
import { pretty } from './json.js';

const EDITABLE = 1 << 20;

/** Reads the answer to a GET of a row. */
export async function storedOf(answer, signal) {
  const { headers } = answer;
  return {
    raw: new Uint8Array(await whole(answer, 'arrayBuffer', signal)),
    tag: headers.get('ETag'),
    revision: headers.get('ETag').replaceAll('"', ''),
    version: headers.get('Raft-Version'),
    type: headers.get('Content-Type') ?? '',
    context: headers.get('Raft-Context'),
    hasConflicts: headers.has('Raft-Conflicts'),
    expiry: expiryOf(headers),
  };
}

/** A row at this moment; null when there is none. */
export async function fetchRow(path, signal, headers = {}, onAbsent = null) {
  const answer = await send('GET', path, { signal, headers }).catch(failure => {
    absent(failure);
    // Without a leader, a missing row has the revision of its tombstone.
    onAbsent?.(failure.headers.get('Raft-Tombstone') ?? 0);
    return null;
  });
  return answer && storedOf(answer, signal);
}

/** Bytes as a text that a text field gives back as it got it; `why` not, when they are none. */
export function textOf(raw) {
  if (raw.length > EDITABLE) {
    return { text: null, why: `it is too large (${bytes(raw.length)})` };
  }
  let text;
  try {
    text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(raw);
  } catch {
    return { text: null, why: `these ${bytes(raw.length)} are not text` };
  }
  if (/[\u0000-\u0008\u000b\u000c\u000e-\u001f]/.test(text)) {
    return { text, why: 'it has control characters' };
  }
  const [all, pairs] = [(text.match(/[\r\n]/g) ?? []).length, (text.match(/\r\n/g) ?? []).length];
  return text.includes('\r') && all !== 2 * pairs ? { text, why: 'it has mixed line endings' } : { text, why: null };
}

/** Bytes as they are read and compared. */
export function readable(raw, isJson) {
  const { text, why } = textOf(raw);
  if (text === null) {
    return `(${why})`;
  }
  return isJson ? pretty(text) : text;
}
