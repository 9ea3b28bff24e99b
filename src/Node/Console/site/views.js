// The pages. To add one, write a module with `title` and `mount(root, { parts, query })`, and give it a line here.
// `parts` is the address behind the page's name. `mount` returns what ends the page; see parts.js for what pages are
// made of.

import * as backups from './backups.js';
import * as budgets from './budgets.js';
import * as changes from './changes.js';
import * as conflicts from './conflicts.js';
import * as issuers from './issuers.js';
import * as leases from './leases.js';
import * as lock from './lock.js';
import * as locks from './locks.js';
import * as log from './log.js';
import * as members from './members.js';
import * as overview from './overview.js';
import * as row from './row.js';
import * as rows from './rows.js';
import * as sites from './sites.js';
import * as subscription from './subscription.js';
import * as subscriptions from './subscriptions.js';
import * as table from './table.js';
import * as tables from './tables.js';
import * as tokens from './tokens.js';
import * as top from './top.js';

const hasSites = ({ sites }) => sites?.name || sites?.items.length || sites?.unlinked.length;

/**
 * By the first part of the address. A page of the menu has a `group` and an `icon`; any other one stands `under` such a
 * page. `needs` is what rights.js must allow. A feature's page has `isUsed`, which says from the state in watch.js when
 * the menu lists it.
 */
export const views = {
  overview: { page: overview, needs: 'monitor', group: '', icon: 'M3 12h4l3-8 4 16 3-8h4' },
  tables: { page: tables, needs: 'data', group: 'Data', icon: 'M4 5h16v14H4zM4 10h16M10 10v9' },
  table: { page: table, under: 'tables' },
  rows: { page: rows, needs: 'data', group: 'Data', icon: 'M3 6h6l2 3h10v10H3z' },
  row: { page: row, under: 'rows' },
  new: { page: row, under: 'rows' },
  conflicts: {
    page: conflicts,
    needs: 'data',
    group: 'Data',
    icon: 'M6 4v3c0 5 6 4 6 9v4M18 4v3c0 5-6 4-6 9',
    isUsed: now => hasSites(now) || now.reports.some(node => node.report.copies),
  },
  changes: { page: changes, needs: 'read', group: 'Data', icon: 'M13 3 5 14h6l-1 7 9-11h-6z' },
  subscriptions: {
    page: subscriptions,
    needs: 'subscriptions',
    group: 'Data',
    icon: 'M21 4 3 11l7 3 3 7zM10 14 21 4',
    isUsed: now => now.subscriptions?.items.length,
  },
  subscription: { page: subscription, under: 'subscriptions' },
  locks: { page: locks, needs: 'locks', group: 'Coordination', icon: 'M5 11h14v9H5zM8 11V8a4 4 0 0 1 8 0v3' },
  lock: { page: lock, under: 'locks' },
  leases: { page: leases, needs: 'leases', group: 'Coordination', icon: 'M12 5a8 8 0 1 0 .01 0M12 9v4l3 2M9 2h6' },
  members: { page: members, needs: 'monitor', group: 'Cluster', icon: 'M4 4h16v6H4zM4 14h16v6H4zM8 7h.01M8 17h.01' },
  sites: {
    page: sites,
    needs: 'monitor',
    group: 'Cluster',
    icon: 'M12 3a9 9 0 1 0 .01 0M3 12h18M12 3c-5 5-5 13 0 18M12 3c5 5 5 13 0 18',
    isUsed: hasSites,
  },
  issuers: {
    page: issuers,
    needs: 'admin',
    group: 'Cluster',
    icon: 'M12 4a4 4 0 1 0 .01 0M4 21a8 6 0 0 1 16 0',
    isUsed: now => now.issuers?.items.length,
  },
  tokens: { page: tokens, needs: 'admin', group: 'Cluster', icon: 'M8 12a4 4 0 1 0 .01 0M11 13l9-9M16 8l3 3' },
  backups: { page: backups, needs: 'monitor', group: 'Cluster', icon: 'M12 4v11M7 10l5 5 5-5M4 17v3h16v-3' },
  top: { page: top, needs: 'admin', group: 'Cluster', icon: 'M4 18a9 9 0 1 1 16 0M12 14l4-5' },
  memory: { page: budgets, needs: 'monitor', group: 'Cluster', icon: 'M5 20v-7M12 20V4M19 20V9' },
  budgets: { page: budgets, under: 'memory' },
  log: { page: log, needs: 'log', group: 'Cluster', icon: 'M4 6h16M4 12h11M4 18h14' },
};
