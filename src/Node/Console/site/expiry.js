// When a row goes. A put replaces the row whole, so a write must state the lease or the time again to keep it.

import { duration } from './format.js';

/** Nodes take no shorter time to live. */
const SHORTEST_MS = 100;

const [HOUR_MS, DAY_MS] = [3_600_000, 86_400_000];

/** The lease and the milliseconds that are left, as an answer's headers tell them; null for none. */
export const expiryOf = headers => ({
  lease: headers.get('Raft-Lease'),
  ttlMs: headers.has('Raft-Ttl') ? Number(headers.get('Raft-Ttl')) : null,
});

/** Whether a row goes by itself. */
export const expires = ({ lease, ttlMs }) => Boolean(lease) || typeof ttlMs === 'number';

/** From an hour on in two units: one alone would show 119 minutes as 1 h. */
export function timeLeft(ms) {
  const [unit, lesser] = ms >= DAY_MS ? [DAY_MS, HOUR_MS] : [HOUR_MS, 60_000];
  return ms >= HOUR_MS && ms % unit >= lesser ? `${duration(ms)} ${duration(ms % unit)}` : duration(ms);
}

/** For people; empty for a row that stays. */
export const expiryText = ({ lease, ttlMs }) =>
  [typeof ttlMs === 'number' && `in ${timeLeft(ttlMs)}`, lease && `with lease ${lease}`].filter(Boolean).join(', ');

/** The query of a put that keeps it. */
export function keeping({ lease, ttlMs }) {
  if (lease) {
    return `?lease=${lease}`;
  }
  return ttlMs === null ? '' : `?ttl=${Math.max(SHORTEST_MS, ttlMs)}ms`;
}
