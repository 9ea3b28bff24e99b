using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Writes;

// The Proposer batches a leader's transactions into log entries. This part gives a transaction an entry of its own,
// ahead of the queue. It takes no in-flight slot, because a slow entry holds its slot until it is applied.
internal sealed partial class Proposer
{
    // How many such transactions are in flight. A leadership transfer waits for them too.
    private int _ahead;

    // The last term in which this node has appended the first transaction. Only the proposing thread uses it.
    private long _openedTerm;

    /// <inheritdoc cref="IProposer.TryCommitAheadAsync"/>
    public async ValueTask<bool> TryCommitAheadAsync(
        ReadOnlyMemory<byte> transaction,
        CommitProgress progress,
        CancellationToken cancellation
    )
    {
        var term = leaderTerm();
        if (
            !raft.LeadsWithCommit
            || await versions.AllowAsync(EntryCodec.FormatOf(transaction.Span), cancellation) is not null
        )
        {
            return false;
        }

        var pending = new PendingProposal(transaction, Durability.Quorum)
        {
            WorstCost = EntryCost.MaxCostOf(transaction),
        };
        _ = Admission?.Admit([pending], isApplied());
        lock (_gate)
        {
            if (_paused || pending.Rejection is not null)
            {
                return false;
            }

            _ahead++;
        }

        try
        {
            var now = UnixTime.ToMicroseconds(time.GetUtcNow());
            var entry = new ProposedEntry(
                term,
                EntryCodec.ComposeEntryForVersion(versions.Current, RequestId.From(Guid.NewGuid()), now, [transaction])
            );
            var leadership = await replicator.SendAsync(entry);
            using var wait = CancellationTokenSource.CreateLinkedTokenSource(cancellation, leadership.Ended);
            await progress.WaitForCommitAsync(entry.Index, wait.Token);

            // Only the leader of a later term could have replaced the entry.
            return raft.Term == term;
        }
        catch (Exception lost)
            when (lost is NotLeaderException or OperationCanceledException or ObjectDisposedException)
        {
            return false;
        }
        finally
        {
            lock (_gate)
            {
                _ahead--;
                SignalIfDrained();
            }
        }
    }

    /// <summary>Whether the queue waits for earlier terms' entries, on which the first transaction depends.</summary>
    private bool WaitsToOpen(long term) => options.FirstTransaction is not null && _appliedTerm < term;

    /// <summary>
    /// Appends <see cref="ConsensusOptions.FirstTransaction"/> if the term lacks it. That completes at once, and no
    /// later entry can be committed without it. It shares no entry with writes, so <c>recover --skip-entry</c> can skip
    /// those without changing later ids.
    /// </summary>
    private async ValueTask OpenTermAsync(long term, long now)
    {
        if (options.FirstTransaction is not { } encode || term == _openedTerm)
        {
            return;
        }

        // The batch was let out of the queue in an earlier term.
        if (WaitsToOpen(term))
        {
            throw new NotLeaderException();
        }

        var (id, version) = (RequestId.From(Guid.NewGuid()), versions.Current);
        var entry = EntryCodec.ComposeEntryForVersion(version, id, now, [encode(version, now)]);
        _ = await replicator.SendAsync(new ProposedEntry(term, entry));
        _openedTerm = term;
    }
}
