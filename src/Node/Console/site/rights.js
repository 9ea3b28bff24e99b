// What the signed-in caller may do, so that pages offer only that. The node checks every request all the same.

const LOCKS = '$locks';

/** Each role includes those before it. The roles of sites and read replicas include none. */
const ROLES = ['monitor', 'read', 'write', 'admin'];

/** The response to `GET /v1/whoami`. Until there is one, everything is offered. */
let caller = { rights: [{ role: 'admin' }] };

export function setCaller(identity) {
  caller = identity;
}

/** `TABLE`, `TABLE/PREFIX`, or a range of keys from etcd's roles: `kv/[START, END)`. */
export function scopeOf(text) {
  const [, table, prefix] = text.match(/^([^/]*)\/?(.*)$/s);
  const [, start, end] = prefix.match(/^\[(.*), (.*)\)$/s) ?? [];
  return { text, table, prefix, start, end };
}

const holding = role => caller.rights.filter(right => ROLES.indexOf(right.role) >= ROLES.indexOf(role));
const isEverywhere = role => holding(role).some(right => !right.on);
const scopesFor = role => holding(role).flatMap(right => right.on?.map(scopeOf) ?? []);

const covers = ({ prefix, start, end }, key) => key.startsWith(prefix) || (key >= start && (end === '' || key < end));

/** Whether the caller may write a key of a table, or the keys with a prefix. */
export const mayWrite = (table, key) =>
  isEverywhere('write') || scopesFor('write').some(scope => scope.table === table && covers(scope, key));

/** Whether the caller may write any row of a table. */
export const mayWriteIn = table => isEverywhere('write') || scopesFor('write').some(scope => scope.table === table);

export const mayRelease = lock => mayWrite(LOCKS, lock);

/** Whether the caller can't read all rows. */
export const isLimited = () => !isEverywhere('read');

/** The rows that a limited caller may read, of one table or of all; none for a caller who may read everything. */
export const readScopes = table =>
  isLimited() ? scopesFor('read').filter(scope => table === undefined || scope.table === table) : [];

export const lockScopes = () => readScopes(LOCKS);

/** The tables of a limited caller, without the system's. */
export const ownTables = () =>
  [...new Set(readScopes().map(scope => scope.table))].filter(table => !table.startsWith('$'));

/** The table that a page shows if its address names none. */
export const firstTable = () => ownTables()[0] ?? 'kv';

/** The prefix to list: the wanted one, or if that is too wide for the caller, its first scope within it. */
export function narrowed(table, prefix) {
  const prefixes = readScopes(table)
    .filter(scope => scope.start === undefined)
    .map(scope => scope.prefix);
  const isAllowed = prefixes.some(each => prefix.startsWith(each));
  return isAllowed ? prefix : (prefixes.find(each => each.startsWith(prefix)) ?? prefix);
}

export const narrowedLocks = prefix => narrowed(LOCKS, prefix);

const has = (role, capability) => holding(role).length > 0 && !caller.without?.includes(capability);

/** What pages and buttons need: whether the caller has it, and how it is named to one who has not. */
const NEEDS = {
  monitor: [() => has('monitor', 'monitor'), 'see the cluster’s state'],
  log: [() => has('monitor', 'monitor') && isEverywhere('monitor') && readScopes().length === 0, 'read the log'],
  read: [() => has('read'), 'read rows'],
  data: [() => !isLimited() || ownTables().length > 0, 'read tables'],
  locks: [() => !isLimited() || lockScopes().length > 0, 'see locks'],
  leases: [() => has('read', 'leases'), 'use leases'],
  subscriptions: [() => has('read', 'subscriptions'), 'use subscriptions'],
  write: [() => has('write'), 'write rows'],
  admin: [() => has('admin'), 'administer the cluster'],
};

export const may = need => NEEDS[need][0]();

/** Why the caller lacks something, in a sentence. */
export const whyNot = need => `Your token may not ${NEEDS[need][1]}.`;

/** Whether the caller may pause, replay, change and delete a subscription. */
export const mayManage = ({ owner, definition: { table, prefix = '' } }) =>
  !owner || owner === caller.name || mayWrite(table, prefix);
