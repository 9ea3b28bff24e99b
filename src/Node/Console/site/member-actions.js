// The actions on members, each with the question that the page asks first. They describe the state at the moment of
// the call. `holds` tells whether `done` is still true. An action and its opposite share a `name`, and so a button.

import { post } from './api.js';
import { number } from './format.js';
import { quorum } from './health.js';
import { state } from './watch.js';

const nodeOf = id => state.nodes.find(node => node.id === id);

const leads = id => state.failure === null && state.leader?.id === id;

/** @param listed the leader's entry for each member, by id */
export function actsOf(node, listed) {
  const acts = [];
  const { id } = node;
  const { leader } = state;
  if (leader && !node.isLeader && node.role === 'voter' && node.view) {
    acts.push(handOver(node, listed));
  }
  if (!leader && node.view && node.role === 'voter' && node.view.failover === 'manual') {
    acts.push({
      name: 'failover',
      label: 'Make it lead',
      title: `Make ${id} the leader?`,
      yes: 'Start the election',
      run: `raftctl failover --to ${id}`,
      says: [
        `${id} stands for election. It wins only with the votes of a majority, ` +
          `and only if its log is at least as up to date as theirs.`,
      ],
      does: () => post('POST', '/v1/cluster/failover', { to: id }),
      done: `${id} leads.`,
      holds: () => leads(id),
    });
  }
  if (node.view?.drained) {
    acts.push({
      name: 'drain',
      label: 'End draining',
      title: `Let ${id} lead again?`,
      yes: 'End draining',
      run: `raftctl node undrain ${id}`,
      says: [`${id} may stand for election again. The current leader stays, unless its priority is lower.`],
      does: () => post('POST', '/v1/cluster/undrain', { node: id }),
      done: `${id} is no longer drained.`,
      holds: () => !nodeOf(id)?.view?.drained,
    });
  } else if (node.view) {
    acts.push({
      name: 'drain',
      label: 'Drain',
      title: `Drain ${id}?`,
      yes: 'Drain it',
      run: `raftctl node drain ${id}`,
      says: [
        node.isLeader
          ? `${id} is the leader: it transfers leadership first, and writes wait for milliseconds.`
          : `${id} does not lead, and will not until draining is ended.`,
        'It keeps its replica and counts for the quorum. Its readiness check fails, ' +
          'so that load balancers send it no requests.',
        stopAdvice(id),
      ],
      does: () => post('POST', '/v1/cluster/drain', { node: id }),
      done: `${id} is drained.`,
      holds: () => nodeOf(id)?.view?.drained,
    });
  }
  // A read replica never votes, and joins again if it is removed while it runs.
  return node.replica ? acts : [...acts, ...roleActs(node, listed.get(id)), removal(node)];
}

/** @param node null for the best follower */
export function handOver(node, listed) {
  const { leader } = state;
  return {
    name: 'lead',
    label: 'Hand over to it',
    title: node ? `Hand over leadership to ${node.id}?` : 'Hand over leadership to the best follower?',
    yes: 'Hand over',
    run: `raftctl leader transfer${node ? ` ${node.id}` : ''}`,
    says: [
      `${leader.id} stops taking writes, waits until ${node?.id ?? 'the best follower'} has ` +
        `caught up, and lets it be elected.`,
      'Writes wait for some milliseconds meanwhile; none is lost. If it fails, the old leader stays.',
      takeoverWarning(node, listed),
    ],
    does: () => post('POST', '/v1/cluster/leader?wait=10s', node ? { to: node.id } : {}),
    saysDone: answer => `${answer.leader?.id ?? 'Another node'} leads now, in term ${number(answer.term)}.`,
    holds: answer => leads(answer.leader?.id) && state.leader.view.term === answer.term,
  };
}

