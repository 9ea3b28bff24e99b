// What is shown in place of a page that the caller may not use.

import { h } from './dom.js';
import { button, head } from './parts.js';
import { whyNot } from './rights.js';
import { prompt } from './signin.js';

const pageOf = (title, contents) => ({
  title,
  mount(root) {
    root.append(head(title), h('div', { class: 'empty' }, contents()));
    return () => {};
  },
});

export const signInPage = pageOf('Sign in', () => [
  h('p', {}, 'This node shows its data only to a valid token.'),
  h('p', {}, button('Enter a token', prompt, { class: 'primary' })),
]);

export const barredPage = (title, need) =>
  pageOf(title, () => [
    h('p', {}, whyNot(need)),
    h('p', {}, 'Your name at the top of the page shows your rights, and lets you sign out.'),
  ]);
