// Asks the node once a second what every member says of itself, and keeps what came for the charts.

import { get } from './api.js';
import { may } from './rights.js';
import { identify, session } from './signin.js';
import { shown } from './token.js';

const PERIOD = 1000;
const KEPT = 900;

/** Reports, sites and subscriptions cost more than views, and change slowly. */
const DETAILS_PERIOD = 5000;

/** A gap longer than this between two answers of a node is no rate of a second. */
const LONGEST = 5000;

/**
 * What is known: `survey` is the newest, also when it is old, and null for a token that may not monitor. `failure` says
 * why there is no newer one, and `refusal` is set if the node itself gave that reason.
 */
export const state = {
  survey: null,
  at: null,
  failure: null,
  refusal: null,
  nodes: [],
  self: null,
  leader: null,
  samples: [],
  reports: [],
  sites: null,
  subscriptions: null,
  issuers: null,
  redundancy: null,
};

const listeners = new Set();
const counted = new Map();

/** The token that each path has rejected. Nodes write every rejection to their audit log, so it is not sent again. */
const rejected = new Map();

/** For each question, the number of the newest request, and of the newest whose response is in `state`. */
const turns = Object.fromEntries(['survey', 'details', 'redundancy'].map(name => [name, { begun: 0, taken: 0 }]));

/** Calls back now and at each change. @returns how to end that */
export function follow(listener) {
  listeners.add(listener);
  listener(state);
  return () => listeners.delete(listener);
}

/** Asks for ever. */
export async function run() {
  let detailsAt = -Infinity;
  for (;;) {
    const begun = performance.now();
    await look();
    if (state.failure === null && begun - detailsAt >= DETAILS_PERIOD) {
      detailsAt = begun;
      lookAtDetails();
    }
    const rest = PERIOD - (performance.now() - begun);
    await new Promise(done => { setTimeout(done, Math.max(100, rest)); });
  }
}

/** Begins a request. @returns what takes its response into the state, unless that of a later one came first */
function inTurn(question) {
  const turn = turns[question];
  const own = ++turn.begun;
  return take => {
    if (own > turn.taken) {
      turn.taken = own;
      take();
      listeners.forEach(listener => listener(state));
    }
  };
}

/** Asks once, now. */
export async function look() {
  const unlessLate = inTurn('survey');
  await readSurvey().then(
    survey =>
      unlessLate(() => {
        Object.assign(state, { survey, at: new Date(), failure: null, refusal: null }, facts(survey ?? { nodes: [] }));
        state.samples.push(sample(state));
        state.samples.splice(0, state.samples.length - KEPT);
      }),
    // A proxy's own error page has no code.
    failure =>
      unlessLate(() =>
        Object.assign(state, { failure: failure.message, refusal: failure.problem?.code ? failure : null }),
      ),
  );
}

/** Every valid token may ask who it is, which tells a rejected token from one that has lost some rights. */
async function readSurvey() {
  if (!may('monitor') || state.refusal || session.rejection || !session.caller) {
    await identify();
  }
  return may('monitor') ? get('/v1/cluster/nodes', { patience: 5000, isPoll: true }) : null;
}

/** Asks for the rest of what `raftctl doctor` looks at. What can't be had gives no finding, as there. */
export async function lookAtDetails() {
  const unlessLate = inTurn('details');
  const [survey, sites, subscriptions, issuers] = await Promise.all([
    may('monitor') ? detail('/v1/cluster/nodes?reports=true') : null,
    state.leader && detail('/v1/sites?wait=2s'),
    state.leader && may('subscriptions') ? detail('/v1/subscriptions?wait=2s') : null,
    state.leader && may('admin') ? detail('/v1/issuers?wait=2s') : null,
    may('monitor') && lookAtRedundancy(),
    shown() && identify().catch(() => null),
  ]);
  const reports = survey?.nodes.filter(node => node.report) ?? [];
  unlessLate(() => Object.assign(state, { reports, sites, subscriptions, issuers }));
}

/** Asks which members may be stopped. */
export async function lookAtRedundancy() {
  const unlessLate = inTurn('redundancy');
  const redundancy = await detail('/v1/cluster/redundancy');
  unlessLate(() => Object.assign(state, { redundancy }));
}

async function detail(path) {
  const token = shown();
  try {
    return rejected.get(path) === token ? null : await get(path, { patience: DETAILS_PERIOD, isPoll: true });
  } catch (failure) {
    if (failure.status === 403) {
      rejected.set(path, token);
    }
    return null;
  }
}

/** A member is silent after five election timeouts, as in `raftctl doctor`. */
const maxSilenceMs = () => 5 * (state.reports[0]?.report.electionTimeoutMs ?? 600);

const isStalled = node => node.view?.diskHealth === 'stalled';

const roleOf = ({ replica, view }) => (replica ? 'replica' : view.role === 'leader' ? 'follower' : view.role);

/** What a survey says, put together. Of several that take themselves for the leader, the newest term's is right. */
function facts(survey) {
  const leader = survey.nodes.filter(node => node.view?.role === 'leader')
    .reduce((best, node) => (best && best.view.term >= node.view.term ? best : node), null);
  const nodes = survey.nodes.map(node => {
    const link = leader?.view.members.find(member => member.id === node.id) ?? null;
    const isSilent = node !== leader && link?.lastContactMs > maxSilenceMs() && !isStalled(leader);
    // A read replica with --join-token-file rejects the other nodes' token, so only the leader's link shows its state.
    const isPrivate = Boolean(node.replica) && !node.view && /: 401\b/.test(node.failure);
    return {
      ...node,
      link,
      isLeader: node === leader,
      isSilent,
      works: (isPrivate || Boolean(node.view)) && !node.view?.rebuilding && !isStalled(node) && !isSilent,
      isSelf: node.id === survey.node,
      state: !node.view && !isPrivate ? 'unreachable' : node === leader ? 'leader' : roleOf(node),
    };
  });
  return { nodes, self: nodes.find(node => node.isSelf) ?? null, leader: nodes.find(node => node.isLeader) ?? null };
}

/** What goes into the charts: sums of rates, and the slowest node's latencies. */
function sample({ nodes, at }) {
  const of = { at: at.getTime(), reads: null, writes: null, failed: null, lag: {} };
  for (const node of nodes) {
    if (node.link && node.view && !node.isLeader) {
      of.lag[node.id] = node.link.lag;
    }
    if (!node.view?.load) {
      continue;
    }
    const now = { at: of.at, started: node.view.started, load: node.view.load };
    const before = counted.get(node.id);
    counted.set(node.id, now);
    if (!before || before.started !== now.started || now.at - before.at > LONGEST || now.at === before.at) {
      continue;
    }
    const seconds = (now.at - before.at) / 1000;
    for (const kind of ['reads', 'writes']) {
      const more = (now.load[kind]?.count ?? 0) - (before.load[kind]?.count ?? 0);
      of[kind] = (of[kind] ?? 0) + more / seconds;
      if (more > 0) {
        slower(of, `${kind}P50`, now.load[kind].p50Ms);
        slower(of, `${kind}P99`, now.load[kind].p99Ms);
      }
    }
    of.failed = (of.failed ?? 0) + (now.load.failed - before.load.failed) / seconds;
    if ((now.load.syncs?.count ?? 0) > (before.load.syncs?.count ?? 0)) {
      slower(of, 'syncsP99', now.load.syncs.p99Ms);
    }
  }
  return of;
}

function slower(of, name, ms) {
  of[name] = Math.max(of[name] ?? 0, ms);
}
