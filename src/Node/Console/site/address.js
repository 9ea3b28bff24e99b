// The address, which holds the page and its search, and the browser's history of them.

/** The entry of the history whose page is shown. Each entry's state has its position, `at`. */
let shown = { at: history.state?.at ?? 0, hash: location.hash };

/** How far each entry was scrolled when it was left, and the last query of each page. */
const [scrolled, queries] = [new Map(), new Map()];

let scrolling = null;

const pathOf = hash => hash.split('?')[0];

/** The parameters of the page that is shown. */
export const query = () => new URLSearchParams(shown.hash.split('?')[1]);

/** The parameters that the page with this address had when it was last shown. */
export const lastQuery = hash => new URLSearchParams(queries.get(hash));

/** Sets parameters of the address, without a new entry in the history. An empty or false value removes one. */
export function keepInAddress(values) {
  const parameters = query();
  Object.entries(values).forEach(([name, value]) => (value ? parameters.set(name, value) : parameters.delete(name)));
  const hash = pathOf(shown.hash) + (parameters.size > 0 ? `?${parameters}` : '');
  if (hash !== shown.hash && location.hash === shown.hash) {
    history.replaceState(history.state, '', hash);
    shown.hash = location.hash;
  }
}

/**
 * Calls `show` now and for each new address. A page that `isDirty` is left only if `mayLeave` agrees. The browser
 * returns to that page before the question, so that every entry of the history keeps its address.
 */
export function followAddress({ show, isDirty, mayLeave }) {
  let [wanted, allowed] = [null, null];
  history.scrollRestoration = 'manual';
  addEventListener('popstate', () => {
    // Entries with the same address show the same page, and no hashchange tells of a move between them.
    if (location.hash === shown.hash) {
      shown.at = positionOr(shown.at);
    }
  });
  addEventListener('hashchange', async () => {
    const at = positionOr(shown.at + 1);
    const asked = wanted;
    wanted = null;
    if (at === shown.at) {
      if (asked !== null && (await mayLeave())) {
        allowed = asked;
        history.go(asked - at);
      }
    } else if (at !== allowed && isDirty()) {
      wanted = at;
      history.go(shown.at - at);
    } else {
      scrolled.set(shown.at, scrollY);
      queries.set(pathOf(shown.hash), query());
      [shown, allowed] = [{ at, hash: location.hash }, null];
      show();
      scrollBack(scrolled.get(at) ?? 0);
    }
  });
  addEventListener('beforeunload', event => {
    if (isDirty()) {
      event.preventDefault();
    }
  });
  positionOr(shown.at);
  show();
}

/** The position of the browser's current entry. A new entry gets the one given. */
function positionOr(at) {
  if (history.state?.at === undefined) {
    history.replaceState({ at }, '');
    scrolled.delete(at);
  }
  return history.state.at;
}

/** A page grows as its responses arrive, so this scrolls until it gets there or the user takes over. */
function scrollBack(top) {
  scrolling?.abort();
  const own = (scrolling = new AbortController());
  const growth = new ResizeObserver(step);
  growth.observe(document.getElementById('main'));
  own.signal.addEventListener('abort', () => growth.disconnect());
  for (const name of ['wheel', 'pointerdown', 'keydown']) {
    addEventListener(name, () => own.abort(), { signal: own.signal });
  }
  step();

  function step() {
    scrollTo(0, top);
    if (scrollY >= top - 1) {
      own.abort();
    }
  }
}
