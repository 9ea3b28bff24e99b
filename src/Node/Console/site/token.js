// The token that requests carry, where nodes require one. It is kept for this tab alone, and gone with it.

const NAME = 'token';

/** Null if the browser keeps nothing: the token is then for this page alone. */
function storage() {
  try {
    return sessionStorage;
  } catch {
    return null;
  }
}

const stored = () => storage()?.getItem(NAME) ?? null;

let token = stored();

/** What requests carry; null for none. */
export const shown = () => token;

export function keep(given) {
  token = given;
  storage()?.setItem(NAME, given);
}

/** Forgets the token, and all else that the tab has stored. Only the next document uses the token `next`. */
export function forget(next) {
  token = null;
  storage()?.clear();
  if (next) {
    storage()?.setItem(NAME, next);
  }
}

// The Back button can restore a whole page from before a sign-out, with its token and its data.
addEventListener('pageshow', ({ persisted }) => {
  if (persisted && token !== stored()) {
    document.body.hidden = true;
    location.reload();
  }
});
