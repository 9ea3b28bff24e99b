/*
 * Node 0 forwards a write to the leader, which may never respond. It then finds the outcome in its own log, and sends
 * the write again if the attempt was not applied.
 *
 * Properties: an attempt that node 0 takes for "not applied" is never committed, and the write is committed at most
 * once.
 *
 * There are three voters. An election is one step, and so is the copying of one entry. An attempt arrives at any node,
 * at any later time, or never. Each "Rule" names the method that it stands for, and has a mutant that takes it out.
 * tests/Models/run sets the bounds TERMS and ENTRIES.
 */
#include "mutant.h"

#define NODES 3
#define ATTEMPTS 2
#define BIT(n) (1 << (n))

/* An entry is its term and the attempt that it has. A leader's first entry has none, which is 0. */
#define ENTRY(term, attempt) ((term) << 2 | (attempt))
#define LOG(n, at) log[(n) * ENTRIES + (at)]
#define TERM_AT(n, at) (LOG(n, at) >> 2)
#define ATTEMPT_AT(n, at) (LOG(n, at) & 3)
#define LAST_TERM(n) (length[n] == 0 -> 0 : TERM_AT(n, length[n] - 1))
#define IS_UP_TO_DATE(a, b) (LAST_TERM(a) > LAST_TERM(b) || (LAST_TERM(a) == LAST_TERM(b) && length[a] >= length[b]))

byte log[NODES * ENTRIES], length[NODES], term[NODES], commit[NODES];
bool leads[NODES];

byte attempt, namedTerm[ATTEMPTS + 1], inFlight;    /* the newest attempt; the term of each; a set of them */
byte applied;                                       /* how many entries node 0 has applied */
bool isWaiting, hasFound, hasSkipped;               /* what it knows of the newest attempt */

byte committed, notApplied;                         /* sets of attempts, only for the properties */
hidden byte i, at;

#define PROPERTIES ((committed & notApplied) == 0 && (committed & (committed - 1)) == 0)

inline elect(n, voter) {
  term[n] < TERMS && term[voter] <= term[n] && length[n] < ENTRIES && IS_UP_TO_DATE(n, voter) ->
  term[n]++; term[voter] = term[n]; leads[n] = true; leads[voter] = false;
  LOG(n, length[n]) = ENTRY(term[n], 0); length[n]++
}

/* The node gets the first entry that it lacks. Its reply makes a majority. */
inline append(leader, n) {
  leads[leader] && term[n] <= term[leader] ->
  term[n] = term[leader]; leads[n] = false; at = 0;
  do :: at < length[leader] && LOG(n, at) == LOG(leader, at) -> at++ :: else -> break od;
  if
  :: at < length[leader] ->
     for (i : at .. ENTRIES - 1) { LOG(n, i) = 0 };
     LOG(n, at) = LOG(leader, at); at++; length[n] = at
  :: else
  fi;
  if :: commit[leader] > commit[n] -> commit[n] = (commit[leader] < at -> commit[leader] : at) :: else fi;
  if :: at > commit[leader] && TERM_AT(leader, at - 1) == term[leader] -> commit[leader] = at :: else fi;
  for (i : 0 .. commit[leader] - 1) { committed = committed | (BIT(ATTEMPT_AT(leader, i)) & ~1) };
  assert(PROPERTIES)
}

/* Rule ProposalOrigin.Allows: a leader proposes an attempt only in the term that it names. */
#define MAY_PROPOSE(n, one) (namedTerm[one] == term[n] || MUTANT(PROPOSE_IN_ANY_TERM))

inline propose(n, one) {
  (inFlight & BIT(one)) && leads[n] && length[n] < ENTRIES && MAY_PROPOSE(n, one) ->
  inFlight = inFlight & ~BIT(one); LOG(n, length[n]) = ENTRY(term[n], one); length[n]++
}

inline forward() {
  !isWaiting && attempt < ATTEMPTS && term[0] > 0 ->
  attempt++; namedTerm[attempt] = term[0]; inFlight = inFlight | BIT(attempt); isWaiting = true; hasSkipped = false
}

/* Rule AttemptTracker.OnApplied: the node looks for the attempt's tag in each entry that it applies. */
inline apply() {
  applied < commit[0] ->
  hasFound = hasFound || (isWaiting && ATTEMPT_AT(0, applied) == attempt && !MUTANT(IGNORE_TAGS)); applied++
}

/* Rule AttemptTracker.LastSkipped: a snapshot may hide the attempt, whose outcome is then unknown. */
inline installSnapshot() { applied < commit[0] -> applied = commit[0]; hasSkipped = !MUTANT(IGNORE_SNAPSHOTS) }

/* Rule AttemptTracker.HasSeenWholeTerm: the node has applied an entry of a later term, and not only received one. */
#define APPLIED_TERM (applied == 0 -> 0 : TERM_AT(0, applied - 1))
#define SEEN_TERM (MUTANT(TRUST_UNCOMMITTED) && applied == commit[0] -> LAST_TERM(0) : APPLIED_TERM)
#define HAS_SEEN_WHOLE_TERM (SEEN_TERM + MUTANT(TRUST_SAME_TERM) > namedTerm[attempt])

inline concludeNotApplied() {
  isWaiting && !hasFound && !hasSkipped && HAS_SEEN_WHOLE_TERM ->
  isWaiting = false; notApplied = notApplied | BIT(attempt);
  assert(PROPERTIES)
}

#define LINK(a, b) :: d_step { elect(a, b) } :: d_step { append(a, b) }
#define ARRIVAL(one) :: d_step { propose(0, one) } :: d_step { propose(1, one) } :: d_step { propose(2, one) }

active proctype Cluster() {
  CHOOSE_MUTANT;
end:
  do
  LINK(0, 1) LINK(0, 2) LINK(1, 0) LINK(1, 2) LINK(2, 0) LINK(2, 1)
  ARRIVAL(1) ARRIVAL(2)
  :: d_step { forward() }
  :: d_step { apply() }
  :: d_step { installSnapshot() }
  :: d_step { concludeNotApplied() }
  od
}
