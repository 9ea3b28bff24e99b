// The columns of a table, as a form. What the form does not show of a column stays as it is.

import { refusal } from './api.js';
import { h } from './dom.js';
import { objectOf, oneLine, treeOrNull } from './json.js';
import { button, input, select } from './parts.js';
import { TYPES, wordOf } from './types.js';

const MERGES = [['newest'], ['sum'], ['set'], ['map']];

/** The members of an object's tree, each as its JSON. */
export const textsOf = node => new Map([...(node?.members ?? [])].map(([name, value]) => [name, value.text]));

/** @param found the trees of the columns that the table has */
export function columnsForm(found, oninput) {
  const lines = h('div', { class: 'columns' });
  const add = button('Add a column', () => {
    const line = lineOf(null);
    lines.append(line);
    line.querySelector('input').focus();
    oninput();
  });
  lines.append(...found.map(lineOf));
  const stated = () => [...lines.children].filter(line => line.name() !== '');
  return {
    element: h('div', { class: 'stack' }, lines, h('div', { class: 'buttons' }, add)),
    names: () => stated().map(line => line.name()),
    showMerges: merges => lines.classList.toggle('merges', merges),
    /** Undefined when there are no columns. */
    json: merges => (stated().length === 0 ? undefined : `[${stated().map(line => line.json(merges))}]`),
  };

  function lineOf(column) {
    const [texts, was] = [textsOf(column), column ? JSON.parse(column.text) : {}];
    const typed = typedOf(column?.members.get('default'));
    const name = input(null, { value: was.name ?? '' });
    const kinds = { ...TYPES, ...(column && { [wordOf(was)]: was }) };
    // A definition without a format keeps the column's, so its plain type is no choice.
    const words = Object.keys(kinds).filter(word => !(was.format && word === was.type));
    const type = select(
      null,
      words.map(word => [word]),
      column && wordOf(was),
    );
    const fallback = input(null, { value: typed, placeholder: 'none' });
    const merge = select(null, MERGES, was.merge);
    const nullable = h('input', { type: 'checkbox', checked: was.nullable });
    const labelled = (text, control, kind = '') => h('label', { class: `field ${kind}` }, h('span', {}, text), control);
    const line = h(
      'div',
      { class: 'column', role: 'group', 'aria-label': 'Column' },
      labelled('Column name', name),
      labelled('Type', type),
      labelled('Default', fallback),
      labelled('Merged as', merge, 'merge'),
      h('label', { class: 'inline' }, nullable, 'May be null'),
      button(
        'Remove',
        () => {
          line.remove();
          add.focus();
          oninput();
        },
        { class: 'quiet' },
      ),
    );
    line.name = () => (name.value === was.name ? was.name : name.value.trim());
    line.json = merges =>
      objectOf(
        new Map([
          ...texts,
          ['name', JSON.stringify(line.name())],
          ['type', JSON.stringify(kinds[type.value].type)],
          ['format', JSON.stringify(kinds[type.value].format)],
          ['nullable', String(nullable.checked)],
          [
            'default',
            fallback.value === typed
              ? texts.get('default')
              : defaultOf(line.name(), kinds[type.value].type, fallback.value),
          ],
          ['merge', merges && merge.value !== 'newest' ? JSON.stringify(merge.value) : undefined],
        ]),
      );
    return line;
  }
}

/** A default as people type it: a plain text without its quotes. */
function typedOf(node) {
  if (node === undefined) {
    return '';
  }
  return node.type === 'string' && /^\p{L}[\p{L}\d _-]*$/u.test(node.string) && !treeOrNull(node.string)
    ? node.string
    : oneLine(node.text);
}

/** What is JSON is taken as that, but in a column of strings, where 7 is a text too. */
function defaultOf(name, type, text) {
  if (text === '') {
    return undefined;
  }
  const node = treeOrNull(text);
  if (node && (type !== 'string' || node.type === 'string' || node.type === 'null' || node.members?.has('constant'))) {
    return node.text;
  }
  if (type !== 'string' && type !== 'any') {
    throw refusal('Invalid default', `the default of the column ${name} must be of type ${type}, but is ${text}`);
  }
  return JSON.stringify(text);
}
