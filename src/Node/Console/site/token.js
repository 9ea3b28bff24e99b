// The token that this page shows, where nodes ask for one. It is kept for this tab alone, and gone with it.

import { field, h } from './dom.js';

const NAME = 'token';
const button = document.getElementById('token');

let [token, asking, isDeclined] = [stored(), null, false];

/** What requests show; null for none. */
export const shown = () => token;

/**
 * A request was refused for want of a token, or over the one that it showed.
 * @param tried what it showed
 * @returns whether there is another one to try
 */
export async function renew(tried) {
  if (token !== tried) {
    return true;
  }
  // Asked once: the page goes on asking the node, and must not go on asking its reader.
  return !isDeclined && (asking ??= ask(tried).finally(() => { asking = null; }));
}

function stored(value) {
  try {
    if (value !== undefined) {
      sessionStorage.setItem(NAME, value);
    }
    return sessionStorage.getItem(NAME);
  } catch {
    return value ?? null; // The browser keeps nothing: it is for this page alone.
  }
}

function ask(tried) {
  return new Promise(answer => {
    const back = document.activeElement;
    const input = h('input', { type: 'password', autocomplete: 'off', spellcheck: 'false', required: true });
    const dialog = h('dialog', { 'aria-labelledby': 'token-title', oncancel: event => { event.preventDefault(); close(null); } },
      h('h2', { id: 'token-title' }, tried ? 'The node does not accept this token' : 'The node requires a token'),
      h('form', { onsubmit: event => { event.preventDefault(); close(input.value.trim()); } },
        field('Token', input, 'create one with raftctl token create; the role monitor can see the cluster’s status'),
        h('div', { class: 'buttons' },
          h('button', { type: 'button', onclick: () => close(null) }, 'Cancel'),
          h('button', { type: 'submit', class: 'primary' }, 'Use it'))));
    function close(given) {
      dialog.close();
      dialog.remove();
      (back === document.body ? document.querySelector('main h1') : back)?.focus();
      isDeclined = !given;
      if (given) {
        token = given;
        stored(given);
      }
      button.hidden = false;
      answer(Boolean(given));
    }
    document.body.append(dialog);
    dialog.showModal();
    input.focus();
  });
}

button.hidden = token === null;
button.addEventListener('click', () => {
  isDeclined = false;
  asking ??= ask(token).finally(() => { asking = null; });
});
