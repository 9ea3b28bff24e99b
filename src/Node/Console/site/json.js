// JSON whose numbers keep their digits: a row may hold more of them than a number of this language can.

import { visible } from './shell.js';

const KEEPS = typeof JSON.rawJSON === 'function';

/** A string, a sign, or a word. A string that is not closed ends with its line. */
export const TOKEN = /"[^"\\\n]*(?:\\.[^"\\\n]*)*"?|[{}[\],:]|[^ \t\r\n{}[\],:"]+/g;

const NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/;
const ESCAPE = /\\u[dD][89abAB]\w\w\\u[dD][c-fC-F]\w\w|\\u\w{4}|\\./g;
const DEEPEST = 500;

/** Valid JSON with characters in place of their escapes, which nodes write for emoji. Hidden ones stay escaped. */
export const unescaped = text =>
  text.replace(ESCAPE, escape => {
    const letter = JSON.parse(`"${escape}"`);
    return letter > '~' && letter.isWellFormed() && visible(letter) === letter ? letter : escape;
  });

/** Reads JSON with whole numbers of 16 digits or more as text: ids must not be rounded. */
export const plain = text =>
  JSON.parse(text.replace(TOKEN, token => (/^-?\d{16,}$/.test(token) ? `"${token}"` : token)));

/** Reads JSON. Numbers that would lose digits stay as they were written, where the browser can do that. */
export const read = text =>
  JSON.parse(text, (_, value, context) =>
    typeof value === 'number' && KEEPS && context?.source !== undefined && context.source !== String(value)
      ? JSON.rawJSON(context.source)
      : value,
  );

/** Writes what was read, on one line. */
export const compact = value => JSON.stringify(value);

/** Lays valid JSON out over lines. It goes by the text, so no digit and no order of members is lost. */
export function pretty(text) {
  const out = [];
  let depth = 0;
  const line = () => out.push('\n', '  '.repeat(depth));
  const tokens = unescaped(text).match(TOKEN) ?? [];
  tokens.forEach((part, at) => {
    const next = tokens[at + 1];
    if (part === '{' || part === '[') {
      out.push(part);
      depth++;
      if (next !== '}' && next !== ']') {
        line();
      }
    } else if (part === '}' || part === ']') {
      depth--;
      if (tokens[at - 1] !== '{' && tokens[at - 1] !== '[') {
        line();
      }
      out.push(part);
    } else if (part === ',') {
      out.push(part);
      line();
    } else {
      out.push(part === ':' ? ': ' : part);
    }
  });
  return out.join('');
}

/** Valid JSON on one line, without changing a digit. */
export const oneLine = text => unescaped(text).match(TOKEN)?.join('') ?? '';

/** An object of pairs of a name and JSON; those whose JSON is undefined are left out. */
export const objectOf = pairs =>
  `{${[...pairs]
    .filter(([, json]) => json !== undefined)
    .map(([name, json]) => `${JSON.stringify(name)}:${json}`)
    .join(',')}}`;

/** The type of the value that begins with a token; null if none does. */
export function typeOf(token) {
  const words = { '{': 'object', '[': 'array', true: 'boolean', false: 'boolean', null: 'null' };
  if (Object.hasOwn(words, token)) {
    return words[token];
  }
  if (token.startsWith('"')) {
    return 'string';
  }
  return NUMBER.test(token) ? 'number' : null;
}

/** Why a text is no JSON, and `at` which character. */
export class JsonFault extends Error {
  constructor(message, at) {
    super(message);
    this.at = at;
  }
}

/**
 * Reads JSON as a tree that keeps each value's own text, so that what is written back is what was read, in any browser.
 * @returns `type`, `text`, `at`; `members` (a Map) of an object, `items` of an array
 * @throws JsonFault
 */
export function tree(source) {
  const text = source.replace(/^\ufeff/, ' ');
  const tokens = text.matchAll(TOKEN);
  let [token, at, end] = ['', 0, 0];
  const next = () => {
    end = at + token.length;
    const found = tokens.next().value;
    [token, at] = found ? [found[0], found.index] : ['', text.length];
  };
  const fail = wanted => {
    throw new JsonFault(
      token === ''
        ? `the text ends where ${wanted} should follow`
        : `expected ${wanted}, but found ${token.slice(0, 20)}`,
      at,
    );
  };
  const string = () => {
    try {
      return JSON.parse(token);
    } catch {
      throw new JsonFault('this string is not closed, or has a tab or an invalid escape in it', at);
    }
  };
  function member(node, depth) {
    const name = token.startsWith('"') ? string() : fail('a name in double quotes');
    next();
    if (token !== ':') {
      fail('a colon');
    }
    next();
    node.twice ??= node.members.has(name) ? name : undefined;
    node.members.set(name, value(depth));
  }
  function value(depth) {
    const node = { type: typeOf(token) ?? fail('a value'), at };
    const close = { object: '}', array: ']' }[node.type];
    if (node.type === 'string') {
      node.string = string();
    } else if (close) {
      if (depth > DEEPEST) {
        throw new JsonFault('it is nested too deeply', at);
      }
      Object.assign(node, close === '}' ? { members: new Map() } : { items: [] });
      next();
      for (let isFirst = true; token !== close; isFirst = false) {
        if (!isFirst) {
          token === ',' ? next() : fail(`a comma or ${close}`);
        }
        node.items ? node.items.push(value(depth + 1)) : member(node, depth + 1);
      }
    }
    next();
    node.text = text.slice(node.at, end);
    return node;
  }
  next();
  const root = value(0);
  return token === '' ? root : fail('nothing');
}

/** The tree of a text; null if that is no JSON. */
export function treeOrNull(text) {
  try {
    return tree(text);
  } catch (fault) {
    if (fault instanceof JsonFault) {
      return null;
    }
    throw fault;
  }
}
