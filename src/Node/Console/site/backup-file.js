// Downloads a backup. A link can't carry a token, so with one the page requests the file, and saves it when complete.

import { NoAnswer, send } from './api.js';
import { h, saveBlob } from './dom.js';
import { shown } from './token.js';

const [HEADER_LENGTH_AT, HASH] = [12, 32];
const [END, FILE] = [0, 1];

/** The longest start of a part: its kind, a name with its length, and the length of its bytes. */
const PART_START = 2 + 255 + 8;

/**
 * Whether a file has all parts and the end, as docs/internals/formats describes them. A proxy can turn a broken
 * connection into a response that looks complete.
 */
export async function hasEnd(file) {
  const bytesAt = async at => new DataView(await file.slice(at, at + PART_START).arrayBuffer());
  try {
    let at = HEADER_LENGTH_AT + 4 + (await bytesAt(HEADER_LENGTH_AT)).getUint32(0, true) + HASH;
    for (let part = await bytesAt(at); part.getUint8(0) !== END; part = await bytesAt(at)) {
      const lengthAt = 2 + part.getUint8(1);
      const isFile = part.getUint8(0) === FILE;
      at += HASH + (isFile ? lengthAt + 8 + Number(part.getBigUint64(lengthAt, true)) : 5 + part.getUint32(1, true));
    }
    return at + 1 + HASH === file.size;
  } catch (failure) {
    if (failure instanceof RangeError) {
      return false;
    }
    throw failure;
  }
}

/**
 * Lets the browser download a backup straight into a file, of any size. The browser would not show why the node
 * rejects a request, so the page asks first.
 * @returns false if the request needs a token
 */
export async function linkBackup(path, signal) {
  if (shown() === null) {
    await (await send('GET', path, { signal, patience: 0 })).body.cancel();
  }
  // That request may have led to a sign-in.
  if (shown() !== null) {
    return false;
  }
  h('a', { href: path, download: '' }).click();
  return true;
}

/** A response began, but no complete file came of it. */
export class CutOff extends NoAnswer {}

/**
 * @param progress is called with the number of bytes received
 * @returns the saved file's `name` and `size`
 */
export async function saveBackup(path, signal, progress) {
  const answer = await send('GET', path, { signal, patience: 0 });
  const name = /filename="([^"]+)"/.exec(answer.headers.get('Content-Disposition'))?.[1] ?? 'backup.raftbackup';
  let received = 0;
  const counter = new TransformStream({
    transform(chunk, stream) {
      progress((received += chunk.length));
      stream.enqueue(chunk);
    },
  });
  // A blob is in the browser's storage, which moves a large one to disk. The page holds only the chunks in passing.
  const file = await new Response(answer.body.pipeThrough(counter)).blob().catch(() => null);
  const isComplete = file !== null && (await hasEnd(file));
  signal.throwIfAborted();
  if (!isComplete) {
    throw new CutOff('the connection broke, or the browser has no space for the file');
  }
  saveBlob(file.slice(0, file.size, 'application/octet-stream'), name);
  return { name, size: file.size };
}
