// The tokens of clients: who may do what, and how much. A secret is shown once, when it is made.

import { absent, exact, get, newKey, pathOf } from './api.js';
import { listTables } from './catalog.js';
import { confirm, confirmDrop } from './dialog.js';
import { field, h } from './dom.js';
import { draftOf, TYPED_SINCE } from './drafts.js';
import { moment } from './format.js';
import { limitInputs, limitsOf, usagePanel } from './limits.js';
import { action, badge, button, form, grid, head, input, lifetime, muted, named, select } from './parts.js';
import { scopeOf } from './rights.js';
import { secretsBox } from './secrets.js';
import { raftctl, visible } from './shell.js';
import { shown } from './token.js';

const ROLES = {
  read: 'reads rows and changes',
  write: 'also changes rows',
  monitor: 'sees the cluster’s state',
  admin: 'may do everything',
  site: 'links another site',
};
const TONES = { admin: 'bad', write: 'warn', read: 'accent', site: 'violet' };
const USAGE_PERIOD = 5000;

export const title = 'Tokens';

export function mount(root) {
  const page = lifetime();
  const secrets = secretsBox();
  const name = input('token-name', { required: true });
  const ttl = input('token-ttl', { placeholder: 'never' });
  const rights = h('span', {}, ROLES.read);
  const role = select(
    'token-role',
    Object.keys(ROLES).map(each => [each]),
    'read',
    { onchange: describeRole },
  );
  const on = h('textarea', { id: 'token-on', rows: 1, spellcheck: 'false', placeholder: 'all rows' });
  const list = grid(
    'Tokens',
    [
      { name: 'Token', class: 'wraps', cell: token => named(token.name) },
      {
        name: 'Role',
        cell: token => [
          badge(token.role, TONES[token.role]),
          token.disabled && [' ', badge('disabled', 'bad'), muted(` ${raftctl('token enable', token.name)}`)],
          token.roles && muted(` and ${visible(token.roles.join(', '))}`),
        ],
      },
      {
        name: 'Limited to',
        class: 'wraps',
        cell: token => (token.on ? named(token.on.join(', ')) : muted('all rows')),
      },
      { name: 'Limits', class: 'wraps', cell: limitsOf },
      { name: 'Expires', cell: endOf },
      {
        name: 'Actions',
        class: 'acts',
        cell: token => [
          token.role !== 'site' && action('Limit …', token.name, () => editLimits(token.name)),
          action('Revoke …', token.name, () => revoke(token.name), true),
        ],
      },
    ],
    token => token.name,
  );
  const usage = usagePanel();
  const rates = limitInputs();
  const limitsTitle = h('h2');
  const limitsPanel = h(
    'section',
    { class: 'panel', id: 'limits', hidden: true },
    limitsTitle,
    form(
      'controls',
      saveLimits,
      ...rates.labelled.map(([label, control]) => field(label, control)),
      h(
        'div',
        { class: 'buttons' },
        button('Cancel', () => {
          limitsPanel.hidden = true;
          limitsDraft.settle();
        }),
        h('button', { type: 'submit', class: 'primary' }, 'Set limits'),
      ),
    ),
  );
  const limitsDraft = draftOf(limitsPanel.querySelector('form'));
  let edited = null;
  root.append(
    head(title, 'Who may do what. Nodes require tokens once they have a file of administrators’ tokens.'),
    ...page.said,
    secrets,
    list,
    limitsPanel,
    usage.element,
    h(
      'section',
      { class: 'panel' },
      h('h2', {}, 'Make a token'),
      form(
        'controls',
        make,
        field('Name', name),
        field('Role', role, rights),
        field('Limited to', on, 'one per line, such as orders or kv/web/'),
        field('Expires after', ttl, 'such as 8h or 30d'),
        h('div', { class: 'buttons' }, h('button', { type: 'submit', class: 'primary' }, 'Make it')),
      ),
    ),
  );
  const draft = draftOf(name.form);
  page.repeat(show, USAGE_PERIOD);
  return page.end;

  function describeRole() {
    rights.replaceChildren(ROLES[role.value]);
  }

  function show() {
    return page.read(async signal => {
      list.show((await exact('GET', '/v1/tokens', { signal })).items, 'There is no token yet.');
      const open = !limitsPanel.hidden && list.items.find(token => token.name === edited);
      if (open) {
        limitsDraft.follow(JSON.stringify(open.limits ?? {}), () => rates.fill(open.limits));
      }
      usage.show((await get('/v1/node/callers', { signal })).items);
    });
  }

  function editLimits(called) {
    return page.fetch(async () => {
      const { limits } = await get(pathOf('/v1/tokens', called));
      if (limitsDraft.isChanged() && !(await confirmDrop(`The form then shows the limits of ${called}.`))) {
        return;
      }
      rates.fill(limits);
      limitsDraft.settle();
      edited = called;
      limitsTitle.textContent = `Limits of ${visible(called)} on each node`;
      limitsPanel.hidden = false;
      limitsPanel.querySelector('input').focus();
    });
  }

  async function saveLimits() {
    await page.write(async () => {
      const saved = limitsDraft.sending();
      await exact('PATCH', pathOf('/v1/tokens', edited), { body: JSON.stringify({ limits: rates.read() }) });
      saved();
      limitsPanel.hidden = !limitsDraft.isChanged();
      return `Set the limits of ${edited}.${limitsDraft.isChanged() ? TYPED_SINCE : ''}`;
    });
    await show();
  }

  async function make() {
    const called = name.value.trim();
    const limits = on.value
      .split('\n')
      .map(line => line.trim())
      .filter(Boolean);
    const body = JSON.stringify({
      role: role.value,
      ttl: ttl.value.trim() || undefined,
      on: limits.length > 0 ? limits : undefined,
    });
    const saved = draft.sending();
    await page.write(async () => {
      const path = pathOf('/v1/tokens', called);
      if (
        (await exact('GET', path).catch(absent)) &&
        !(await confirm(
          `Replace the token ${called}?`,
          ['A token with this name exists. Its secret stops working at once.'],
          'Replace it',
          { danger: true },
        ))
      ) {
        return null;
      }
      const tables = (await listTables()).map(table => table.name);
      const missing = new Set(
        limits.map(line => scopeOf(line).table).filter(table => !table.startsWith('$') && !tables.includes(table)),
      );
      const { token } = await exact('PUT', path, { body });
      saved(() => name.form.reset());
      describeRole();
      secrets.show(called, `This is the token ${called}.`, token);
      const notes = [...missing].map(
        table => ` There is no table ${table} yet. For keys of kv that begin so, limit a token to kv/${table}.`,
      );
      return `Made the token ${called}.${notes.join('')}`;
    });
    await show();
  }

  async function revoke(called) {
    if (
      await confirm(
        `Revoke the token ${called}?`,
        ['Nodes reject it from then on.', shown()?.startsWith(`${called}.`) && 'This page uses it too.'],
        'Revoke it',
        { danger: true, run: raftctl('token revoke', called) },
      )
    ) {
      await page.write(async () => {
        await exact('DELETE', pathOf('/v1/tokens', called), { headers: { 'Idempotency-Key': newKey() } });
        secrets.drop(called);
        return `Revoked ${called}.`;
      });
      await show();
    }
  }
}

function endOf({ expires }) {
  if (expires === undefined) {
    return muted('never');
  }
  return [moment(expires), ' ', new Date(expires) < new Date() && badge('expired', 'bad')];
}
