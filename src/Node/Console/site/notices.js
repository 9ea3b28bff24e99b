// The place where a page answers what somebody did. A notice there is brought into view, and goes when it is false.

import { h, notice } from './dom.js';
import { visible } from './shell.js';

/** The node that is read may show a change only a moment after its response, so a notice outlasts so many reviews. */
const GRACE = 2;

const conditions = new WeakMap();

/** A sentence as the notice of a success; a notice as it is. */
export const asNotice = what => (typeof what === 'string' ? notice('good', visible(what)) : what);

/** A sentence or notice about a state that others may end. It goes when `holds()` is no longer true. */
export function whileTrue(what, holds) {
  const element = asNotice(what);
  let grace = GRACE;
  conditions.set(element, () => {
    grace = holds() ? 0 : grace - 1;
    return grace >= 0;
  });
  return element;
}

/**
 * @returns an element with `tell(...notices)`, which replaces what it says and leaves the focus where it is, and
 *   `review()`, for when a read has ended that began after the last `tell`
 */
export function outcomeBox(id = 'outcome') {
  const box = h('div', { id, 'aria-live': 'polite' });
  box.tell = (...notices) => {
    box.replaceChildren(...notices);
    if (notices.length > 0) {
      box.scrollIntoView({ block: 'nearest' });
    }
  };
  box.review = () => [...box.children].forEach(each => conditions.get(each)?.() === false && each.remove());
  return box;
}
