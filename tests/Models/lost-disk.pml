/*
 * Raft with changes of the voters, in which a node loses its disk and is rebuilt by the others.
 *
 * Properties: a term has one leader, a new leader has every entry that was committed before its term, and no two
 * leaders commit different entries at one index.
 *
 * A request and its effect are one step. A reply may count at any later time, even after its sender has lost its disk.
 * Each "Rule" names the method that it stands for, and has a mutant that takes it out.
 * tests/Models/run sets the bounds:
 *
 *   NODES, TERMS, ENTRIES   how many nodes, terms and log entries there are
 *   FIRST_VOTERS            the voters in the first entry, as a set of bits; node 0 leads them in term 1
 *   CANDIDATES              the nodes that may campaign
 *   CHANGES, LOSSES         how often the voters change, and how many disks are lost, one after the other
 */
#include "mutant.h"

#define BIT(n) (1 << (n))
#define HAS(set, n) ((set) >> (n) & 1)
#define COUNT(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2) + HAS(set, 3) + HAS(set, 4))
#define NOBODY 7

/* An entry is its term and the voters from then on. A change of the voters stands for a write too. */
#define ENTRY(term, voters) ((term) << 5 | (voters))
#define LOG(n, at) log[(n) * ENTRIES + (at)]
#define LAST(n) (length[n] == 0 -> 0 : LOG(n, length[n] - 1))
#define LAST_TERM(n) (LAST(n) >> 5)
#define VOTERS(n) (LAST(n) & 31)
#define IS_MAJORITY(n, set) (2 * COUNT((set) & VOTERS(n)) > COUNT(VOTERS(n)))
#define MATCH(leader, n) match[(leader) * NODES + (n)]

#define FOLLOWER 0
#define CANDIDATE 1
#define CONFIRMING 2
#define LEADER 3

byte log[NODES * ENTRIES], length[NODES], term[NODES], votedFor[NODES], role[NODES];
byte votes[NODES], polled[NODES];               /* of a candidate: who agrees, and whom it asks */
byte match[NODES * NODES], commit[NODES];       /* of a leader */

/* The node that is being rebuilt, the leader that it has asked, who has confirmed that one, and the index to reach. */
byte rebuilt = NOBODY, prover = NOBODY, confirmations, target;
#define IS_INTACT(n) (rebuilt != (n))
#define KNOWS_TERM(n) (IS_INTACT(n) || target > 0)

byte changes, losses;
byte ledTerms = BIT(1), committed[ENTRIES], committedLength, committedTerm;   /* only for the properties */
hidden byte i, at, holders;

inline follow(n, newTerm) {
  if :: newTerm > term[n] -> term[n] = newTerm; votedFor[n] = NOBODY :: else fi;
  role[n] = FOLLOWER; votes[n] = 0; polled[n] = 0; commit[n] = 0;
  for (i : 0 .. NODES - 1) { MATCH(n, i) = 0 };
  if :: prover == n -> prover = NOBODY; confirmations = 0 :: else fi
}

/* Rule QuorumRules.ReachedByMajority: a commit needs a majority of the log's newest voters. */
#define MAY_COMMIT(n, set) (2 * COUNT((set) & VOTERS(n)) + MUTANT(COMMIT_BY_HALF) > COUNT(VOTERS(n)))

inline advanceCommit(n) {
  for (at : commit[n] + 1 .. length[n]) {
    holders = BIT(n);
    for (i : 0 .. NODES - 1) { holders = holders | (MATCH(n, i) >= at) << i };
    if :: LOG(n, at - 1) >> 5 == term[n] && MAY_COMMIT(n, holders) -> commit[n] = at :: else fi
  };
  for (i : 0 .. commit[n] - 1) { assert(i >= committedLength || committed[i] == LOG(n, i)); committed[i] = LOG(n, i) };
  if :: commit[n] > committedLength -> committedLength = commit[n]; committedTerm = term[n] :: else fi
}

inline lead(n) {
  assert(!HAS(ledTerms, term[n]));
  for (i : 0 .. committedLength - 1) { assert(term[n] < committedTerm || LOG(n, i) == committed[i]) };
  ledTerms = ledTerms | BIT(term[n]); role[n] = LEADER; votes[n] = 0; polled[n] = 0;
  if
  :: length[n] < ENTRIES -> LOG(n, length[n]) = ENTRY(term[n], VOTERS(n)); length[n]++; advanceCommit(n)
  :: else
  fi
}

/* Rule ElectionRules.ContinueElection: a majority of three or more is asked again. */
#define NEEDS_SECOND_POLL(n) (role[n] == CANDIDATE && COUNT(VOTERS(n)) > 3 && !MUTANT(NO_SECOND_POLL))

inline countVotes(n) {
  if
  :: IS_MAJORITY(n, votes[n]) && NEEDS_SECOND_POLL(n) -> role[n] = CONFIRMING; polled[n] = votes[n]; votes[n] = BIT(n)
  :: IS_MAJORITY(n, votes[n]) && !NEEDS_SECOND_POLL(n) -> lead(n)
  :: else
  fi
}

/* Rule ElectionRules.ReasonNotToLead: a node does not lead until it is rebuilt, not even alone. */
#define MAY_LEAD(n) (HAS(VOTERS(n), n) && (IS_INTACT(n) || (VOTERS(n) == BIT(n) && MUTANT(LEAD_ALONE))))

