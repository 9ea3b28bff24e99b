// What is typed into a form and not saved. A save settles only what it sent, however long it takes.

import { h, setText } from './dom.js';
import { asNotice } from './notices.js';

const drafts = new WeakMap();

const controlsOf = form => [...form.querySelectorAll('input, select, textarea')];
const propertyOf = ({ type }) => (type === 'checkbox' || type === 'radio' ? 'checked' : 'value');
const typedIn = form => JSON.stringify(controlsOf(form).map(control => control[propertyOf(control)]));

/** Follows a form from what it holds now. While it differs from what is saved, leaving its page asks first. */
export function draftOf(form) {
  // `followed` is the stored version that `follow` has put into the form.
  let [saved, followed] = [typedIn(form), undefined];
  const draft = {
    isChanged: () => typedIn(form) !== saved,
    /** What the form holds is saved, or the page itself has put it there. */
    settle() {
      [saved, followed] = [typedIn(form), undefined];
    },
    /** Call it after each read. `fill` puts a new version into the form, unless the user has changed that. */
    follow(version, fill) {
      if (version !== followed && !draft.isChanged()) {
        fill();
        [saved, followed] = [typedIn(form), version];
      }
    },
    /**
     * Call it when the form's values are read for a save.
     * @returns what to call after that save. It runs `clear`, unless the user has typed on
     */
    sending() {
      const sent = typedIn(form);
      return clear => {
        [saved, followed] = [sent, undefined];
        if (clear && !draft.isChanged()) {
          clear();
          draft.settle();
        }
      };
    },
  };
  guard(form, draft);
  return draft;
}

/** Leaving the element's page asks first while `draft.isChanged()`. `draft.loses` may say what would be lost. */
export function guard(element, draft) {
  element.dataset.draft = '';
  drafts.set(element, draft);
}

/** What is unsaved below this element. */
export const draftsIn = root =>
  [...root.querySelectorAll('[data-draft]')].map(each => drafts.get(each)).filter(draft => draft.isChanged());

/** Copies what is typed in a form to the one that replaces it, by the ids of the controls. */
export function carryOver(old, fresh) {
  for (const control of controlsOf(old)) {
    const [heir, property] = [controlsOf(fresh).find(each => each.id === control.id), propertyOf(control)];
    if (heir && heir[property] !== control[property]) {
      heir[property] = control[property];
      heir.dispatchEvent(new Event('change'));
    }
  }
}

/** What follows the sentence about a save if the user has typed on. */
export const TYPED_SINCE = ' What you typed since is not saved yet.';

/** The sentence or notice about a save. It has `TYPED_SINCE` whenever the form `isChanged()`. */
export function savedNotice(what, form, isChanged) {
  const [element, since, listening] = [asNotice(what), h('span'), new AbortController()];
  const update = () => setText(since, isChanged() ? TYPED_SINCE : '');
  for (const name of ['input', 'click']) {
    form.addEventListener(name, () => (element.isConnected ? update() : listening.abort()), {
      signal: listening.signal,
    });
  }
  update();
  element.append(since);
  return element;
}
