// What is wrong with the cluster, what to do, and the command for it. The same things that `raftctl doctor` looks at.

import { siteFindings, subscriptionFindings } from './deliveries.js';
import { bytes, duration, entries, number } from './format.js';
import { reportFindings, withOlderHistory } from './reports.js';
import { quoted, raftctl } from './shell.js';
import { shown } from './token.js';

/** So many entries take about a second to catch up. */
const BEHIND = 10_000;

/** How many voters there are, how many work, and how many are needed. */
export function quorum(nodes) {
  const voters = nodes.filter(node => node.role === 'voter');
  const up = voters.filter(node => node.works).length;
  const needed = Math.floor(voters.length / 2) + 1;
  return { voters: voters.length, up, needed, spare: up - needed };
}

/** The findings, the worst first: level ('critical', 'warning'), what is so, what to do, and a command or null. */
export function findings(state) {
  const found = [];
  // A finding may end with the node's own words, which have no full stop.
  const add = (level, id, what, todo, run = null) =>
    found.push({ level, id, what: what.replace(/(?<![.!?])$/, '.'), todo, run });
  if (state.refusal?.status === 401) {
    const what = shown()
      ? `Your token is rejected: ${state.failure}.${state.at ? ' The data shown is stale.' : ''}`
      : 'You are not signed in.';
    add('critical', 'token', what, 'The node responds. Press “Sign in” to give it a token.');
  } else if (state.refusal) {
    add('critical', 'refused', `This page’s node responds with an error: ${state.failure}.`, 'The page keeps asking.');
  } else if (state.failure && !state.survey) {
    add('critical', 'away', 'This page’s node does not respond.', 'Check whether its process runs; every other node has this console too.', 'raftctl status');
  } else if (state.failure) {
    add('critical', 'away', `${state.survey.node}, which this page queries, does not respond any more. The data shown is stale.`,
      'Check whether its process runs; every other node has this console too.', 'raftctl status');
  }
  const { nodes, leader } = state;
  if (nodes.length > 0) {
    majority(add, nodes, leader, state.survey.node);
    histories(add, nodes, state.reports);
    // Nothing depends on a read replica, and the leader removes one that stays away.
    const warn = (_, ...finding) => add('warning', ...finding);
    nodes.filter(node => node.view || !node.replica)
      .forEach(node => (node.view ? working(node.replica ? warn : add, node, leader) : away(add, node)));
  }
  redundancy(add, state.redundancy?.problems ?? []);
  reportFindings(add, state.reports, state);
  if (state.sites) {
    siteFindings(add, state.sites);
  }
  if (state.subscriptions) {
    subscriptionFindings(add, state.subscriptions);
  }
  const order = ['critical', 'warning'];
  return found.sort((a, b) => order.indexOf(a.level) - order.indexOf(b.level));
}

/** The findings in groups with one cause. The id of a finding about nodes is its cause, and then their ids. */
export function byCause(found, nodes) {
  const causeOf = id => {
    const node = nodes.find(each => id.endsWith(`-${each.id}`));
    return node ? causeOf(id.slice(0, -node.id.length - 1)) : id;
  };
  const distinct = new Map(found.map(finding => [finding.what, finding])).values();
  return [...Map.groupBy(distinct, finding => causeOf(finding.id))];
}

function majority(add, nodes, leader, asked) {
  const { voters, up, needed, spare } = quorum(nodes);
  if (spare < 0) {
    add('critical', 'quorum', `The quorum is lost: ${up} of ${voters} voters work, as ${asked} sees it, and ${needed} are needed. Nothing can be written, and no read is confirmed as fresh.`,
      'Bring back the nodes that are down or stalled. Nothing is lost by waiting.', 'raftctl doctor');
  } else if (spare === 0 && voters > 1) {
    add('warning', 'quorum', `The quorum is at risk: ${up} of ${voters} voters work, ${needed} are needed. One more failure stops all writes.`,
      'Bring back the nodes that are down or stalled before any maintenance.', 'raftctl doctor');
  }
  if (!leader) {
    const manual = nodes.some(node => node.view?.failover === 'manual');
    add('critical', 'leader', 'No leader: writes and fresh reads wait.', spare < 0
      ? 'A majority must be up and reach each other before anybody can lead.'
      : manual ? 'With --failover manual an operator must choose the leader.' : 'An election takes about a second. If this persists, the nodes can’t reach each other at their peer addresses.',
    manual && spare >= 0 ? `raftctl failover --to ${nodes.find(node => node.view)?.id}` : 'raftctl status');
  }
}

/** The problems of the redundancy that no other finding shows, with the levels of `raftctl doctor`. */
const REDUNDANCY_LEVELS = {
  repairing: 'critical',
  replacing: 'warning',
  'replica-incomplete': 'warning',
  'under-replicated': 'warning',
};

function redundancy(add, problems) {
  for (const { code, detail, node, table } of problems.filter(problem => REDUNDANCY_LEVELS[problem.code])) {
    add(
      REDUNDANCY_LEVELS[code],
      `${code}-${node ?? table}`,
      `Redundancy is reduced: ${detail}.`,
      'Stop no other node, and replace no other disk, until this is over.',
      table ? raftctl('table placement', table) : 'raftctl doctor',
    );
  }
}

