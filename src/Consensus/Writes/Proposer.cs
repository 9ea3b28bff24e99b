using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Telemetry;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Writes;

/// <summary>
/// Batches the leader's transactions into log entries, and completes each caller when its entry is applied. An idle
/// cluster proposes at once. Under load, the transactions that arrive while entries are in flight share the next one,
/// which leaves when those are applied, or earlier if <see cref="Pacing.IsEntryDue"/> allows it.
/// </summary>
/// <param name="versions">Decides whether the cluster's state version allows a transaction.</param>
/// <param name="matches">How far each voter has the log on its disk.</param>
/// <param name="options">The limits of the queue and of the entries in flight.</param>
/// <remarks>
/// A proposal waits in a queue (Proposer.Queue.cs), and leaves it in a batch, which becomes one entry. A batch holds
/// one of the few in-flight slots until its entry is applied or its replication ends.
/// </remarks>
internal sealed partial class Proposer(
    RaftNode raft,
    Replicator replicator,
    IRaftLog log,
    Func<long> leaderTerm,
    Func<bool> isApplied,
    StateVersionGate versions,
    VoterMatches matches,
    ConsensusOptions options,
    TimeProvider time
)
{
    private readonly Lock _gate = new();

    // The proposed batches whose callers still wait, by the request id in their entry.
    private readonly ConcurrentDictionary<RequestId, Batch> _batches = new();
    private readonly Queue<PendingProposal> _waiting = new();
    private long _waitingBytes;

    // The writes in flight whose callers have given up. While they clog a slow link, large writes are rejected.
    private readonly AbandonedWrites _abandoned = new(options.ElectionTimeout, time);

    // How many in-flight slots are taken, and the proposals, the bytes and the worst-case cost of their batches.
    private int _inFlight;
    private int _proposalsInFlight;
    private long _bytesInFlight;
    private long _costInFlight;

    // Whether a thread is in ProposeWaiting. There is only one, so that the entries keep the order of the queue.
    private bool _isProposing;

    private long _appliedTerm;
    private volatile bool _paused;

    // What the callers of DrainAsync wait for; null while there are none.
    private TaskCompletionSource? _drained;
#if CHAOS
    private readonly ConcurrentDictionary<long, Batch> _byIndex = new();
    private RequestId? _shared;
#endif

    private bool IsDrained => _inFlight == 0 && _ahead == 0 && _waiting.Count == 0;

    /// <summary>Keeps entries within the free disk space; null when that is not monitored.</summary>
    public DiskAdmission? Admission { get; set; }

    /// <summary>Whether the leader must decide on a forwarded transaction's request; null for never.</summary>
    public Func<ReadOnlyMemory<byte>, bool>? NeedsRequest { get; set; }

    /// <summary>Whether it rejects all proposals.</summary>
    public bool IsPaused => _paused;

    /// <summary>How many proposals are in no entry yet, and their bytes.</summary>
    public (int Count, long Bytes) Waiting
    {
        get
        {
            lock (_gate)
            {
                return (_waiting.Count, _waitingBytes);
            }
        }
    }

    public ValueTask<Proposal> ProposeAsync(
        ReadOnlyMemory<byte> transaction,
        Durability durability,
        CancellationToken cancellation,
        bool deferred = false,
        ProposalOrigin? origin = null
    )
    {
        if (KeyOfRetry(transaction.Span, durability) is { } key)
        {
            return ProposeRetryAsync(key, transaction, durability, deferred, origin, cancellation);
        }

        return NodeTrace.IsOn
            ? ProposalSpan.TraceAsync(this, transaction, durability, time, deferred, origin, cancellation)
            : ProposeAsync(transaction, durability, onQueued: null, cancellation, deferred, origin);
    }

    /// <summary>Proposes one transaction and awaits its response.</summary>
    /// <param name="durability">When the response may be given.</param>
    /// <param name="onQueued">Called with the proposal before it is queued; may be null.</param>
    /// <param name="deferred">
    /// Whether to only queue it. A caller with several transactions then calls <see cref="ProposeWaiting"/> once, so
    /// that they share an entry.
    /// </param>
    internal async ValueTask<Proposal> ProposeAsync(
        ReadOnlyMemory<byte> transaction,
        Durability durability,
        Action<PendingProposal>? onQueued,
        CancellationToken cancellation,
        bool deferred = false,
        ProposalOrigin? origin = null
    )
    {
        // A new leader accepts proposals only once it has committed an entry of its own term.
        if (_paused || !raft.LeadsWithCommit)
        {
            return CountOutcome(new Proposal.NotLeader());
        }

        // If this has to wait, the caller's ProposeWaiting may come before the proposal is queued, and miss it. So it
        // is then not deferred.
        var allowing = versions.AllowAsync(EntryCodec.FormatOf(transaction.Span), cancellation);
        deferred &= allowing.IsCompleted;
        if (await allowing is { } rejection)
        {
            return CountOutcome(rejection);
        }

        if (origin is not null && cancellation.IsCancellationRequested)
        {
            return CountOutcome(new Proposal.NotLeader());
        }

        // Queue the proposal. The pause is checked again under the lock, so that a hand-over's drain misses none.
        var pending = new PendingProposal(transaction, durability)
        {
            // The most disk space that it can need. With enough free space, no closer estimate is made.
            WorstCost = Admission is null ? 0 : EntryCost.MaxCostOf(transaction),
            Origin = origin,
        };
        onQueued?.Invoke(pending);
        lock (_gate)
        {
            if (_paused)
            {
                return CountOutcome(new Proposal.NotLeader());
            }

            if (
                _waitingBytes + transaction.Length > options.MaximumPendingBytes
                || (AbandonedWrites.IsLarge(transaction.Length) && _abandoned.AreOverdue)
            )
            {
                return CountOutcome(new Proposal.Overloaded());
            }

            _waitingBytes += transaction.Length;
            _waiting.Enqueue(pending);
        }

        if (!deferred)
        {
            ProposeWaiting();
        }

        // Wait for the result. Cancelling does not throw: a proposal that is still queued is rejected, and one that is
        // already in an entry gets the outcome unknown.
        Proposal response;
        if (pending.Task.IsCompleted)
        {
            response = await pending.Task;
        }
        else
        {
            await using var registration = cancellation.UnsafeRegister(
                static state => ((Waiter)state!).Cancel(),
                new Waiter(this, pending)
            );
            response = await pending.Task;
        }

        CountOutcome(response);
        // Durability.All also waits until every voter has the entry on its disk, and reports whether that happened.
        return durability == Durability.All && response is Proposal.Done done
            ? done with
            {
                OnEveryVoter = await matches.WaitAsync(done.Term, done.Index, cancellation),
            }
            : response;
    }

    private Proposal CountOutcome(Proposal response)
    {
        options.Measures.RecordOutcome(response);
        return response;
    }

    /// <summary>Rejects new proposals as if this node did not lead. Used during a hand-over.</summary>
    public void Pause()
    {
        lock (_gate)
        {
            _paused = true;
        }
    }

    /// <summary>Completes when no proposal is waiting or in flight. Call it while paused.</summary>
    public Task DrainAsync()
    {
        lock (_gate)
        {
            if (IsDrained)
            {
                return Task.CompletedTask;
            }

            _drained ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return _drained.Task;
        }
    }

    public void Resume() => _paused = false;

    /// <summary>Completes the batch of an applied entry, if this node proposed it.</summary>
    public void OnEntryApplied(in LogEntry entry, IReadOnlyList<Outcome> outcomes, long started)
    {
#if CHAOS
        // A replaced entry's own index goes to the new leader's empty entry, which completes no batch.
        if (
            (_byIndex.TryRemove(entry.Index, out var stale) || _byIndex.TryRemove(entry.Index - 1, out stale))
            && Mutant.Is(Mutant.StaleContext)
        )
        {
            _batches.TryRemove(stale.Id, out _);
            ReleaseSlotAndProposeNext(stale);
            for (var at = 0; at < stale.Proposals.Length; at++)
            {
                stale
                    .Proposals[at]
                    .TrySetResult(
                        new Proposal.Done(outcomes[Math.Min(at, outcomes.Count - 1)], entry.Index, entry.Term)
                    );
            }

            return;
        }

#endif
        // No caller waits, as is usual on a follower. This saves reading the entry's header.
        if (_batches.IsEmpty)
        {
            return;
        }

        // Match by request id, not by index, because another leader's entry may have replaced the proposed one.
        if (!_batches.TryRemove(EntryCodec.ReadHeader(entry.Payload.Span).RequestId, out var batch))
        {
            return;
        }

        // For traces.
        batch.ApplyStartedAt = started;
        batch.ApplyEndedAt = NodeTrace.IsOn ? time.GetTimestamp() : 0;

        // Send the next batch before waking this one's callers, because they may occupy this thread for a while.
        ReleaseSlotAndProposeNext(batch);
        for (var at = 0; at < batch.Proposals.Length; at++)
        {
            batch.Proposals[at].TrySetResult(new Proposal.Done(outcomes[at], entry.Index, entry.Term));
        }
    }

    /// <summary>Proposes the waiting transactions, as far as the limit of entries in flight allows.</summary>
    public void ProposeWaiting()
    {
        try
        {
            for (var isAlreadyProposer = false; TryAcquireSlot(isAlreadyProposer) is { } next; isAlreadyProposer = true)
            {
                // Check the disk space, outside the lock because that may read rows. Admit decides on the first few
                // proposals, and marks those of them that don't fit as rejected. The others stay queued. TakeBatch
                // dequeues the decided ones, and returns null, releasing the slot, if none is accepted.
                var decided = Admission?.Admit(CollectionsMarshal.AsSpan(next), isApplied()) ?? next.Count;
                if (TakeBatch(CollectionsMarshal.AsSpan(next)[..decided]) is { } batch)
                {
                    BackgroundTasks.Forget("proposer", OnFailure.EndNode, ReplicateAsync(batch));
                }
            }
        }
        catch (Exception failure) when (failure is not ObjectDisposedException)
        {
            // End the node: the slot would never be released, so it would keep leading and never write again.
            BackgroundTasks.Report("proposer", OnFailure.EndNode, failure);
        }
    }

    /// <summary>
    /// Called for each applied entry. Once a later term's entry is applied, no entry of an earlier term can follow, so
    /// the batches of those terms end now. They were not committed, and their callers may go to the next leader.
    /// </summary>
    /// <param name="lastSkipped">The last entry that came inside a snapshot, which may have hidden a batch.</param>
    public void OnTermApplied(long term, long lastSkipped)
    {
        if (term <= _appliedTerm)
        {
            return;
        }

        _appliedTerm = term;
        lock (_gate)
        {
            // The entries of abandoned writes may be lost now, so send their retries in full (see Proposer.Retries.cs).
            // Probing for a lost write first would put its retry behind the later transactions of the same request.
            _abandoned.ForgetKeys();
        }

        ProposeWaiting();

#if CHAOS
        if (Mutant.Is(Mutant.StaleContext))
        {
            return;
        }

#endif
        foreach (var (id, batch) in _batches)
        {
            if (batch.Term < term && _batches.TryRemove(id, out _))
            {
                Proposal result =
                    lastSkipped <= batch.After
                        ? new Proposal.NotLeader()
                        : new Proposal.Unknown("the leader changed before the write was confirmed");
                foreach (var proposal in batch.Proposals)
                {
                    proposal.TrySetResult(result);
                }
            }
        }
    }

    /// <summary>
    /// Appends a batch as one entry, and replicates it. Its callers get their results from
    /// <see cref="OnEntryApplied"/>.
    /// </summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private async ValueTask ReplicateAsync(Batch batch)
    {
        var transactions = new ReadOnlyMemory<byte>[batch.Proposals.Length];
        List<AttemptTag>? tags = null;
        for (var at = 0; at < transactions.Length; at++)
        {
            transactions[at] = batch.Proposals[at].Transaction;
            if (batch.Proposals[at].Origin is { Attempt: not 0 } origin)
            {
                (tags ??= []).Add(new AttemptTag((ushort)at, origin.Attempt, origin.Part));
            }
        }

        var now = UnixTime.ToMicroseconds(time.GetUtcNow());
        var entry = new ProposedEntry(
            batch.Term,
            EntryCodec.ComposeEntryForVersion(
                versions.Current,
                batch.Id,
                now,
                transactions,
                CollectionsMarshal.AsSpan(tags)
            )
        );
        batch.After = log.LastIndex;
        _batches[batch.Id] = batch;
        try
        {
            await OpenTermAsync(batch.Term, now);
            var replication = replicator.ReplicateAsync(entry);

            // The entry has an index as soon as it is in this node's log.
            if (entry.Index > 0)
            {
#if CHAOS
                _byIndex[entry.Index] = batch;
#endif
                AcknowledgeLeaderDurability(batch, entry);
            }

            await replication;
            options.Measures.CommitTook?.Invoke(time.GetElapsedTime(batch.ProposedAt));
        }
        catch (Exception lost)
            when (lost is NotLeaderException or OperationCanceledException or ObjectDisposedException)
        {
            // The entry never reached the log, so the rejection is certain.
            if (entry.Index == 0)
            {
                _batches.TryRemove(batch.Id, out _);
                foreach (var proposal in batch.Proposals)
                {
                    proposal.TrySetResult(new Proposal.NotLeader());
                }
            }

            // An appended entry may still be committed, by this node or a later leader. Its callers get their result
            // when it is applied here, when a later term is, or when they cancel.
        }
        finally
        {
            ReleaseSlotAndProposeNext(batch);
        }
    }

    // Completes the proposals with Durability.Leader as soon as the entry is on this node's disk, before its commit.
    private void AcknowledgeLeaderDurability(Batch batch, ProposedEntry entry)
    {
        if (Array.Exists(batch.Proposals, static proposal => proposal.Durability == Durability.Leader))
        {
            BackgroundTasks.Forget("proposer", OnFailure.EndNode, AcceptOnSyncAsync(batch, entry.Index, entry.Term));
        }
    }

    private async Task AcceptOnSyncAsync(Batch batch, long index, long term)
    {
        // False means that the entry was truncated before it reached the disk.
        if (!await log.SyncAsync(index))
        {
            return;
        }

        foreach (var proposal in batch.Proposals)
        {
            if (proposal.Durability == Durability.Leader && proposal.TrySetResult(new Proposal.Accepted(index, term)))
            {
                Abandon(batch);
            }
        }
    }

    /// <summary>Records that one caller no longer waits, and forgets the batch after the last one.</summary>
    private void Abandon(Batch batch)
    {
        if (batch.Abandon())
        {
            _batches.TryRemove(batch.Id, out _);
        }
    }

    /// <summary>Frees the batch's in-flight slot, if it still has it, and proposes the next batch.</summary>
    private void ReleaseSlotAndProposeNext(Batch batch)
    {
        if (batch.ReleaseSlot())
        {
            lock (_gate)
            {
                _inFlight--;
                _proposalsInFlight -= batch.Proposals.Length;
                _bytesInFlight -= batch.Bytes;
                _costInFlight -= batch.WorstCost;
                _abandoned.OnEnded(batch);
                SignalIfDrained();
            }

            ProposeWaiting();
        }
    }

    private void SignalIfDrained()
    {
        if (_drained is { } drained && IsDrained)
        {
            _drained = null;
            drained.TrySetResult();
        }
    }

    private sealed record Waiter(Proposer Proposer, PendingProposal Pending)
    {
        public void Cancel() => Proposer.Cancel(Pending);
    }
}
