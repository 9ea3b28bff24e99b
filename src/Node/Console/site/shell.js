// Commands that people paste into a shell. Keys are written by anybody, and must stay one word there.

/** Characters that a page does not show as they are: control characters, and those that turn text round. */
const HIDDEN = /[\p{Cc}\p{Bidi_Control}\u2028\u2029\u200b\ufeff]/u;

const octal = letter =>
  [...new TextEncoder().encode(letter)].map(each => `\\${each.toString(8).padStart(3, '0')}`).join('');

/** One word of a command line, as a POSIX shell takes it. */
export function quoted(word) {
  if (/^[\w./:@,+-]+$/.test(word)) {
    return word;
  }
  // No quote stays inside, so that a shell without $'…' runs nothing either.
  const escaped = letter => (HIDDEN.test(letter) || letter === "'" || letter === '\\' ? octal(letter) : letter);
  return HIDDEN.test(word) ? `$'${[...word].map(escaped).join('')}'` : `'${word.replaceAll("'", "'\\''")}'`;
}

/** A command of raftctl with its arguments; null when no command line can carry them. */
export const raftctl = (verb, ...words) =>
  words.some(word => word.includes('\0'))
    ? null
    : ['raftctl', verb, ...(words.some(word => word.startsWith('-')) ? ['--'] : []), ...words.map(quoted)].join(' ');

const ESCAPES = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };
const ALL_HIDDEN = new RegExp(HIDDEN, 'gu');

/** Users' text as it is shown: hidden characters as escapes. */
export const visible = text =>
  text.replace(ALL_HIDDEN, letter => ESCAPES[letter] ?? `\\u${letter.charCodeAt(0).toString(16).padStart(4, '0')}`);