/** The advice for replicas that differ would destroy an older history. */
function histories(add, nodes, reports) {
  const older = withOlderHistory(reports).map(node => node.id).join(', ');
  const leaders = nodes.filter(node => node.view?.role === 'leader').map(node => node.id);
  if (older && leaders.length > 1) {
    add('critical', 'history', `${leaders.join(' and ')} lead separate clusters. The older one is on ${older}.`,
      'Leave the older cluster running, and stop the node that has started the newer one.', 'raftctl doctor');
  } else if (older) {
    add('critical', 'history', `Data from an older incarnation of the cluster is on ${older}: a majority restarted with empty data directories.`,
      'If nodes have started without their volumes, mount those first. ' +
        'Otherwise, to keep the older data, stop all nodes and recover from the data directories that have it. To keep the newer data, move those directories aside.',
      'raftctl doctor');
  } else {
    copies(add, nodes);
  }
}

/** Two copies that went through the same history and are not the same: the one thing that must never be. */
function copies(add, nodes) {
  const hashes = new Map();
  for (const { id, view } of nodes.filter(node => node.view)) {
    const other = hashes.get(view.revision);
    if (other && other.hash !== view.stateHash && other.epoch === view.epoch) {
      add('critical', 'hash', `Corruption: ${other.id} and ${id} hold different rows at revision ${number(view.revision)}.`,
        'Stop writing, keep all data directories, and rebuild the node that differs from the others with --rebuild.', 'raftctl doctor');
    }
    hashes.set(view.revision, { id, hash: view.stateHash, epoch: view.epoch });
  }
}

function away(add, node) {
  add('warning', `away-${node.id}`, `${node.id} does not respond: ${node.failure}`,
    'Check whether its process runs and what its log says. After a restart with its data directory, it catches up.', 'raftctl doctor');
}

function working(add, node, leader) {
  const { id, view, link } = node;
  if (view.diskHealth === 'stalled') {
    add('critical', `stalled-${id}`, `${id} does not work: ${view.diskProblem}.`,
      'Check its volume and the kernel’s log, and restart no other node meanwhile.', 'raftctl doctor');
    return; // Its lag and its silence follow from that.
  }
  if (view.diskHealth === 'slow') {
    add('warning', `slow-disk-${id}`, `${id} can’t keep up: ${view.diskProblem}.`,
      'See what else uses its disk, and whether its volume is throttled.', 'raftctl doctor');
  }
  if (view.rebuilding) {
    add('warning', `rebuilding-${id}`, `Lost or corrupt data: ${id} is being rebuilt from the others: ${view.rebuilding}`,
      'Wait for the rebuild, during which the node does not vote. Then check its disk.', `raftctl log verify --data ${view.disk?.folder ? quoted(view.disk.folder) : 'FOLDER'}`);
  }
  if (view.disk?.low) {
    add('critical', `disk-${id}`,
      `Full disk: ${id} has ${bytes(view.disk.free)} left for ${view.disk.folder}, less than its reserve plus the working space for compaction.`,
      node === leader ? 'Writes that add data are rejected. Compact the history, delete rows, or give the disk more space.' : 'Compact the history, delete rows, or give the disk more space before the node becomes the leader.',
      'raftctl compact');
  } else if (view.disk && view.disk.free < 2 * (view.disk.reserve + view.disk.working)) {
    add('warning', `disk-${id}`, `The disk of ${id} is filling up: ${bytes(view.disk.free)} are left, and below ${bytes(view.disk.reserve + view.disk.working)} writes are rejected.`,
      'Check what uses the space.', 'raftctl status --disk');
  }
  if (link && !node.isLeader && link.lag > BEHIND) {
    add('warning', `lag-${id}`, `${id} is behind: it lacks ${entries(link.lag)}.`,
      link.snapshot ? 'It is being sent a snapshot; wait.' : 'If the lag does not shrink, its disk or the network is too slow for the write rate.', 'raftctl status');
  }
  if (node.isSilent) {
    add('warning', `silent-${id}`, `${id} responds to this node, but not to the leader, ${leader.id}.`,
      `Check its peer address, ${link.peer}, and the network between the two nodes.`, 'raftctl doctor');
  }
  if (view.leaderUnreachable) {
    add('critical', `unreachable-${id}`, `${id} is not ready: ${view.leaderUnreachable}`,
      'Every node must be able to connect to every other one: check the firewall of the leader’s peer port.',
      'raftctl doctor');
  }
  const snapshot = view.members.find(member => member.id === id)?.snapshot;
  if (snapshot?.lacksRoom && snapshot.index > view.appliedIndex) {
    add('critical', `snapshot-${id}`,
      `${id} can’t catch up: its disk has no space for a snapshot of ${bytes(snapshot.totalBytes)}.`,
      'Give the disk more space. Or, while the other nodes are healthy, start the node with an empty data directory.',
      'raftctl status --disk');
  }
  if (leader && !node.isLeader && view.leader?.id !== leader.id) {
    add('warning', `knows-${id}`, `${id} reports ${view.leader?.id ?? 'no node'} as the leader, but the leader is ${leader.id}.`,
      'If this persists, the leader can’t reach the node: check its peer address.', 'raftctl doctor');
  }
  if (view.drained) {
    add('warning', `drained-${id}`, `${id} is drained: it avoids leadership.`, 'This is expected during maintenance. Undrain the node afterwards.', `raftctl node undrain ${id}`);
  }
  if (view.backup?.error) {
    add('warning', `backup-${id}`, `${id} could not make its backup: ${view.backup.error}`, 'It retries by itself; check the backup directory or bucket.', 'raftctl status');
  }
  // The same threshold as in the alert and in raftctl doctor.
  if (view.backup?.archiveLagSeconds > 2 * view.backup?.archiveEverySeconds + 60) {
    add('warning', `archive-${id}`, `The archive of ${id} is ${duration(view.backup.archiveLagSeconds * 1000)} behind.`,
      'It lacks the newer writes. Check that the node has a leader and can reach its backup directory or bucket.', 'raftctl status');
  }
}
