// A question before something happens that others notice.

import { command, field, h, keyed } from './dom.js';
import { visible } from './shell.js';
import { follow } from './watch.js';

/**
 * Asks. The answer "no" has the focus first, and Escape means it.
 * @param title what is to be done
 * @param sentences what will happen; where that can change, a function, which is called again while the dialog is open
 * @param yes what the button says that does it
 * @param run the command that does the same, or null
 * @param typed what must be typed first, for what can't be undone
 * @returns whether to do it
 */
export function confirm(title, sentences, yes, { run = null, danger = false, typed = null } = {}) {
  return new Promise(answer => {
    const back = document.activeElement;
    const no = h('button', { type: 'button', onclick: () => close(false) }, 'Cancel');
    const go = h(
      'button',
      { type: 'button', class: danger ? 'danger' : 'primary', disabled: typed !== null, onclick: () => close(true) },
      yes,
    );
    const proof = h('input', {
      id: 'typed',
      autocomplete: 'off',
      spellcheck: 'false',
      oninput: () => {
        go.disabled = proof.value.trim() !== typed;
      },
      onkeydown: event => {
        if (event.key === 'Enter') {
          event.preventDefault();
          go.click();
        }
      },
    });
    const said = h('div', { class: 'sentences', 'aria-live': 'polite' });
    const unfollow = follow(() =>
      keyed(said, (typeof sentences === 'function' ? sentences() : sentences).filter(Boolean), String, sentence =>
        h('p', {}, visible(sentence)),
      ),
    );
    const dialog = h(
      'dialog',
      {
        'aria-labelledby': 'dialog-title',
        oncancel: event => {
          event.preventDefault();
          close(false);
        },
      },
      h('h2', { id: 'dialog-title' }, visible(title)),
      said,
      typed !== null && field(`Type ${visible(typed)} to confirm`, proof),
      run && h('p', { class: 'same' }, 'Equivalent command: ', command(run)),
      h('div', { class: 'buttons' }, no, go),
    );
    const leave = () => close(false);
    function close(decided) {
      removeEventListener('hashchange', leave);
      unfollow();
      dialog.close();
      dialog.remove();
      back?.focus?.({ preventScroll: true });
      answer(decided);
    }
    // The question is about the view that is being left.
    addEventListener('hashchange', leave);
    document.body.append(dialog);
    dialog.showModal();
    (typed === null ? no : proof).focus();
  });
}

/** Asks before a form with unsaved changes is filled anew. */
export const confirmDrop = sentence => confirm('Drop your changes?', [sentence], 'Drop them', { danger: true });
