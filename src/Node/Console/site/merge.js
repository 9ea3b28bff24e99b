// The versions of a row side by side, and the form that makes one row of them.

import { valueOf } from './cells.js';
import { h } from './dom.js';
import { coloured, editor, fitting } from './editor.js';
import { timeLeft } from './expiry.js';
import { instant } from './format.js';
import { objectOf, oneLine, pretty, treeOrNull } from './json.js';
import { badge, button, form, muted } from './parts.js';
import { visible } from './shell.js';

let forms = 0;

const memberOf = (version, name) => version.node?.members?.get(name);
const textOf = (version, name) => memberOf(version, name) && oneLine(memberOf(version, name).text);
const labelOf = at => `Version ${at + 1}`;

/** The members that are not the same in all versions that have a value. */
function differing(versions) {
  const written = versions.filter(version => !version.deleted);
  const names = new Set(written.flatMap(version => [...(version.node?.members?.keys() ?? [])]));
  return [...names].filter(name => new Set(written.map(version => textOf(version, name))).size > 1);
}

/** The versions come newest first, and those that lost come last. `take` is false for a caller who only reads. */
export function versionCards(versions, take) {
  const marked = differing(versions);
  const isRead = versions.find(version => version.state !== 'lost');
  const linesOf = version =>
    [...new Set([...(version.node?.members?.keys() ?? []), ...marked])].map(name =>
      h(
        marked.includes(name) ? 'mark' : 'span',
        {},
        h('span', { class: 'json-name' }, visible(name)),
        ': ',
        memberOf(version, name)
          ? coloured(textOf(version, name).length > 40 ? pretty(textOf(version, name)) : textOf(version, name), visible)
          : muted('not there'),
      ),
    );
  return h(
    'div',
    { class: 'versions' },
    versions.map((version, at) =>
      h(
        'article',
        { class: `version ${version.state}` },
        h(
          'div',
          {},
          h(
            'p',
            {},
            h('strong', {}, labelOf(at)),
            ' ',
            version === isRead && !version.deleted && badge('reads return this', 'good'),
            version.state === 'lost' && badge('lost', 'bad'),
          ),
          h(
            'p',
            { class: 'hint', title: version.id },
            `${version.site ? `${version.site}, ` : ''}${instant(version.time)}`,
            version.ttlMs > 0 && `, expires in ${timeLeft(version.ttlMs)}`,
          ),
        ),
        h('div', { class: 'members-of' }, version.deleted ? h('mark', {}, 'removed the row') : linesOf(version)),
        version.state === 'current'
          ? h('p', { class: 'muted' }, 'This is the row now.')
          : button(version.state === 'lost' ? 'Bring it back …' : 'Take this …', () => take(version), {
              hidden: !take,
              'aria-label': `${version.state === 'lost' ? 'Bring it back' : 'Take this'}: ${labelOf(at)}`,
            }),
      ),
    ),
  );
}

/**
 * A choice for each member that differs, above an editor with the result.
 * @param draft what was typed before, if anything
 */
export function mergeForm(versions, columns, draft, { keep, save, cancel }) {
  const id = `merge-${++forms}`;
  const first = versions.find(version => !version.deleted);
  const code = editor(id, 'The merged row', () => {
    keep(code.area.value);
    tick();
  });
  const choices = differing(versions).map(name => ({
    name,
    radios: versions
      .filter(version => !version.deleted)
      .map(version => [version, h('input', { type: 'radio', onchange: () => pick(name, version) })]),
  }));
  choices.forEach(({ radios }, at) =>
    radios.forEach(([, radio]) => {
      radio.name = `${id}-${at}`;
    }),
  );
  code.check = fitting(columns);
  code.set(draft ?? pretty(first?.node.text ?? '{}'));
  tick();
  return form(
    'editor merging',
    () => code.isSound() && save(code.area.value),
    choices.map(({ name, radios }) =>
      h(
        'fieldset',
        { class: 'picks' },
        h('legend', { class: 'key' }, visible(name)),
        radios.map(([version, radio]) =>
          h(
            'label',
            {},
            radio,
            muted(labelOf(versions.indexOf(version))),
            h('span', { class: 'key' }, valueOf(memberOf(version, name)) || 'not there'),
          ),
        ),
      ),
    ),
    code.element,
    h(
      'div',
      { class: 'buttons' },
      h('button', { type: 'submit', class: 'primary' }, 'Save the merged row'),
      button('Cancel', cancel),
    ),
  );

  /** Changes that member alone, so that what was typed stays. */
  function pick(name, version) {
    const members = code.isSound() && treeOrNull(code.area.value).members;
    if (members) {
      code.set(
        pretty(
          objectOf(new Map([...[...members].map(([each, node]) => [each, node.text]), [name, textOf(version, name)]])),
        ),
      );
      keep(code.area.value);
    }
    tick();
  }

  function tick() {
    const now = { node: treeOrNull(code.area.value) };
    for (const { name, radios } of choices) {
      const same = radios.filter(([version]) => textOf(version, name) === textOf(now, name)).map(([, radio]) => radio);
      const ticked = same.find(radio => radio.checked) ?? same[0];
      radios.forEach(([, radio]) => {
        radio.checked = radio === ticked;
      });
    }
  }
}
