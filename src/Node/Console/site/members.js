// Who is a member, and what can be done about it. Everything is asked about first, and every refusal is shown as it
// came.

import { get, NoAnswer, post, Refusal } from './api.js';
import { confirm } from './dialog.js';
import { field, h, keyed, notice, set, setText } from './dom.js';
import { draftOf } from './drafts.js';
import { age, entries } from './format.js';
import { actsOf, handOver, setPriority, stopAdvice } from './member-actions.js';
import { whileTrue } from './notices.js';
import { button, head, lifetime } from './parts.js';
import { may } from './rights.js';
import { quoted } from './shell.js';
import { follow, look, lookAtRedundancy, state } from './watch.js';

const COLUMNS = ['Member', 'Role', 'Priority', 'State', 'Behind the leader', 'Last heard', 'HTTP', 'Peer', ''];

export const title = 'Members';

export function mount(root) {
  const page = lifetime();
  const body = h('tbody');
  const best = button('Hand over to the best follower …', () => perform(() => state.leader && handOver(null, listed)));
  const [id, url, peer] = ['new-id', 'new-url', 'new-peer'].map(name =>
    h('input', { id: name, required: true, autocomplete: 'off', spellcheck: 'false' }),
  );
  set(url, 'placeholder', `${location.protocol}//127.0.0.1:8004`);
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
    head(
      title,
      'The nodes of this cluster. ' +
        (may('admin') ? 'Each action asks for confirmation.' : 'Only an administrator can change them.'),
    ),
    ...page.said,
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
      h('div', { class: 'buttons' }, best),
    ),
    h(
      'section',
      { class: 'panel', hidden: !may('admin') },
      h('h2', {}, 'Choose who leads'),
      h('p', { class: 'hint' }, 'The healthy voter with the highest priority leads. With 0, it leads only if it must.'),
      h(
        'form',
        {
          class: 'controls',
          onsubmit: event => {
            event.preventDefault();
            const act = setPriority(preferred.value, priority.valueAsNumber, listed);
            perform(() => act);
          },
        },
        field('Voter', preferred),
        field('Priority', priority),
        h('div', { class: 'buttons' }, h('button', { type: 'submit' }, 'Set the priority …')),
      ),
    ),
    h(
      'section',
      { class: 'panel', hidden: !may('admin') },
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

  // The leader's list says what it may do with each; the watch says the rest.
  const listed = new Map();
  const draft = draftOf(id.form);
  let isBusy = false;
  page.signal.addEventListener('abort', follow(draw));
  page.repeat(show, 2000);
  return page.end;

  function show() {
    return page.read(async signal => {
      await Promise.all([list(signal), lookAtRedundancy()]);
    });
  }

  async function list(signal) {
    try {
      const { members } = await get('/v1/members?wait=1s', { signal, patience: 4000 });
      listed.clear();
      members.forEach(member => listed.set(member.id, member));
      draw();
    } catch (failure) {
      // Without a leader the watch knows who the members are; the alarms say that there is none.
      if (!(failure instanceof Refusal || failure instanceof NoAnswer)) {
        throw failure;
      }
    }
  }

  /** Buttons stay while they apply, and with them the focus. */
  function draw() {
    keyed(body, state.nodes, node => node.id, makeLine, showLine);
    keyed(
      preferred,
      state.nodes.filter(node => node.role !== 'learner'),
      node => node.id,
      node => new Option(node.id),
    );
    set(best, 'hidden', !state.leader || !may('admin'));
    set(best, 'aria-disabled', isBusy && 'true');
  }

  function showLine(line, node) {
    line.className = node.state;
    toldOf(node, listed.get(node.id)).forEach((text, at) => setText(line.cells[at + 1], text));
    keyed(
      line.lastChild.firstChild,
      may('admin') ? actsOf(node, listed) : [],
      act => act.name,
      () => button('', ({ target }) => perform(currentAct(node.id, target.dataset.label))),
      (child, act) => {
        setText(child, `${act.label} …`);
        set(child, 'data-label', act.label);
        set(child, 'class', act.danger && 'danger');
        set(child, 'aria-label', `${act.label}: ${node.id}`);
        set(child, 'aria-disabled', isBusy && 'true');
      },
    );
  }

  /** @returns what describes a member's action by the newest state; it gives undefined once that no longer applies */
  function currentAct(member, label) {
    return () =>
      state.nodes
        .filter(node => node.id === member)
        .flatMap(node => actsOf(node, listed))
        .find(act => act.label === label);
  }

  async function add() {
    const member = { id: id.value.trim(), url: url.value.trim(), peer: peer.value.trim(), promote: promote.value };
    const saved = draft.sending();
    const act = {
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
      does: () => post('POST', '/v1/members', member).then(() => saved()),
      holds: () => state.nodes.some(node => node.id === member.id && node.role === 'learner'),
    };
    await perform(() => act);
  }

  async function perform(current) {
    const act = current();
    if (isBusy || !act) {
      return;
    }
    show();
    const says = () => current()?.says ?? ['The cluster has changed, and this action may no longer apply.'];
    if (!(await confirm(act.title, says, act.yes, act))) {
      return;
    }
    isBusy = true;
    draw();
    page.tell(notice('', 'Sent; waiting for the response.'));
    await page.write(() =>
      act.does().then(answer => whileTrue(act.saysDone?.(answer) ?? act.done, () => act.holds(answer)), refusalOf),
    );
    isBusy = false;
    draw();
    await look();
    await show();
  }
}

const makeLine = node =>
  h(
    'tr',
    {},
    h('th', { scope: 'row' }, node.id),
    COLUMNS.slice(1, -1).map(name => h('td', { 'data-name': name })),
    h('td', {}, h('div', { class: 'acts' })),
  );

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
    (node.view?.diskProblem ? `, disk ${node.view.diskHealth}` : '') +
    (node.view?.drained ? `. ${stopAdvice(node.id)}` : ''),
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