inline campaign(n) {
  HAS(CANDIDATES, n) && MAY_LEAD(n) && term[n] < TERMS ->
  follow(n, term[n] + 1); role[n] = CANDIDATE; votedFor[n] = n; votes[n] = BIT(n); polled[n] = VOTERS(n);
  countVotes(n)
}

/* Rule ElectionRules.Respond: a node does not vote until it is rebuilt. */
#define MAY_VOTE(n) (IS_INTACT(n) || MUTANT(VOTE_WHILE_REBUILT))
#define IS_UP_TO_DATE(a, b) (LAST_TERM(a) > LAST_TERM(b) || (LAST_TERM(a) == LAST_TERM(b) && length[a] >= length[b]))
#define HAS_VOTE_FOR(a, b) (term[b] < term[a] || (term[b] == term[a] && (votedFor[b] == NOBODY || votedFor[b] == a)))

inline vote(candidate, n) {
  HAS(polled[candidate] & ~votes[candidate], n) && MAY_VOTE(n) && HAS_VOTE_FOR(candidate, n) &&
  IS_UP_TO_DATE(candidate, n) ->
  follow(n, term[candidate]); votedFor[n] = candidate; votes[candidate] = votes[candidate] | BIT(n);
  countVotes(candidate)
}

/* Rule AppendWindow.OnReply: the replies of a node that has lost its term do not count. */
#define COUNTS(n) (KNOWS_TERM(n) || MUTANT(COUNT_WITHOUT_TERM))

/* The node gets the first entry that it lacks. */
inline append(leader, n) {
  role[leader] == LEADER && term[n] <= term[leader] ->
  follow(n, term[leader]); at = 0;
  do :: at < length[leader] && LOG(n, at) == LOG(leader, at) -> at++ :: else -> break od;
  if
  :: at < length[leader] ->
     for (i : at .. ENTRIES - 1) { LOG(n, i) = 0 };
     LOG(n, at) = LOG(leader, at); at++; length[n] = at
  :: else
  fi;
  if :: COUNTS(n) && at > MATCH(leader, n) -> MATCH(leader, n) = at; advanceCommit(leader) :: else fi
}

/* Rule MembershipChanges.CommitAsync: a change waits until the leader has committed its whole log. */
#define MAY_CHANGE(n) (commit[n] == length[n] || MUTANT(OVERLAP_CHANGES))

/* Promotes or demotes one node. A leader never demotes itself. */
inline change(leader, n) {
  role[leader] == LEADER && changes < CHANGES && length[leader] < ENTRIES && MAY_CHANGE(leader) ->
  changes++; LOG(leader, length[leader]) = ENTRY(term[leader], VOTERS(leader) ^ BIT(n)); length[leader]++;
  advanceCommit(leader)
}

inline loseDisk(n) {
  losses < LOSSES && rebuilt == NOBODY ->
  losses++; follow(n, 0); term[n] = 0; votedFor[n] = NOBODY; length[n] = 0;
  for (i : 0 .. ENTRIES - 1) { LOG(n, i) = 0 };
  rebuilt = n
}

/* Rule LeaderReadIndex.GetAsync: a majority confirms the leader after the node has asked. */
#define IS_CONFIRMED (IS_MAJORITY(prover, confirmations) || MUTANT(TRUST_ANY_LEADER))

inline ask(leader) {
  rebuilt != NOBODY && target == 0 && role[leader] == LEADER && commit[leader] > 0 ->
  prover = leader; confirmations = BIT(leader)
}

inline confirm(n) {
  prover != NOBODY && !HAS(confirmations, n) && term[n] <= term[prover] && COUNTS(n) ->
  follow(n, term[prover]); confirmations = confirmations | BIT(n)
}

inline learnTerm(n) {
  rebuilt == n && prover != NOBODY && IS_CONFIRMED ->
  follow(n, term[prover]); target = length[prover]; prover = NOBODY; confirmations = 0
}

/* Rule Rebuild.TryCatchUpAsync: the node applies all that the confirmed leader had. */
#define HAS_CAUGHT_UP (committedLength >= target && LOG(rebuilt, target - 1) == committed[target - 1] || MUTANT(SKIP_CATCH_UP))

inline endRebuild(n) { rebuilt == n && target > 0 && HAS_CAUGHT_UP -> rebuilt = NOBODY; target = 0 }

proctype Node(byte me) {
end:
  do
  :: d_step { campaign(me) }
  :: d_step { loseDisk(me) }
  :: d_step { ask(me) }
  :: d_step { confirm(me) }
  :: d_step { learnTerm(me) }
  :: d_step { endRebuild(me) }
  od
}

proctype Link(byte from, to) {
end:
  do
  :: d_step { vote(from, to) }
  :: d_step { append(from, to) }
  :: d_step { change(from, to) }
  od
}

init {
  byte n;
  CHOOSE_MUTANT;
  atomic {
    for (n : 0 .. NODES - 1) {
      LOG(n, 0) = ENTRY(1, FIRST_VOTERS); length[n] = 1; term[n] = 1; MATCH(0, n) = n > 0
    };
    role[0] = LEADER; commit[0] = 1; committed[0] = LOG(0, 0); committedLength = 1; committedTerm = 1;
    for (n : 0 .. NODES - 1) { run Node(n) };
    for (n : 0 .. NODES * NODES - 1) { if :: n / NODES != n % NODES -> run Link(n / NODES, n % NODES) :: else fi }
  }
}
