// Who is a member, and what can be done about it. Everything is asked about first, and every refusal is shown as it
// came.

import { get, NoAnswer, post, Refusal } from './api.js';
import { confirm } from './dialog.js';
import { field, h, notice, set } from './dom.js';
import { age, entries } from './format.js';
import { quorum } from './health.js';
import { actsOf, handOver, setPriority } from './member-actions.js';
import { head } from './parts.js';
import { quoted } from './shell.js';
import { follow, look, state } from './watch.js';

const COLUMNS = ['Member', 'Role', 'Priority', 'State', 'Behind the leader', 'Last heard', 'HTTP', 'Peer', ''];

export const title = 'Members';

export function mount(root) {
  const said = h('div', { id: 'outcome', 'aria-live': 'polite' });
  const body = h('tbody');
  const duty = h('div', { class: 'buttons' });
  const [id, url, peer] = ['new-id', 'new-url', 'new-peer'].map(name =>
    h('input', { id: name, required: true, autocomplete: 'off', spellcheck: 'false' }),
  );
  set(url, 'placeholder', 'http://127.0.0.1:8004');
  set(peer, 'placeholder', '127.0.0.1:7004');
  const promote = h(
    'select',
    { id: 'new-promote' },
    [
      ['auto', 'once caught up'],
      ['manual', 'by hand'],
      ['never', 'never'],
    ].map(([value, text]) => h('option', { value }, text)),
  );
  const preferred = h('select', { id: 'priority-member', required: true });
  const priority = h('input', { id: 'priority', type: 'number', min: 0, max: 1000, value: 100, required: true });
  root.append(
    head(title, 'The nodes of this cluster. Each action asks for confirmation.'),
    said,
    h(
      'section',
      { class: 'panel' },
      h(
        'div',
        { class: 'scroll', tabindex: 0, role: 'region', 'aria-label': 'Members' },
        h(
          'table',
          { class: 'members cards' },
          h(
            'thead',
            {},
            h(
              'tr',
              {},
              COLUMNS.map(each => h('th', { scope: 'col' }, each || h('span', { class: 'hidden' }, 'Actions'))),
            ),
          ),
          body,
        ),
      ),
      duty,
    ),
    h(
      'section',
      { class: 'panel' },
      h('h2', {}, 'Choose who leads'),
      h('p', { class: 'hint' }, 'The healthy voter with the highest priority leads. With 0, it leads only if it must.'),
      h(
        'form',
        {
          class: 'controls',
          onsubmit: event => {
            event.preventDefault();
            perform(setPriority(preferred.value, priority.valueAsNumber));
          },
        },
        field('Voter', preferred),
        field('Priority', priority),
        h('div', { class: 'buttons' }, h('button', { type: 'submit' }, 'Set the priority …')),
      ),
    ),
    h(
      'section',
      { class: 'panel' },
      h('h2', {}, 'Add a member'),
      h(
        'p',
        { class: 'hint' },
        'A new member begins as a learner: a replica without a vote. Its node is started with --join, ' +
          'before or after this.',
      ),
      h(
        'form',
        {
          class: 'controls',
          onsubmit: event => {
            event.preventDefault();
            add();
          },
        },
        field('Name', id),
        field('HTTP address', url),
        field('Peer address', peer),
        field('Gets a vote', promote),
        h('div', { class: 'buttons' }, h('button', { type: 'submit', class: 'primary' }, 'Add …')),
      ),
    ),
  );

  // The leader's list says what it may do with each; the watch says the rest. Rebuilt only when what it shows has
  // changed.
  let [listed, drawn, busy] = [new Map(), '', false];
  const leave = follow(draw);
  const timer = setInterval(list, 3000);
  list();
  return () => {
    leave();
    clearInterval(timer);
  };

  async function list() {
    try {
      const { members } = await get('/v1/members?wait=1s', { patience: 4000 });
      listed = new Map(members.map(member => [member.id, member]));
      draw(state);
    } catch (failure) {
      // Without a leader the watch knows who the members are; the alarms say that there is none.
      if (!(failure instanceof Refusal || failure instanceof NoAnswer)) {
        throw failure;
      }
    }
  }

  function draw({ nodes, leader }) {
    const rows = nodes.map(node => ({
      node,
      told: toldOf(node, listed.get(node.id)),
      acts: busy ? [] : actsOf(node, leader, listed.get(node.id)),
    }));
    const shape = JSON.stringify([busy, rows.map(({ node, acts }) => [node.id, acts.map(act => act.name)])]);
    if (shape !== drawn) {
      const held = document.activeElement?.dataset?.act;
      drawn = shape;
      body.replaceChildren(
        ...rows.map(({ node, told, acts }) =>
          h(
            'tr',
            {},
            h('th', { scope: 'row' }, node.id),
            told.map((_, at) => h('td', { 'data-name': COLUMNS[at + 1] })),
            h(
              'td',
              {},
              h(
                'div',
                { class: 'acts' },
                acts.map(act =>
                  h(
                    'button',
                    {
                      type: 'button',
                      'data-act': `${act.name} ${node.id}`,
                      class: act.danger ? 'danger' : '',
                      'aria-label': `${act.label}: ${node.id}`,
                      onclick: () => perform(act),
                    },
                    `${act.label} …`,
                  ),
                ),
              ),
            ),
          ),
        ),
      );
      body.querySelector(`[data-act="${CSS.escape(held ?? '')}"]`)?.focus();
      const chosen = preferred.value;
      preferred.replaceChildren(
        ...nodes
          .filter(node => node.role !== 'learner')
          .map(node => new Option(node.id, node.id, false, node.id === chosen)),
      );
      duty.replaceChildren(
        ...(leader
          ? [
              h(
                'button',
                { type: 'button', onclick: () => perform(handOver(leader, null)) },
                'Hand over to the best follower …',
              ),
            ]
          : []),
      );
    }
    rows.forEach(({ node, told }, at) => {
      told.forEach((text, column) => {
        if (body.rows[at].cells[column + 1].textContent !== text) {
          body.rows[at].cells[column + 1].textContent = text;
        }
      });
      body.rows[at].className = node.state;
    });
  }

  async function add() {
    const member = { id: id.value.trim(), url: url.value.trim(), peer: peer.value.trim(), promote: promote.value };
    await perform({
      title: `Add ${member.id}?`,
      yes: 'Add the member',
      done: `${member.id} is a member now, as a learner.`,
      says: [
        `${member.id} becomes a learner at ${member.url} and ${member.peer}, ` +
          `in an entry of the log that all members agree on.`,
        promote.value === 'auto'
          ? 'It becomes a voter, and counts for the quorum, once it has kept up with the leader for a second.'
          : 'It does not count for the quorum until it is given a vote.',
      ],
      run:
        `raftctl member add ${[member.id, member.url, member.peer].map(quoted).join(' ')} --promote ` +
        `${member.promote}`,
      does: () => post('POST', '/v1/members', member),
    });
  }

  async function perform(act) {
    if (!(await confirm(act.title, act.says, act.yes, act))) {
      return;
    }
    busy = true;
    draw(state);
    said.replaceChildren(notice('', 'Sent; waiting for the response.'));
    try {
      const answer = await act.does();
      said.replaceChildren(notice('good', act.saysDone?.(answer) ?? act.done));
    } catch (failure) {
      said.replaceChildren(refusalOf(failure));
    } finally {
      busy = false;
      await look();
      await list();
    }
  }
}

