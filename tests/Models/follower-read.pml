/*
 * A linearizable read at a follower, whose own term confirms the leader. It runs beside all that lost-disk.pml does:
 * elections, deposed leaders, changes of the voters and lost disks.
 *
 * Property: the read index reaches every entry that was committed before the read began.
 *
 * The request may arrive at any later time, and at any node. A read that falls back to a round is left out.
 * The reader may also run on a copy of a node's directory: a clone, or the node itself after a rollback. Such a copy
 * only reads here. Raft can't keep its promises if a copy has the member's address and nobody has told it of the term
 * that it has lost, because the leader's rounds reach that copy too. Only that case is exempt from the property.
 *
 * Beside the bounds of lost-disk.pml, tests/Models/run sets COPIES, which is 0 or 1.
 */
#include "lost-disk.pml"

/* The request: whose name it has, its term, and how many entries its reads must see. */
byte asker = NOBODY, sentTerm, mustSee;
bool isFromCopy, wasUnaware;

/* The copy: whose it is, its term, and the term in which a witness has seen the member. */
byte original = NOBODY, copyTerm, seenTerm;
bool hasAddress;

inline takeCopy(n) {
  COPIES > 0 && original == NOBODY && asker == NOBODY && term[n] > 0 -> original = n; copyTerm = term[n]
}

inline takeAddress() { original != NOBODY && !hasAddress -> hasAddress = true }

/* The copy stores the witness's term some time after it has heard of it. */
inline hearWitness() { original != NOBODY && asker == NOBODY && seenTerm < term[original] -> seenTerm = term[original] }

inline enterSeenTerm() { asker == NOBODY && copyTerm < seenTerm -> copyTerm = seenTerm }

/* Rule RaftCore.ConfirmingTerm: a node that has lost its disk sends no term until it is rebuilt. */
#define MAY_SEND(n) (IS_INTACT(n) || MUTANT(SEND_WHILE_REBUILT))

inline send(n) {
  asker == NOBODY && term[n] > 0 && MAY_SEND(n) -> asker = n; sentTerm = term[n]; mustSee = committedLength
}

/* Rule RollbackDetector.IsRecovering: nor does a node that knows of its rollback. */
#define COPY_MAY_SEND (copyTerm >= seenTerm || MUTANT(SEND_WHILE_ROLLED_BACK))

inline sendFromCopy() {
  asker == NOBODY && original != NOBODY && COPY_MAY_SEND ->
  asker = original; sentTerm = copyTerm; mustSee = committedLength;
  isFromCopy = true; wasUnaware = seenTerm < term[original]
}

/* Rule SharedRound.JoinAsync: a read that begins after the term was read waits for the next request. */
inline joinLate() { asker != NOBODY && MUTANT(JOIN_SENT_REQUEST) -> mustSee = committedLength }

/* Rule LeaderReadIndex.TryGetWith: the leader has committed in its term. */
#define KNOWS_COMMIT(n) (commit[n] > 0 || MUTANT(ANSWER_BEFORE_COMMIT))

/* Rule Leadership.TryConfirmWith: the term is the leader's, and the asker is the process that its rounds reach. */
#define IS_SAME_TERM(n) (sentTerm == term[n] || MUTANT(CONFIRM_BY_ANY_TERM))
#define IS_REACHED (isFromCopy == (hasAddress && asker == original) || MUTANT(CONFIRM_BY_CLONE))

/* Rule QuorumRules.IsMajorityWith: the two are a majority of the newest voters in the leader's log. */
#define IS_LEARNER_ENOUGH(n) (COUNT(VOTERS(n)) <= 3 && MUTANT(CONFIRM_BY_LEARNER))
#define IS_ANY_PAIR_ENOUGH(n) (HAS(VOTERS(n), asker) && MUTANT(CONFIRM_BY_ANY_PAIR))
#define ARE_MAJORITY(n) (IS_MAJORITY(n, BIT(n) | BIT(asker)) || IS_LEARNER_ENOUGH(n) || IS_ANY_PAIR_ENOUGH(n))

inline answer(n) {
  asker != NOBODY && asker != n && role[n] == LEADER &&
  KNOWS_COMMIT(n) && IS_SAME_TERM(n) && IS_REACHED && ARE_MAJORITY(n) ->
  assert(commit[n] >= mustSee || (isFromCopy && hasAddress && wasUnaware))
}

/* The process 0 is init. */
active [NODES] proctype Reader() {
end:
  do
  :: d_step { send(_pid - 1) }
  :: d_step { answer(_pid - 1) }
  :: d_step { takeCopy(_pid - 1) }
  od
}

active proctype Others() {
end:
  do
  :: d_step { takeAddress() }
  :: d_step { hearWitness() }
  :: d_step { enterSeenTerm() }
  :: d_step { sendFromCopy() }
  :: d_step { joinLate() }
  od
}
