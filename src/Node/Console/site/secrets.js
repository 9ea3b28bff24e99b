// Secrets that a node shows only once. Each stays until it is dismissed, and leaving asks until it is copied.

import { h, notice } from './dom.js';
import { guard } from './drafts.js';
import { action, button, input } from './parts.js';
import { visible } from './shell.js';

/** @returns an element with `show(name, sentence, secret)`, and `drop(name)` for a secret that no longer works */
export function secretsBox() {
  const box = h('div', { id: 'secrets', class: 'stack' });
  box.drop = name => [...box.children].find(each => each.dataset.name === name)?.remove();
  box.show = (name, sentence, secret) => {
    const element = secretNotice(name, sentence, secret);
    box.drop(name);
    box.prepend(element);
    element.querySelector('input').focus();
  };
  return box;
}

function secretNotice(name, sentence, secret) {
  let isCopied = false;
  const text = input(null, {
    value: secret,
    readonly: true,
    class: 'key',
    'aria-label': `The secret of ${visible(name)}`,
    onfocus: () => text.select(),
    oncopy: () => {
      isCopied = true;
    },
  });
  // Browsers have the clipboard only for https and this machine.
  const copy =
    navigator.clipboard &&
    button('Copy', () =>
      navigator.clipboard.writeText(secret).then(
        () => {
          [copy.textContent, isCopied] = ['Copied', true];
        },
        () => text.focus(),
      ),
    );
  const dismiss = action('Dismiss', name, () => element.remove());
  const element = notice(
    'good',
    h('p', {}, h('strong', {}, `${visible(sentence)} `), 'Copy it now: it is not shown again.'),
    h('div', { class: 'below' }, text, copy, dismiss),
  );
  element.dataset.name = name;
  guard(element, { isChanged: () => !isCopied, loses: `The secret of ${name} is not copied, and is not shown again.` });
  return element;
}
