using RaftCluster.Node.Consensus.Raft;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Writes;

// The Proposer batches a leader's transactions into log entries. This part is how proposals leave its queue (_waiting,
// with their size in _waitingBytes): in a batch, rejected for lack of disk space, or cancelled by their caller.
//
// Only a few entries may be in flight, and each takes a slot (_inFlight). A batch is made in three steps:
// 1. TryAcquireSlot takes a slot, and lists the proposals that fit into one entry. They stay queued.
// 2. Outside the lock, the main part checks whether they fit on the disk. Callers may cancel meanwhile.
// 3. TakeBatch dequeues them.
// SignalIfDrained wakes a hand-over of the leadership that waits until nothing is queued or in flight.
internal sealed partial class Proposer
{
    /// <summary>The maximum number of entries in flight, however far the majority is.</summary>
    private const int MaxEntriesInFlight = 1024;

    /// <summary>
    /// Acquires an in-flight slot for a new entry. A caller that gets one becomes the only proposing thread
    /// (<c>_isProposing</c>), and must call again, with <paramref name="isAlreadyProposer"/>, until it gets null.
    /// </summary>
    /// <returns>
    /// The proposals that fit into the entry, which stay queued; null when no entry is to be made now.
    /// </returns>
    private List<PendingProposal>? TryAcquireSlot(bool isAlreadyProposer)
    {
        lock (_gate)
        {
            if (_isProposing && !isAlreadyProposer)
            {
                return null;
            }

            _isProposing =
                _waiting.Count > 0
                && !WaitsToOpen(leaderTerm())
                && (_inFlight < options.MaximumBatchesInFlight || MayOverlap());
            if (!_isProposing)
            {
                return null;
            }

            _inFlight++;
            var next = new List<PendingProposal>(_waiting.Count);
            var bytes = 0L;
            foreach (var proposal in _waiting)
            {
                bytes += proposal.Transaction.Length;

                // The first proposal is taken whatever its size. Otherwise a large one would block the queue.
                var exceedsBytes = next.Count > 0 && bytes > options.MaximumBatchBytes;
                if (next.Count == EntryCodec.MaximumTransactions || exceedsBytes)
                {
                    break;
                }

                next.Add(proposal);
            }

            return next;
        }
    }

    /// <summary>
    /// Whether another entry may be proposed beyond the usual limit of entries in flight. That is allowed where
    /// waiting for a commit would cost more than an entry does. Called under the lock.
    /// </summary>
    private bool MayOverlap()
    {
        if (
            _inFlight >= MaxEntriesInFlight
            || _bytesInFlight >= AppendWindow.MaxBytes
            || !Pacing.IsEntryDue(replicator.RoundTrip, _inFlight, _proposalsInFlight, _waiting.Count)
            // The link is clogged by writes whose callers have given up. Keep new ones in the queue, from which their
            // callers can still withdraw them.
            || _abandoned.AreOverdue
        )
        {
            return false;
        }

        // The entries in flight and all waiting proposals must fit on the disk even at their worst-case costs. A closer
        // estimate would need the rows as those entries will leave them, so otherwise the proposals wait.
        var room = (Admission?.MaxCostTogether ?? long.MaxValue) - _costInFlight;
        foreach (var proposal in _waiting)
        {
            room -= proposal.WorstCost;
            if (room < 0)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Removes proposals from the queue, skipping those whose callers have cancelled meanwhile.</summary>
    /// <param name="admitted">
    /// The first proposals from <see cref="TryAcquireSlot"/>, whose disk space was since checked outside the lock.
    /// Those that don't fit on the disk have a rejection.
    /// </param>
    /// <returns>
    /// The batch of those that are not rejected; null when none is left, in which case the slot is released.
    /// </returns>
    private Batch? TakeBatch(ReadOnlySpan<PendingProposal> admitted)
    {
        lock (_gate)
        {
            var term = leaderTerm();
            var taken = new List<PendingProposal>(admitted.Length);
            foreach (var proposal in admitted)
            {
                // The proposals are in queue order, so one that is not at the head was cancelled and removed.
                if (!_waiting.TryPeek(out var first) || first != proposal)
                {
                    continue;
                }

                _waitingBytes -= _waiting.Dequeue().Transaction.Length;
                if (proposal.Rejection is { } rejection)
                {
                    proposal.TrySetResult(rejection);
                }
                else if (proposal.Origin?.Allows(term, time) == false)
                {
                    proposal.TrySetResult(new Proposal.NotLeader());
                }
                else
                {
                    taken.Add(proposal);
                }
            }

            if (taken.Count == 0)
            {
                _inFlight--;
                SignalIfDrained();
                return null;
            }

            var batch = new Batch(RequestId.From(Guid.NewGuid()), [.. taken]);
#if CHAOS
            if (Mutant.Is(Mutant.ShareRequestId))
            {
                batch = new Batch(_shared ?? batch.Id, batch.Proposals);
                _shared = _shared is null ? batch.Id : null;
            }

#endif
            batch.Term = term;
            batch.ProposedAt = time.GetTimestamp();
            foreach (var proposal in batch.Proposals)
            {
                proposal.Batch = batch;
                batch.Bytes += proposal.Transaction.Length;
                batch.WorstCost += proposal.WorstCost;
            }

            _proposalsInFlight += batch.Proposals.Length;
            _bytesInFlight += batch.Bytes;
            _costInFlight += batch.WorstCost;

            return batch;
        }
    }

    /// <summary>
    /// Ends a proposal whose caller no longer waits. If it is still queued, it is not applied. If it is already in a
    /// batch, its outcome is unknown.
    /// </summary>
    private void Cancel(PendingProposal pending)
    {
        lock (_gate)
        {
            if (pending.Task.IsCompleted && pending.Batch is null)
            {
                return; // It was rejected, and has left the queue.
            }

            if (pending.Batch is null)
            {
                RemoveFromQueue(pending);
                return;
            }

            // Its entry is still in flight. Record that, so that retries don't pile up behind it.
            if (pending.Batch.HoldsSlot && !pending.Task.IsCompleted)
            {
                _abandoned.Add(pending.Batch, pending.Batch.ProposedAt, pending.Transaction.Span);
            }
        }

        if (pending.TrySetResult(new Proposal.Unknown("not committed within the caller's deadline")))
        {
            // The batch is forgotten once none of its callers waits.
            Abandon(pending.Batch);
        }
    }

    /// <summary>
    /// Removes a waiting proposal from the queue. It was certainly never proposed, so it is rejected as overloaded.
    /// Called under the lock.
    /// </summary>
    private void RemoveFromQueue(PendingProposal pending)
    {
        // A queue can't remove from its middle, so rotate it once and leave this proposal out.
        var before = _waiting.Count;
        for (var at = 0; at < before; at++)
        {
            var next = _waiting.Dequeue();
            if (next != pending)
            {
                _waiting.Enqueue(next);
            }
        }

        _waitingBytes -= pending.Transaction.Length;
        pending.TrySetResult(new Proposal.Overloaded());
        SignalIfDrained();
    }
}
