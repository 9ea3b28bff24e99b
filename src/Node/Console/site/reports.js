// Findings in the nodes' reports of themselves, by the rules and limits of `raftctl doctor`.

import { age, duration, many, moment, number } from './format.js';
import { raftctl } from './shell.js';

const [SLOW_SYNC_MS, VERY_SLOW_SYNC_MS] = [100, 1000];
const CERTIFICATE_SOON_MS = 30 * 86_400_000;
const SPARE_REVISIONS = 100_000;
const DOCTOR = 'raftctl doctor';

/** Only the leader's value counts, so all nodes need the same. */
const SETTINGS = [
  ['--election-timeout', report => duration(report.electionTimeoutMs)],
  ['--heartbeat-interval', report => duration(report.heartbeatIntervalMs)],
  ['--keep-history', report => (report.keepHistoryMs === null ? 'forever' : `${number(report.keepHistoryMs)} ms`)],
  ['--keep-revisions', report => (report.keepRevisions === null ? 'all' : number(report.keepRevisions))],
];

/** @param nodes the members that gave a report, each with its `view` and `report` */
export function reportFindings(add, nodes, cluster) {
  clocks(add, nodes);
  const version = report => `${report.version}, protocol ${report.protocol}`;
  differing(add, nodes, 'Versions', version, 'This is normal during an upgrade. Otherwise upgrade the older nodes.');
  const mayLead = nodes.filter(node => !node.replica);
  for (const [name, of] of SETTINGS) {
    differing(add, mayLead, `Values of ${name}`, of, 'Start all nodes with the same value.');
  }
  for (const node of nodes) {
    [syncs, roundTrips, retention, certificate, rotations, replicas].forEach(check => check(add, node, cluster));
  }
}

/** The members that hold a history from before a majority began anew with empty folders. */
export function withOlderHistory(nodes) {
  const earliest = ({ report }) => Date.parse(report.firstWriteAt ?? report.lastWriteAt);
  const began = Math.max(...nodes.map(({ report }) => Date.parse(report.firstWriteAt) || 0));
  const older = nodes.filter(node => earliest(node) < began);
  const leadsWithoutWrites = node =>
    node.view.role === 'leader' &&
    node.view.revision === 0 &&
    node.view.appliedIndex === node.view.lastIndex &&
    !earliest(node);
  if (older.length === 0 && nodes.some(leadsWithoutWrites)) {
    return nodes.filter(node => earliest(node) && !node.view.leader);
  }
  return older;
}

function clocks(add, nodes) {
  const sorted = nodes.toSorted((a, b) => a.clockOffsetMs - b.clockOffsetMs);
  if (sorted.length < 2) {
    return;
  }
  const [slow, fast] = [sorted[0], sorted.at(-1)];
  const apart = fast.clockOffsetMs - slow.clockOffsetMs;
  const certain = apart - fast.clockDoubtMs - slow.clockDoubtMs;
  const limit = Math.min(...nodes.map(node => node.report.maxClockSkewMs));
  if (certain >= limit / 10) {
    add(
      certain >= limit ? 'critical' : 'warning',
      'clocks',
      `The clocks of ${slow.id} and ${fast.id} are ${duration(apart)} apart; the limit is ${duration(limit)}.`,
      'Check that NTP or chrony runs on both.',
      DOCTOR,
    );
  }
}

function differing(add, nodes, what, of, todo) {
  const groups = [...Map.groupBy(nodes, node => of(node.report))];
  if (groups.length > 1) {
    const told = groups.map(([value, some]) => `${value} at ${some.map(node => node.id).join(', ')}`);
    add('warning', `differ-${what}`, `${what} differ: ${told.join('; ')}.`, todo, DOCTOR);
  }
}

function syncs(add, { id, report }) {
  if (report.sync?.p99Ms >= SLOW_SYNC_MS) {
    add(
      report.sync.p99Ms >= VERY_SLOW_SYNC_MS ? 'critical' : 'warning',
      `slow-sync-${id}`,
      `Slow disk: the p99 fsync latency of the Raft log on ${id} is ${duration(report.sync.p99Ms)}.`,
      'Every write waits for this. Give the log a faster disk, or one of its own.',
      DOCTOR,
    );
  }
}

