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

    // The last term in which this node has raised the ids. Only the proposing thread uses it.
    private long _idsRaisedIn;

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

    // A node can't tell whether all disks were rolled back, but a new term follows that in any case.
    private bool MustRaiseIds(long term) => options.UniqueIds && term != _idsRaisedIn;

    /// <summary>
    /// Appends the entry that raises the ids. That completes at once, and no later entry can be committed without it.
    /// It shares no entry with writes, so <c>recover --skip-entry</c> can skip those without changing later ids.
    /// </summary>
    private async ValueTask RaiseIdsAsync(long term, long now)
    {
        var id = RequestId.From(Guid.NewGuid());
        var raise = EntryCodec.ComposeEntryForVersion(versions.Current, id, now, [Notes.EncodeRaiseIds()]);
        _ = await replicator.SendAsync(new ProposedEntry(term, raise));
        _idsRaisedIn = term;
    }
}
