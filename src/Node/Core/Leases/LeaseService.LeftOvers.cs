using System.Collections.Frozen;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Node.Core.Leases;

/// <content>
/// Ends the <see cref="LeftOverLeases"/> in batches, like expired ones. The rows show which they are, so a new leader
/// needs no record of the progress.
/// </content>
public sealed partial class LeaseService
{
    // On a full disk, each attempt leaves the same leases.
    private static readonly TimeSpan _sweepPause = TimeSpan.FromSeconds(1);

    /// <inheritdoc/>
    public void TableDropped(long revision)
    {
        lock (_gate)
        {
            _ = _tenure?.Drops.Writer.TryWrite(revision);
        }
    }

    /// <summary>Ends the left-over leases now and after each drop, until the tenure ends.</summary>
    private async Task EndLeftOversAsync(Tenure tenure)
    {
        var leftOvers = new LeftOverSearch(_store, tenure.Cancellation);
        leftOvers.AddEarlierDrops();
        var swept = 0L;
        while (true)
        {
            if (swept == leftOvers.Drop)
            {
                leftOvers.AddDrop(await tenure.Drops.Reader.ReadAsync(tenure.Cancellation));
            }

            while (tenure.Drops.Reader.TryRead(out var drop))
            {
                leftOvers.AddDrop(drop);
            }

            foreach (var batch in leftOvers.Leases.Chunk(MaxLeasesPerEntry))
            {
                await EndAsync(tenure, Take(tenure, batch), mayBeInLog: false);
            }

            // Some of them may have been put back or postponed.
            leftOvers.RemoveEnded();
            if (
                leftOvers.Leases.Count == 0
                && (swept == leftOvers.Drop || await ProposeSweptAsync(tenure, leftOvers.Drop) is Proposal.Done)
            )
            {
                swept = leftOvers.Drop;
            }
            else
            {
                await Task.Delay(_sweepPause, _time, tenure.Cancellation);
            }
        }
    }

    private List<DueLease> Take(Tenure tenure, DueLease[] leases)
    {
        lock (_gate)
        {
            return tenure.HasEnded ? [] : [.. leases.Where(tenure.Expiries.TryTake)];
        }
    }

    private async Task<Proposal> ProposeSweptAsync(Tenure tenure, long drop)
    {
        using var limit = new CancellationTokenSource(ProposalTimeout, _time);
        using var attempt = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, tenure.Cancellation);
        return await _consensus.ProposeAsync(Notes.EncodeSwept(drop), Durability.Quorum, attempt.Token);
    }

    /// <summary>The ids that have no lease, if some may be left over. The tenure still tracks those.</summary>
    private IReadOnlySet<long> LeftOversAmong(long[] ids)
    {
        using var view = _store.Read();
        return LeftOverLeases.DropOf(view) == 0
            ? FrozenSet<long>.Empty
            : ids.Where(id => LeaseRecord.Find(view, id) is null).ToHashSet();
    }
}
