// The keyboard's focus outlives the element that has it, so that no page has to see to that.

const FOCUSABLE = 'a[href], button:enabled, input:enabled, select:enabled, textarea:enabled, summary';

const nameOf = element =>
  `${element.localName} ${element.id || element.getAttribute('aria-label') || element.textContent}`;
const isUsable = element => element.isConnected && !element.disabled && element.getClientRects().length > 0;

/**
 * When the focused element goes or is disabled, the focus moves to the one that replaces it, else to the nearest that
 * is left.
 */
export function keepFocus(main) {
  let held = null;
  main.addEventListener('focusin', ({ target }) => {
    held = { element: target, name: nameOf(target), around: [] };
    for (let above = target.parentElement; above && above !== main.parentElement; above = above.parentElement) {
      held.around.push(above);
    }
  });
  addEventListener('pointerdown', ({ target }) => {
    if (!target.closest?.(`${FOCUSABLE}, dialog`)) {
      held = null;
    }
  });
  new MutationObserver(() => {
    const active = document.activeElement;
    if (held === null || isUsable(held.element) || (active !== document.body && active !== held.element)) {
      return;
    }
    const within = held.around
      .filter(above => above.isConnected)
      .map(above => [...above.querySelectorAll(FOCUSABLE)].filter(isUsable));
    const same = within.flat().find(element => nameOf(element) === held.name);
    // A second Enter must not land on what deletes.
    const near = within
      .slice(0, -1)
      .flat()
      .find(element => !element.classList.contains('danger'));
    (same ?? near ?? main.querySelector('h1') ?? main).focus({ preventScroll: true });
  }).observe(document.body, { subtree: true, childList: true, attributeFilter: ['disabled', 'hidden'] });
}
