// The node's API. Refusals are values with a title, a detail and an outcome; nothing is guessed into another.

import { plain } from './json.js';
import { shown } from './token.js';

/** An answer of 400 or more: what the node said of it. */
export class Refusal extends Error {
  constructor(status, problem, headers) {
    super(problem.detail ?? problem.title ?? `status ${status}`);
    Object.assign(this, { status, problem, headers });
  }

  /** Whether nobody knows if the change was made. */
  get isUnknown() {
    return this.problem.outcome === 'unknown';
  }
}

/** No answer came: the node is away, the network is, or it took too long. */
export class NoAnswer extends Error {}

/** Whether a read is worth repeating. One that timed out is not: it may be a heavy one. */
export const isPassing = failure =>
  failure instanceof NoAnswer ? failure.cause?.name !== 'TimeoutError' : [502, 503].includes(failure.status);

let renew = null;

/** Sets what handles a 401. It gets the token that was sent and the refusal, and says whether there is a new token. */
export function whenRejected(handler) {
  renew = handler;
}

/**
 * Sends a request. If its token is rejected, it waits for another one, unless it `isPoll` and comes again anyway.
 * @returns status, headers and body (a Response whose body is not read yet)
 * @throws Refusal, NoAnswer; AbortError when the signal was the caller's own
 */
export async function send(method, path, options = {}) {
  for (;;) {
    const token = shown();
    try {
      return await sendWith(token, method, path, options);
    } catch (failure) {
      const isRenewed = failure.status === 401 && renew(token, failure);
      if (options.isPoll || !(await isRenewed)) {
        throw failure;
      }
    }
  }
}

/** Sends a request once, with this token. */
export async function sendWith(token, method, path, { body, headers = {}, signal, patience = 15_000 } = {}) {
  // A browser can't send such a header, and fails as if the node were away.
  const [stray] = token?.match(/[^ -~]/u) ?? [];
  if (stray) {
    const code = stray.codePointAt(0).toString(16).toUpperCase().padStart(4, '0');
    const detail = `it contains ${stray} (U+${code}), which no token does; paste it without quotes or other text`;
    const problem = { title: 'Invalid token', code: 'unauthenticated', detail, outcome: 'not-applied' };
    throw new Refusal(401, problem, new Headers());
  }
  const limit = patience ? AbortSignal.timeout(patience) : null;
  const signals = [signal, limit].filter(Boolean);
  let answer;
  try {
    const all = token ? { ...headers, Authorization: `Bearer ${token}` } : headers;
    answer = await fetch(path, {
      method,
      body,
      headers: all,
      cache: 'no-store',
      credentials: 'same-origin',
      signal: AbortSignal.any(signals),
    });
  } catch (failure) {
    throw lost(failure, signal);
  }
  if (answer.ok) {
    return answer;
  }
  const text = await whole(answer, 'text', signal);
  let problem;
  try {
    problem = JSON.parse(text);
  } catch {
    problem = { title: answer.statusText || `Status ${answer.status}`, detail: text.slice(0, 500) };
  }
  throw new Refusal(answer.status, problem, answer.headers);
}

/** Reads an answer's body: 'text', 'arrayBuffer'. A body that breaks off is no answer. */
export async function whole(answer, as, signal) {
  try {
    return await answer[as]();
  } catch (failure) {
    throw lost(failure, signal);
  }
}

/** Asks for JSON. */
export const get = async (path, options) =>
  JSON.parse(await whole(await send('GET', path, options), 'text', options?.signal));

/**
 * Asks as fresh as can be, and when nobody can prove that, for this node's own copy.
 * @returns the answer, and why it is not fresh (null when it is)
 */
export async function readFreshOrLocal(path, signal) {
  const join = path.includes('?') ? '&' : '?';
  try {
    return { answer: await send('GET', `${path}${join}wait=2s`, { signal }), stale: null };
  } catch (refused) {
    if (
      !(refused instanceof Refusal) ||
      !['no-leader', 'not-caught-up', 'too-few-copies'].includes(refused.problem.code)
    ) {
      throw refused;
    }
    return { answer: await send('GET', `${path}${join}consistency=local`, { signal }), stale: refused.problem.detail };
  }
}

/** Sends a request, and reads its answer with long whole numbers as text. `body` is JSON already. */
export async function exact(method, path, { headers, ...options } = {}) {
  const answer = await send(method, path, {
    ...options,
    headers: { ...(options.body && { 'Content-Type': 'application/json' }), ...headers },
  });
  return plain((await whole(answer, 'text', options.signal)) || '{}');
}

/** A failure that is a 404 becomes null: `await get(…).catch(absent)`. */
export function absent(failure) {
  if (failure.status !== 404) {
    throw failure;
  }
  return null;
}

/** For a read that a limited token may be refused, and that a page can do without. */
export const unlessRefused = (read, otherwise) =>
  read.catch(failure => ([403, 404].includes(failure.status) ? otherwise : Promise.reject(failure)));

/** A refusal of the console's own, before anything was sent. */
export const refusal = (title, detail) => new Refusal(0, { title, detail, outcome: 'not-applied' }, new Headers());

/** Sends JSON and reads the answer. */
export async function post(method, path, body, options) {
  const answer = await send(method, path, {
    ...options,
    body: body === undefined ? undefined : JSON.stringify(body),
    headers: { 'Content-Type': 'application/json' },
  });
  return JSON.parse(await whole(answer, 'text'));
}

/** A name for a write: sent again under it, it is done once. (The random UUIDs of browsers are for https alone.) */
export const newKey = () =>
  `console-${[...crypto.getRandomValues(new Uint8Array(16))].map(each => each.toString(16).padStart(2, '0')).join('')}`;

/** A browser sends a request again by itself when its connection breaks, so no attempt can claim to be the first. */
export const MAY_REPEAT = { 'Idempotency-Repeat': 'maybe' };

/** A key as a node makes it for a row without a leader: a UUID of version 7. */
export function newRowKey() {
  const random = newKey().slice(-18);
  const digits = `${Date.now().toString(16).padStart(12, '0')}7${random.slice(0, 3)}8${random.slice(3)}`;
  return digits.replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}

/** The path of what has a name. A browser takes two names for folders, however their letters are written. */
export function pathOf(collection, name) {
  if (name === '.' || name === '..') {
    throw refusal(
      'Not possible in a browser',
      'a browser treats the names . and .. as relative paths and can’t send them; use raftctl',
    );
  }
  return `${collection}/${encodeURIComponent(name)}`;
}

export const tablePath = table => pathOf('/v1/tables', table);

export const rowsPath = table => (table === 'kv' ? '/v1/kv' : `${tablePath(table)}/rows`);

export const rowPath = (table, key) => pathOf(rowsPath(table), key);

function lost(failure, signal) {
  if (signal?.aborted) {
    return failure;
  }
  const what = failure.name === 'TimeoutError' ? 'the request timed out' : 'the connection failed';
  return new NoAnswer(what, { cause: failure });
}
