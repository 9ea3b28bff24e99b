// A text field that colours JSON and checks it while it is typed.

import { h, set, setText } from './dom.js';
import { JsonFault, pretty, TOKEN, tree, typeOf } from './json.js';
import { button } from './parts.js';
import { visible } from './shell.js';
import { kindOf, wordOf } from './types.js';

/** A longer text is checked, but not coloured: that would slow the typing. */
const COLOURED = 40_000;

/** JSON as text and coloured spans. `show` is applied to each token. */
export function coloured(text, show = token => token) {
  if (text.length > COLOURED) {
    return [text.replace(TOKEN, show)];
  }
  const parts = [];
  let end = 0;
  for (const { 0: token, index } of text.matchAll(TOKEN)) {
    const type = typeOf(token);
    parts.push(text.slice(end, index));
    end = index + token.length;
    const isName = type === 'string' && /^\s*:/.test(text.slice(end, end + 20));
    parts.push(
      type && type !== 'object' && type !== 'array'
        ? h('span', { class: `json-${isName ? 'name' : type}` }, show(token))
        : show(token),
    );
  }
  return [...parts, text.slice(end)];
}

/** What a table with these columns will refuse in a row; null for nothing. The node has the last word. */
export const fitting = columns => row => {
  if (row.type !== 'object') {
    return 'a row must be an object: { … }';
  }
  if (row.twice !== undefined) {
    return `“${row.twice}” appears twice`;
  }
  const unknown = columns && [...row.members.keys()].find(name => !columns.some(column => column.name === name));
  if (typeof unknown === 'string') {
    return `the table has no column “${unknown}”`;
  }
  for (const column of columns ?? []) {
    const type = row.members.get(column.name)?.type;
    if (type === undefined && !column.nullable && column.default === undefined) {
      return `the column “${column.name}” needs a value`;
    }
    if (type !== undefined && (type === 'null' ? !column.nullable : ![type, 'any'].includes(kindOf(column).type))) {
      return `the column “${column.name}” takes ${wordOf(column)}, not ${type}`;
    }
  }
  return null;
};

/**
 * @returns `element`, the text `area`, `set(text)`, and `isSound()`, which puts the cursor on a fault.
 *   `isJson` and `check(tree)` may be changed; call `review()` then.
 */
export function editor(id, label, oninput) {
  const colours = h('pre', { 'aria-hidden': 'true' });
  const verdict = h('p', { id: `${id}-verdict`, class: 'verdict', role: 'status' });
  const area = h('textarea', {
    id,
    rows: 8,
    spellcheck: 'false',
    autocomplete: 'off',
    autocapitalize: 'off',
    'aria-describedby': verdict.id,
    oninput: changed,
    onscroll: () => {
      colours.scrollTop = area.scrollTop;
    },
  });
  const format = button(
    'Format',
    () => {
      if (self.isSound()) {
        area.value = pretty(area.value);
        changed();
      }
    },
    { class: 'quiet' },
  );
  const box = h('div', { class: 'code' }, colours, area);
  let fault = null;
  const self = {
    element: h(
      'div',
      { class: 'field' },
      h('label', { for: id }, label),
      box,
      h('div', { class: 'below' }, verdict, format),
    ),
    area,
    isJson: true,
    check: () => null,
    set(text) {
      area.value = text;
      self.review();
    },
    review() {
      const text = area.value;
      const isJson = self.isJson && !area.readOnly;
      const isColoured = isJson && text.length <= COLOURED;
      area.rows = Math.min(26, Math.max(8, text.split('\n', 26).length + 1));
      box.classList.toggle('coloured', isColoured);
      colours.replaceChildren(h('span', {}, isColoured ? coloured(text) : '', '\n'));
      colours.scrollTop = area.scrollTop;
      set(format, 'hidden', !isJson);
      fault = null;
      const [tone, sentence] = isJson && text !== '' ? judge(text) : ['', ''];
      verdict.className = `verdict ${tone}`;
      setText(verdict, visible(sentence));
      set(area, 'aria-invalid', fault !== null && 'true');
    },
    isSound() {
      if (self.isJson && area.value === '') {
        setText(verdict, 'An empty text is not valid JSON.');
        fault = { at: 0 };
      }
      if (fault !== null) {
        area.focus();
        area.setSelectionRange(fault.at, fault.at + 1);
      }
      return fault === null;
    },
  };
  return self;

  function changed() {
    oninput?.();
    self.review();
  }

  function judge(text) {
    try {
      const misfit = self.check(tree(text));
      return misfit ? ['warn', `Valid JSON, but ${misfit}.`] : ['good', 'Valid JSON.'];
    } catch (found) {
      if (!(found instanceof JsonFault)) {
        throw found;
      }
      fault = found;
      const lines = text.slice(0, found.at).split('\n');
      return ['bad', `Line ${lines.length}, column ${lines.at(-1).length + 1}: ${found.message}.`];
    }
  }
}