/** A healthy voter with a higher priority than the new leader undoes a hand-over. */
function takeoverWarning(node, listed) {
  const priorityOf = ({ id }) => listed.get(id)?.priority;
  const ranked = state.nodes
    .filter(each => each.role === 'voter' && each.works && !each.view.drained)
    .toSorted((a, b) => priorityOf(b) - priorityOf(a));
  const [first, next] = [ranked[0], node ?? ranked.find(each => !each.isLeader)];
  return (
    first &&
    next &&
    state.leader.view.failover !== 'manual' &&
    priorityOf(first) > priorityOf(next) &&
    `${first.id} has a higher priority (${priorityOf(first)}) than ${next.id} (${priorityOf(next)}), so it takes ` +
      `over within seconds. To keep ${next.id} as the leader, raise its priority instead.`
  );
}

export function setPriority(id, priority, listed) {
  return {
    title: `Give ${id} the priority ${priority}?`,
    yes: 'Set it',
    run: `raftctl member set ${id} --priority ${priority}`,
    says: [
      'If a healthy voter then has a higher priority than the leader, the leader hands over to it within seconds.',
    ],
    does: () => post('PATCH', `/v1/members/${encodeURIComponent(id)}`, { priority }),
    done: `${id} has the priority ${priority}.`,
    holds: () => listed.get(id)?.priority === priority,
  };
}

function roleActs(node, member) {
  const { id } = node;
  if (node.role === 'learner') {
    return [
      {
        name: 'vote',
        label: 'Promote to voter',
        title: `Give ${id} a vote?`,
        yes: 'Promote it',
        run: `raftctl member promote ${id}`,
        says: [
          `${id} becomes a voter; from then on it counts for the quorum.`,
          member?.promote === 'never'
            ? 'It was meant to stay a learner.'
            : 'The promotion is rejected while the learner is too far behind.',
        ],
        does: () => post('PATCH', `/v1/members/${encodeURIComponent(id)}`, { role: 'voter' }),
        done: `${id} is now a voter.`,
        holds: () => nodeOf(id)?.role === 'voter',
      },
    ];
  }
  return [
    {
      name: 'vote',
      label: 'Demote to learner',
      title: `Demote ${id} to a learner?`,
      yes: 'Demote it',
      run: `raftctl member demote ${id}`,
      says: [`${id} keeps its replica and no longer counts for the quorum: ${afterwards(node)}`],
      danger: true,
      does: () => post('PATCH', `/v1/members/${encodeURIComponent(id)}`, { role: 'learner' }),
      done: `${id} is a learner.`,
      holds: () => nodeOf(id)?.role === 'learner',
    },
  ];
}

function removal(node) {
  const { id } = node;
  return {
    name: 'remove',
    label: 'Remove',
    title: `Remove ${id} permanently?`,
    yes: 'Remove the member',
    run: `raftctl member remove ${id}`,
    danger: true,
    says: [
      `${id} stops being a member, and its process exits. ` +
        `Its data directory is kept, but can’t be used in this cluster again.`,
      ...(node.isLeader ? [`${id} is the leader: it transfers leadership first.`] : []),
      ...(node.role === 'voter' ? [`It no longer counts for the quorum: ${afterwards(node)}`] : []),
    ],
    does: () => post('DELETE', `/v1/members/${encodeURIComponent(id)}`),
    done: `${id} is removed.`,
    holds: () => !nodeOf(id),
  };
}

/** What `raftctl node can-stop` says; a drain usually comes before a stop. */
export function stopAdvice(id) {
  const member = state.failure === null && state.redundancy?.members.find(each => each.id === id);
  if (member?.canStop) {
    return `${id} can be stopped.`;
  }
  return member?.reason ? `Don’t stop ${id} now: ${member.reason.detail}.` : `Whether ${id} can be stopped is unknown.`;
}

/** What is left of the quorum when a voter is not one any more. */
function afterwards(node) {
  const rest = quorum(state.nodes.map(each => (each.id === node.id ? { ...each, role: 'learner' } : each)));
  const none = rest.spare === 0 ? 'no more can fail.' : 'the quorum would be lost. The change will be rejected.';
  const spare = rest.spare > 0 ? `${rest.spare} more can fail.` : none;
  return `then ${rest.up} of ${rest.voters} voters work and ${rest.needed} are needed, so ${spare}`;
}
