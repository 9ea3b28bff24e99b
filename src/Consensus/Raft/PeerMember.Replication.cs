using DotNext.Net.Cluster;
using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Raft;

// A PeerMember stands for one member of the cluster. In this part, the leader brings that member's log up to date:
// with entries, or with a snapshot if the entries that it lacks were compacted.
//
// Voters get their entries in the rounds of the Raft library (isRound), which counts the results for commits:
//   ReplicatedWithLeaderTerm   stored, and the last entry is of the leader's term, so it counts toward a commit
//   Replicated                 stored, but it commits nothing
//   Rejected                   the member lacks the entry before them, or is in a later term
// Learners get theirs outside the rounds, through FeedAsync.
//
// From the other parts: AppendAsync sends one request, with this node's state hash (state). _match is the last index
// that the member is known to have on disk, and _libraryProgress.NextIndex is where the library's next round starts.
internal sealed partial class PeerMember
{
    // For a learner: the last entry that it is thought to have, and the term in which that was learned.
    private (long Term, long Index) _learnerPosition;

    /// <summary>
    /// Sends a learner, which the library does not know, its missing entries or a heartbeat. Only committed entries are
    /// sent.
    /// </summary>
    /// <param name="term">The term in which this node leads.</param>
    /// <param name="log">This node's log.</param>
    /// <param name="committed">The last index to send.</param>
    /// <param name="token">Cancels the call.</param>
    /// <returns>The learner's progress.</returns>
    /// <exception cref="MemberUnavailableException">It gave no response, or this node leads no more.</exception>
    public async Task<LearnerProgress> FeedAsync(long term, IRaftLog log, long committed, CancellationToken token)
    {
        // Continue after the entry that the learner is thought to have. In a new term, assume that it is up to date.
        var previous = _learnerPosition.Term == term ? _learnerPosition.Index : committed;

        // The floor is the entry before the log's first. Only its term is known. A learner below it needs a snapshot.
        var floor = log.FirstIndex - 1;
        if (previous < floor || log.TermAt(previous) is not { } previousTerm)
        {
            if (log.TermAt(floor) is not { } floorTerm)
            {
                return LearnerProgress.Behind; // The log was compacted further between the two reads.
            }

            var probe = await ProbeOrSendSnapshotAsync(term, floor, floorTerm, isRound: false, token)
                .ConfigureAwait(false);
            var hasFloor = probe.Value == HeartbeatResult.Replicated;

            // With an index below the floor, the next call takes this branch again, and repeats the probe.
            _learnerPosition = (term, hasFloor ? floor : floor - 1);
            return hasFloor ? LearnerProgress.Behind : LearnerProgress.Waiting;
        }

        var last = Math.Max(previous, committed);
        var range = new EntryRange(log, previous + 1, last);
        var sent = await SendEntriesAsync(term, range, previous, previousTerm, committed, isRound: false, token)
            .ConfigureAwait(false);
        var isAccepted = sent.Value.Result is HeartbeatResult.Replicated or HeartbeatResult.ReplicatedWithLeaderTerm;
        if (isAccepted)
        {
            _learnerPosition = (term, last);
            return LearnerProgress.CaughtUp;
        }

        // Go back by one entry, or to the learner's last entry if that is earlier still.
        _learnerPosition = (term, Math.Max(0, Math.Min(previous - 1, sent.Value.LastIndex)));
        return LearnerProgress.Behind;
    }

    /// <summary>
    /// Handles a member whose next entry was compacted. A heartbeat checks whether it now has <paramref name="index"/>,
    /// the entry before the log's first. If it has, the result is <c>Replicated</c>, which commits nothing. If not, a
    /// snapshot is sent in the background.
    /// </summary>
    private async Task<Result<HeartbeatResult>> ProbeOrSendSnapshotAsync(
        long term,
        long index,
        long indexTerm,
        bool isRound,
        CancellationToken token
    )
    {
        ThrowIfDeposed(term);
        var request = new AppendRequest(term, index, indexTerm, Committed: index, State: state(), Entries: []);
        var reply = await AppendAsync(request, token).ConfigureAwait(false);
        var result = (HeartbeatResult)reply.Response;
        if (result is HeartbeatResult.Replicated or HeartbeatResult.ReplicatedWithLeaderTerm)
        {
            RaiseMatch(term, index, reply);
            result = HeartbeatResult.Replicated;
        }
        else if (reply.Term <= term)
        {
            // The member accepts this leader's term but lacks the entry, so only a snapshot can help.
            _match.Forget(term);
            Snapshots!.StartIfIdle(term);
#if CHAOS
            if (StateMachine.Mutant.Is(StateMachine.Mutant.CountSnapshot))
            {
                result = HeartbeatResult.ReplicatedWithLeaderTerm;
            }
#endif
        }

        var nextIndex = result == HeartbeatResult.Replicated ? index + 1 : _libraryProgress.NextIndex;
        ThrowIfTermUnknown(reply, isRound, nextIndex);
        return new Result<HeartbeatResult> { Term = reply.Term, Value = result };
    }