function refusalOf(failure) {
  if (failure instanceof NoAnswer || failure.isUnknown) {
    return notice(
      'warn',
      h('strong', {}, `${failure.problem?.title ?? 'The outcome is unknown'}: `),
      `${failure.message}. The list shows the current members.`,
    );
  }
  const { title: name, code, outcome } = failure.problem ?? {};
  return notice(
    'bad',
    h('p', {}, h('strong', {}, `${name ?? 'Failed'}: `), failure.message),
    h(
      'p',
      { class: 'muted' },
      `${outcome === 'not-applied' ? 'Nothing was changed. ' : ''}${code ? `(${code}, status ${failure.status})` : ''}`,
    ),
  );
}

const toldOf = (node, member) => [
  (node.replica ? 'read replica' : node.role) +
    (member && member.promote !== 'auto' && node.role === 'learner' && !node.replica
      ? `, promoted ${member.promote === 'never' ? 'never' : 'by hand'}`
      : ''),
  String(member?.priority ?? '–'),
  `${node.state}${node.view?.drained ? ', drained' : ''}${node.view?.rebuilding ? ', being rebuilt' : ''}` +
    (node.view?.diskProblem ? `, disk ${node.view.diskHealth}` : ''),
  node.isLeader ? 'it leads' : node.link && node.view ? entries(node.link.lag) : '–',
  node.isLeader
    ? '–'
    : node.link?.lastContactMs === null
      ? 'never'
      : node.link
        ? `${age(node.link.lastContactMs)} ago`
        : '–',
  node.url.replace(/^https?:\/\//, ''),
  node.link?.peer ?? member?.peer ?? '–',
];
