// What is typed into a form and not saved. A save settles only what it sent, however long it takes.

const drafts = new WeakMap();

const controlsOf = form => [...form.querySelectorAll('input, select, textarea')];
const propertyOf = ({ type }) => (type === 'checkbox' || type === 'radio' ? 'checked' : 'value');
const typedIn = form => JSON.stringify(controlsOf(form).map(control => control[propertyOf(control)]));

/** Follows a form from what it holds now. While it differs from what is saved, leaving its page asks first. */
export function draftOf(form) {
  let saved = typedIn(form);
  const draft = {
    isChanged: () => typedIn(form) !== saved,
    /** What the form holds is saved, or the page itself has put it there. */
    settle() {
      saved = typedIn(form);
    },
    /**
     * Call it when the form's values are read for a save.
     * @returns what to call after that save. It runs `clear`, unless the user has typed on
     */
    sending() {
      const sent = typedIn(form);
      return clear => {
        saved = sent;
        if (clear && !draft.isChanged()) {
          clear();
          draft.settle();
        }
      };
    },
  };
  drafts.set(form, draft);
  return draft;
}

/** Whether a form below this element has unsaved changes. */
export const hasDraft = root => [...root.querySelectorAll('form')].some(form => drafts.get(form)?.isChanged());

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