    /// <summary>
    /// Sends a round's entries in chunks, each with its own timeout. It reports success only when all have arrived,
    /// because the library takes any success to mean that the member has the round's last entry.
    /// </summary>
    /// <remarks>
    /// For example, a round has the entries 11 to 30, so <c>previousIndex</c> starts at 10. The member's log ends at 7,
    /// and it rejects the first chunk. <c>previousIndex</c> moves back to 7. The member then stores the chunks 8 to 20
    /// and 21 to 30, and the result is a success. A second rejection would have ended the round.
    /// </remarks>
    private async Task<Result<ReplicationStatus>> SendEntriesAsync(
        long term,
        EntryRange range,
        long previousIndex,
        long previousTerm,
        long committed,
        bool isRound,
        CancellationToken token
    )
    {
        // Entries that arrived in this term stay there, so an interrupted round resumes at the match index.
        var match = MatchIndex(term);
        if (match > previousIndex && match <= range.Last && range.Log.TermAt(match) is { } matchTerm)
        {
            previousIndex = match;
            previousTerm = matchTerm;
        }

        // Each pass sends the chunk after previousIndex. A rejection may move that index back, but only once.
        var hasBackedUp = false;
        var hasResponded = false;
        while (true)
        {
            var first = previousIndex + 1;
            var entries = first <= range.Last ? range.Log.Read(first, range.Last, options.MaximumChunkBytes) : [];
            // Check after reading: the entries may be a newer leader's, and must not be sent under the old term.
            ThrowIfDeposed(term);
            var wereCompacted = entries.Count == 0 && first <= range.Last;
            if (wereCompacted)
            {
                // This round can't continue, and the next one starts a snapshot. The library takes any result, even a
                // rejection, as proof that the member follows this leader. So return one only if the member has
                // responded in this call, and has not lost its term with its disk.
                var isProvenFollower = hasResponded && Recovery != RecoveryStage.TermUnknown;
                return isProvenFollower
                    ? Reply(term, HeartbeatResult.Rejected, previousIndex)
                    : throw new MemberUnavailableException(this, "what it lacks was cut from the log meanwhile");
            }

            var request = new AppendRequest(term, previousIndex, previousTerm, committed, state(), entries);
            var reply = await AppendAsync(request, token).ConfigureAwait(false);
            hasResponded = true;
            if (reply.Response is (byte)HeartbeatResult.Rejected or (byte)HeartbeatResult.UnsupportedVersion)
            {
#if CHAOS
                if (
                    StateMachine.Mutant.Is(StateMachine.Mutant.CountSnapshot)
                    && reply.Term <= term
                    && range.Log.TermAt(reply.LastIndex) is null
                )
                {
                    // QuorumRules would correct the library's count from the match indexes, so the mutant falsifies
                    // those too.
                    Snapshots!.StartIfIdle(term);
                    RaiseMatch(term, range.Last, reply);
                    return Reply(term, HeartbeatResult.ReplicatedWithLeaderTerm, range.Last);
                }

#endif
                // The member may have lost entries: its disk was lost or its log set aside.
                _match.Forget(term);

                // A member that accepts this term and merely has a shorter log is usual after an election. Retry from
                // its last entry at once, because the next round may be a heartbeat interval away, or wait for a member
                // that hangs.
                var hasShorterLog = reply.Term <= term && reply.LastIndex < previousIndex;
                if (hasShorterLog && !hasBackedUp && range.Log.TermAt(reply.LastIndex) is { } lastTerm)
                {
                    previousIndex = reply.LastIndex;
                    previousTerm = lastTerm;
                    hasBackedUp = true;
                    continue;
                }

                // The next round starts one entry earlier, or after the member's last entry if that is earlier still.
                var retryFrom = Math.Max(1, Math.Min(previousIndex, reply.LastIndex + 1));
                ThrowIfTermUnknown(reply, isRound, next: retryFrom);
                return Reply(reply.Term, (HeartbeatResult)reply.Response, reply.LastIndex);
            }

            // The member has stored the chunk.
            if (entries.Count > 0)
            {
                previousIndex = entries[^1].Index;
                previousTerm = entries[^1].Term;
            }

            RaiseMatch(term, previousIndex, reply);

            // Remember what the member must still have after a restart, so that a rollback of its disk is detected.
            Watermark.Raise(term, Math.Min(previousIndex, committed));
            if (previousIndex >= range.Last)
            {
                ThrowIfTermUnknown(reply, isRound, next: previousIndex + 1);

                // Raft commits by counting replicas only if the last entry is of the leader's own term. Check that here
                // and not by the member's response, in which its library may repeat the result of an earlier request.
                var result =
                    previousTerm == term ? HeartbeatResult.ReplicatedWithLeaderTerm : HeartbeatResult.Replicated;
                return Reply(reply.Term, result, previousIndex);
            }
        }
    }

    private void ThrowIfDeposed(long term)
    {
        if (currentTerm() != term)
        {
            throw new MemberUnavailableException(this, "this node leads no more");
        }
    }

    /// <summary>
    /// Keeps the library from counting the response of a member that has lost its term. Such a member receives entries,
    /// but may have promised a later leader to reject them. The library counts any response as a confirmation of this
    /// leader, so this throws instead, after setting the index at which the next round starts.
    /// </summary>
    private void ThrowIfTermUnknown(in AppendReply reply, bool isRound, long next)
    {
        if (isRound && reply.Recovery == RecoveryStage.TermUnknown)
        {
            _libraryProgress.NextIndex = next;
            throw new MemberUnavailableException(this, "it lost its term, and does not count yet");
        }
    }

    /// <summary>Raises the match index, unless the member has lost its term and must not count for commits.</summary>
    private void RaiseMatch(long term, long index, in AppendReply reply)
    {
        if (reply.Recovery == RecoveryStage.TermUnknown)
        {
            _match.Forget(term);
        }
        else if (_match.Raise(term, index))
        {
            Matched?.Invoke();
        }
    }
}