/** A follower's round trips are old, and those of a sick node say nothing of the network. */
function roundTrips(add, { id, report }, { nodes, leader }) {
  const isSound = name => nodes.some(node => node.id === name && node.works && !node.view?.diskProblem);
  const peers = isSound(id) && (leader?.id ?? id) === id ? report.peers.filter(peer => isSound(peer.id)) : [];
  for (const peer of peers.filter(each => each.roundTrip?.p99Ms > report.electionTimeoutMs / 3)) {
    add(
      'warning',
      `slow-peer-${id}-${peer.id}`,
      `${peer.id} takes up to ${duration(peer.roundTrip.p99Ms)} to respond to ${id}, which risks needless elections.`,
      `Make --election-timeout at least ${duration(4 * peer.roundTrip.p99Ms)}, or the network faster.`,
      DOCTOR,
    );
  }
}

function retention(add, { id, view, report: { history, keepRevisions } }) {
  const kept = history.revision - history.oldestRevision - (history.skipped ?? 0);
  if (view.role === 'leader' && keepRevisions !== null && kept > keepRevisions + SPARE_REVISIONS) {
    add(
      'warning',
      `history-${id}`,
      `${id} keeps ${number(kept)} revisions, and --keep-revisions is ${number(keepRevisions)}.`,
      'Check that the leader can write, and whether a subscription or a site prevents compaction.',
      DOCTOR,
    );
  }
}

function certificate(add, { id, report }) {
  if (!report.certificate) {
    return;
  }
  if (report.options['tls-optional']?.toLowerCase() === 'true') {
    add(
      'warning',
      `tls-optional-${id}`,
      `${id} also accepts connections without TLS.`,
      'When its log names no more such clients, start it with https in --http, and without --tls-optional.',
      DOCTOR,
    );
  }
  const { notBefore, chainNotAfter } = report.certificate;
  const notAfter = chainNotAfter ?? report.certificate.notAfter;
  const what = notAfter === report.certificate.notAfter ? 'certificate' : 'CA';
  const now = Date.parse(report.now);
  const left = Date.parse(notAfter) - now;
  if (left <= 0 || Date.parse(notBefore) > now) {
    const span = `from ${moment(notBefore)} until ${moment(notAfter)}`;
    add('critical', `certificate-${id}`, `The ${what} of ${id} is valid only ${span}.`, 'Replace it.', DOCTOR);
  } else if (left < CERTIFICATE_SOON_MS) {
    add('warning', `certificate-${id}`, `The ${what} of ${id} expires in ${age(left)}.`, 'Replace it.', DOCTOR);
  }
}

function rotations(add, { id, report }) {
  if (report.certificate?.filesProblem) {
    const what = `${id} can’t use its TLS files: ${report.certificate.filesProblem}`;
    add('warning', `tls-files-${id}`, what, 'Fix the files before the node restarts.', DOCTOR);
  }
  for (const kind of report.unfinishedRotations ?? []) {
    const what = `${id} still accepts the old ${kind === 'cert' ? 'CA' : kind}.`;
    add('warning', `rotation-${kind}-${id}`, what, `Finish raftctl ${kind} rotate.`, DOCTOR);
  }
}

function replicas(add, { id, report: { copies } }) {
  for (const peer of copies?.peers.filter(each => each.comparedAgoMs > 3 * copies.compareEveryMs + 60_000) ?? []) {
    add(
      'warning',
      `compare-${id}-${peer.node}`,
      `${id} has not compared its replicas with ${peer.node} for ${age(peer.comparedAgoMs)}.`,
      `Bring ${peer.node} back, or remove it.`,
      DOCTOR,
    );
  }
  for (const { table, unavailable, warnings, unsettled, paused } of copies?.placed ?? []) {
    const look = raftctl('table placement', table);
    if (unavailable > 0) {
      const what = `${many(unavailable, 'partition')} of ${table} ${unavailable === 1 ? 'has lost a majority of its' : 'have lost a majority of their'} replicas.`;
      add('critical', `unavailable-${table}`, what, 'Start the members that are down.', look);
    }
    warnings.forEach((warning, at) =>
      add('warning', `placement-${at}-${table}`, `${table}: ${warning}.`, 'See its placement.', look),
    );
    if (unsettled > 0 && paused) {
      const what = `${many(unsettled, 'partition')} of ${table} ${unsettled === 1 ? 'has' : 'have'} yet to move, and moves are paused.`;
      add('warning', `paused-${table}`, what, 'Resume the moves.', 'raftctl placement resume');
    }
  }
}
