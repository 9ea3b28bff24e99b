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
}
