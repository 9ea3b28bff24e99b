// Findings in what leaves the cluster, to other sites and to subscribers, by the rules and limits of `raftctl doctor`.

import { age, duration, many, number } from './format.js';
import { raftctl, visible } from './shell.js';

const SITE_LAG_MS = 60_000;
const SITE_CLOCK_MS = 1000;
const SUBSCRIPTION_LAG_S = 600;
const FAILING_S = 3600;
const SHARE_OF_HOLD = 0.8;

/** @param sites the response to `GET /v1/sites` */
export function siteFindings(add, { items, unlinked, unshared = [], backlogLimitMs }) {
  for (const { table } of unshared.filter(ended => ended.implied)) {
    add(
      'warning',
      `unshared-${table}`,
      `A definition without sites has ended the sharing of ${table}, so its writes no longer reach other sites.`,
      'Share the table again, or unshare it to confirm the change.',
      raftctl('table unshare', table),
    );
  }
  for (const name of unlinked) {
    add(
      'warning',
      `unlinked-${name}`,
      `Tables are shared with ${name}, which is not linked, so their tombstones are kept.`,
      'Link it, or remove it with --lost if it is lost for good.',
      `${raftctl('site add', name)} URL`,
    );
  }
  for (const site of items) {
    const { name } = site;
    const warn = (id, what, todo, run = 'raftctl site list') => add('warning', `site-${id}-${name}`, what, todo, run);
    if (site.waits && site.reason !== 'starting') {
      warn('waits', `Replication from ${name} is stalled: ${site.waits}`, 'Both sites continue independently.');
    } else if (!site.waits && site.lagMs > SITE_LAG_MS) {
      warn('lag', `Writes from ${name} arrive ${age(site.lagMs)} late.`, 'See whether the link catches up.');
    }
    if (site.comparison?.differing > 0) {
      const what = `${name} and this site differ in ${many(site.comparison.differing, 'row')}.`;
      warn('differs', what, 'Compare them again.', raftctl('site compare', name));
    }
    if (site.refused?.length > 0) {
      warn('rejects', `${name} does not share ${site.refused.join(', ')} with this site.`, `Check at ${name}.`);
    }
    if (site.backlogMs > backlogLimitMs / 2) {
      const what = `${name} has not confirmed this site’s writes of the last ${age(site.backlogMs)}.`;
      warn('backlog', what, `After ${age(backlogLimitMs)} it has to compare all shared tables.`);
    }
    if (Math.abs(site.clockOffsetMs) > SITE_CLOCK_MS) {
      const way = site.clockOffsetMs > 0 ? 'ahead' : 'behind';
      const what = `The clock of ${name} is ${duration(Math.abs(site.clockOffsetMs))} ${way}.`;
      warn('clock', what, 'Synchronize the clocks, because timestamps decide conflicts.');
    }
  }
}

/** @param subscriptions the response to `GET /v1/subscriptions` */
export function subscriptionFindings(add, { items }) {
  for (const item of items) {
    const { name, definition, state, reason, failingSeconds, lastFailure, lag, held, dead, replaying } = item;
    const found = (level, id, what, todo, verb) =>
      add(
        level,
        `subscription-${id}-${name}`,
        visible(`The subscription ${name} ${what}`),
        todo,
        raftctl(`subscription ${verb}`, name),
      );
    if (state === 'lost') {
      const todo =
        String(definition?.on) === 'expire'
          ? 'Replay it with --from and the oldest revision that it accepts.'
          : 'Replay it with --from 0 for all rows, or with --from now.';
      found('critical', 'state', `has lost the history that it needs, and delivers nothing: ${reason}`, todo, 'replay');
    } else if (state === 'paused') {
      found('warning', 'state', `is paused: ${reason}`, 'It retains history until it is resumed.', 'resume');
    } else if (failingSeconds > FAILING_S) {
      const what = `has had no successful delivery for ${age(failingSeconds * 1000)}: ${lastFailure}`;
      found('warning', 'state', what, 'Fix the receiver or the workers, then resume it to retry at once.', 'resume');
    } else if (lag.seconds > SUBSCRIPTION_LAG_S) {
      found('warning', 'state', `is ${age(lag.seconds * 1000)} behind.`, 'See what slows it.', 'show');
    }
    if (held && held.seconds > held.limitSeconds * SHARE_OF_HOLD) {
      const what = `will lose undelivered events in ${age((held.limitSeconds - held.seconds) * 1000)}.`;
      found('critical', 'hold', what, 'Let it catch up, or raise “hold” in its definition.', 'show');
    }
    if (replaying > 0) {
      const what = `has ${many(dead, 'dead letter')}, with ${number(replaying)} queued for delivery.`;
      found('warning', 'dead', what, 'Each one is removed once its delivery succeeds.', 'dead');
    } else if (dead > 0) {
      found('warning', 'dead', `has ${many(dead, 'dead letter')}.`, 'Deliver them again, or discard them.', 'dead');
    }
  }
}
