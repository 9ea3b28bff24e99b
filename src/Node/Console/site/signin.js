// Who is signed in: the dialogs that ask for a token and show it, and the sign-out.

import { get, sendWith, whenRejected, whole } from './api.js';
import { field, h, notice, setText } from './dom.js';
import { moment } from './format.js';
import { button, factsOf, failureNotice, form, input, named } from './parts.js';
import { setCaller } from './rights.js';
import { visible } from './shell.js';
import { forget, keep, shown } from './token.js';

const PATH = '/v1/whoami';

const opener = document.getElementById('token');

/** `caller` is the last response to whoami, and `rejection` the node's 401 since then. */
export const session = { caller: null, rejection: null };

let [asking, isDeclined] = [null, false];
let page = null;

/**
 * Connects the page, before its first request.
 * @param hooks `isDirty()`; `changed()`, called when the session changes; `clear()`, which ends the view without asking
 */
export function attach(hooks) {
  page = hooks;
  whenRejected(renew);
  opener.addEventListener('click', () => (session.rejection ? prompt() : describe()));
  // Polls go on after Cancel, and must not ask again and again. The reader's next action does.
  const allow = () => {
    isDeclined = false;
  };
  addEventListener('hashchange', allow);
  document.getElementById('main').addEventListener('submit', allow, true);
  document.getElementById('main').addEventListener('click', ({ target }) => target.closest('button') && allow(), true);
  label();
}

/** Asks the node who the caller is. Rights can change, and a rejected token can become valid again. */
export async function identify() {
  const token = shown();
  const caller = await get(PATH, { patience: 5000, isPoll: true });
  if (token === shown()) {
    accept(caller);
  }
}

function accept(caller) {
  Object.assign(session, { caller, rejection: null });
  setCaller(caller);
  label();
  page.changed();
}

/** Handles the 401 for a request with the token `tried`. @returns whether there is another token to try */
async function renew(tried, rejection) {
  if (tried !== shown()) {
    return true;
  }
  session.rejection = rejection;
  label();
  page.changed();
  return !isDeclined && prompt();
}

/** Asks for a token. @returns whether the page goes on with a new one */
export function prompt() {
  asking ??= ask().finally(() => {
    asking = null;
  });
  return asking;
}

function label() {
  const name = session.caller?.name;
  opener.hidden = !name && !session.rejection && shown() === null;
  setText(opener, session.rejection ? 'Sign in' : name ? `Signed in as ${visible(name)}` : 'Token');
}

/** Only a new document is sure to have nothing of the former caller: no row, secret, chart or pending request. */
function restart(token) {
  page.clear();
  document.body.hidden = true;
  isDeclined = true;
  forget(token);
  history.replaceState(null, '', location.pathname);
  location.reload();
}

/** Shows a modal dialog. @returns what closes it */
function open(title, cancel, ...children) {
  const back = document.activeElement;
  const dialog = h(
    'dialog',
    {
      'aria-labelledby': 'token-title',
      oncancel: event => {
        event.preventDefault();
        cancel();
      },
    },
    h('h2', { id: 'token-title' }, title),
    children,
  );
  document.body.append(dialog);
  dialog.showModal();
  return () => {
    dialog.close();
    dialog.remove();
    (back.isConnected && back !== document.body ? back : document.querySelector('main h1'))?.focus();
  };
}

const signOutButton = () => button('Sign out', () => restart(null), { class: 'danger' });

function ask() {
  const { promise, resolve } = Promise.withResolvers();
  const typed = input('new-token', { type: 'password', required: true });
  const said = h('div');
  const former = session.caller?.name;
  let isOpen = true;
  const close = open(
    shown() ? 'The node does not accept this token' : 'The node requires a token',
    () => end(false),
    form(
      'stack',
      check,
      field('Token', typed, 'an administrator creates one with raftctl token create'),
      said,
      page.isDirty() &&
        h(
          'p',
          {},
          `Your unsaved changes stay if you sign in${former ? ` as ${visible(former)}` : ''} again. ` +
            'To use another name, cancel and copy them first.',
        ),
      h(
        'div',
        { class: 'buttons' },
        shown() && signOutButton(),
        button('Cancel', () => end(false)),
        h('button', { type: 'submit', class: 'primary' }, 'Sign in'),
      ),
    ),
  );
  if (shown() && session.rejection) {
    tell(session.rejection);
  }
  typed.focus();
  return promise;

  function tell(failure) {
    said.replaceChildren(
      failure.status === 401
        ? notice('bad', `The token is rejected: ${visible(failure.message)}.`)
        : failureNotice(failure),
    );
  }

  function end(hasToken) {
    [isOpen, isDeclined] = [false, !hasToken];
    close();
    resolve(hasToken);
  }

  async function check() {
    const given = typed.value.trim();
    said.replaceChildren();
    let caller;
    try {
      caller = JSON.parse(await whole(await sendWith(given, 'GET', PATH), 'text'));
    } catch (failure) {
      tell(failure);
      typed.select();
      return;
    }
    if (isOpen && former && former !== caller.name) {
      restart(given);
    } else if (isOpen) {
      keep(given);
      end(true);
      accept(caller);
    }
  }
}

function describe() {
  const { name, expires, rights = [], without, ignored = [] } = session.caller ?? {};
  const lineOf = ({ role, on }) => h('div', {}, role, on && [' on ', named(on.join(', '))]);
  const stay = button('Close', () => close());
  const close = open(
    name ? `Signed in as ${visible(name)}` : 'Your token',
    () => close(),
    name
      ? h(
          'dl',
          { class: 'facts' },
          factsOf([
            ['Rights', rights.length > 0 ? rights.map(lineOf) : 'none'],
            without && ['Without', without.join(', ')],
            ['Expires', expires ? moment(expires) : 'never'],
          ]),
        )
      : h('p', {}, session.caller ? 'This node requires no token.' : 'The node has not said yet whose token this is.'),
    ignored.map(note => h('p', { class: 'hint' }, `Ignored: ${visible(note)}`)),
    shown() === null && h('p', {}, 'Your browser’s certificate signs you in. Close the browser to sign out.'),
    shown() !== null && page.isDirty() && h('p', {}, 'Signing out drops your unsaved changes.'),
    h('div', { class: 'buttons' }, stay, shown() !== null && signOutButton()),
  );
  stay.focus();
}
