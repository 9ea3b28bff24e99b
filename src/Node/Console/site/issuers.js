// The identity providers whose JWTs the cluster accepts, and the state of their keys.

import { absent, exact, newKey, pathOf, send, whole } from './api.js';
import { confirm, confirmDrop } from './dialog.js';
import { field, h } from './dom.js';
import { draftOf, TYPED_SINCE } from './drafts.js';
import { objectOf, pretty, tree } from './json.js';
import { whileTrue } from './notices.js';
import { action, badge, form, grid, head, input, lifetime, muted, named } from './parts.js';
import { raftctl, visible } from './shell.js';

const ROOT = '/v1/issuers';
const READ_ONLY = ['name', 'keyIds', 'error', 'disabled', 'revision'];
const EXAMPLE = `{
  "issuer": "the iss of its JWTs",
  "audience": "raft",
  "rules": [{ "role": "write", "on": ["notes/{sub}/"] }]
}`;

export const title = 'Issuers';

export function mount(root) {
  const page = lifetime();
  // The issuer that the form was filled from, so that saving it undoes no other administrator's change.
  let edited = null;
  let issuers = [];
  const issuerOf = called => issuers.find(issuer => issuer.name === called);
  const name = input('issuer-name', { required: true });
  const definition = h('textarea', {
    id: 'issuer-definition',
    rows: 10,
    required: true,
    spellcheck: 'false',
    placeholder: EXAMPLE,
  });
  const list = grid(
    'Issuers',
    [
      { name: 'Name', class: 'wraps', cell: issuer => named(issuer.name) },
      {
        name: 'Issuer',
        class: 'wraps',
        cell: issuer => [named(issuer.issuer), line(muted(`for ${audiencesOf(issuer)}`))],
      },
      { name: 'Rules', class: 'wraps', cell: rulesOf },
      { name: 'Keys', class: 'wraps', cell: keysOf },
      {
        name: 'Actions',
        class: 'acts',
        cell: issuer => [
          action('Edit', issuer.name, () => edit(issuer.name)),
          !issuer.keys && action('Fetch keys', issuer.name, () => refresh(issuer.name)),
          action('Delete …', issuer.name, () => remove(issuer.name), true),
        ],
      },
    ],
    issuer => `${issuer.revision} ${issuer.name}`,
  );
  root.append(
    head(title, 'Users sign in with the JWTs of these providers. Rules turn their claims into rights.'),
    ...page.said,
    list,
    h(
      'section',
      { class: 'panel' },
      h('h2', {}, 'Define an issuer'),
      form(
        'stack',
        define,
        field('Name', name),
        field('Definition', definition, 'JSON with issuer, audience and rules; also keys, keysUrl, ca, deny and limits'),
        h('div', { class: 'buttons' }, h('button', { type: 'submit', class: 'primary' }, 'Define it')),
      ),
    ),
  );
  const draft = draftOf(name.form);
  page.repeat(show, 5000);
  return page.end;

  function show() {
    return page.read(async signal => {
      issuers = (await exact('GET', ROOT, { signal })).items;
      list.show(issuers, 'There is no issuer yet.');
      const opened = edited;
      const listed = opened && issuerOf(opened.called);
      if (listed && String(listed.revision) !== String(opened.revision) && !draft.isChanged()) {
        const members = await membersOf(opened.called, signal);
        if (edited === opened) {
          draft.follow(members.get('revision').text, () => fill(opened.called, members));
        }
      }
    });
  }

  async function membersOf(called, signal) {
    return tree(await whole(await send('GET', pathOf(ROOT, called), { signal }), 'text', signal)).members;
  }

  function fill(called, members) {
    const specified = [...members].filter(([member]) => !READ_ONLY.includes(member));
    edited = { called, revision: members.get('revision').text };
    name.value = called;
    definition.value = pretty(objectOf(specified.map(([member, node]) => [member, node.text])));
  }

  function edit(called) {
    return page.fetch(async () => {
      const members = await membersOf(called);
      if (draft.isChanged() && !(await confirmDrop(`The form then shows ${called}.`))) {
        return;
      }
      fill(called, members);
      draft.settle();
      definition.focus();
    });
  }

  async function define() {
    const called = name.value.trim();
    await page.write(async () => {
      const [path, body, saved] = [pathOf(ROOT, called), definition.value, draft.sending()];
      if (
        (await exact('GET', path).catch(absent)) &&
        !(await confirm(`Replace the issuer ${called}?`, ['The new rules apply to its users at once.'], 'Replace it'))
      ) {
        return null;
      }
      const headers = edited?.called === called ? { 'If-Match': `"${edited.revision}"` } : {};
      const { error, revision } = await exact('PUT', path, { body, headers });
      edited = { called, revision };
      saved(() => {
        edited = null;
        name.form.reset();
      });
      const since = draft.isChanged() ? TYPED_SINCE : '';
      return error
        ? whileTrue(`Defined ${called}, but: ${error}.${since}`, () => issuerOf(called)?.error)
        : whileTrue(`Defined ${called}.${since}`, () => issuerOf(called));
    });
    await show();
  }

  async function refresh(called) {
    await page.write(async () => {
      await exact('POST', `${pathOf(ROOT, called)}/refresh`);
      return `Fetched the keys of ${called}.`;
    });
    await show();
  }

  async function remove(called) {
    if (
      await confirm(`Delete the issuer ${called}?`, ['Nodes reject all of its JWTs from then on.'], 'Delete it', {
        danger: true,
        run: raftctl('issuer delete', called),
      })
    ) {
      await page.write(async () => {
        await exact('DELETE', pathOf(ROOT, called), { headers: { 'Idempotency-Key': newKey() } });
        edited = edited?.called === called ? null : edited;
        return whileTrue(`Deleted ${called}.`, () => !issuerOf(called));
      });
      await show();
    }
  }
}

function line(...content) {
  return h('div', {}, ...content);
}

function audiencesOf({ audience, otherAudiences }) {
  return visible([audience, ...(otherAudiences ?? [])].join(', '));
}

function rulesOf({ rules = [], deny = [], limits = {} }) {
  const stated = Object.entries(limits ?? {}).filter(([, value]) => value !== null);
  return [
    rules.length === 0 && muted('none'),
    ...rules.map(({ role, on, when }) =>
      line(
        badge(role, role === 'admin' ? 'bad' : 'accent'),
        on && [' ', named(on.join(', '))],
        when && muted(` when ${visible(JSON.stringify(when))}`),
      ),
    ),
    deny.length > 0 && line(muted(`denied subjects: ${deny.length}`)),
    stated.length > 0 && line(muted(`limits: ${stated.map(limit => limit.join(' ')).join(', ')}`)),
  ];
}

function keysOf({ name, keyIds, error, disabled }) {
  return [
    keyIds.length > 0 ? named(keyIds.map(id => id || '(no id)').join(', ')) : badge('none', 'bad'),
    disabled && line(badge('disabled', 'bad'), ` by a restore: ${raftctl('issuer enable', name)}`),
    error && line(badge('error', 'warn'), ' ', visible(error)),
  ];
}
