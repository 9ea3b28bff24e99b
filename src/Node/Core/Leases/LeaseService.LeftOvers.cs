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
    // A search reads all leases, and on a full disk each one finds the same.
    private static readonly TimeSpan _searchPause = TimeSpan.FromSeconds(1);

    /// <inheritdoc/>
    public void TableDropped()
    {
        lock (_gate)
        {
            _ = _tenure?.Drops.Writer.TryWrite(true);
        }
    }

    /// <summary>Ends the left-over leases now and after each drop, until the tenure ends.</summary>
    private async Task EndLeftOversAsync(Tenure tenure)
    {
        while (true)
        {
            var (drop, leases) = FindLeftOvers(tenure);
            if (drop == 0)
            {
                _ = await tenure.Drops.Reader.ReadAsync(tenure.Cancellation);
                continue;
            }

            foreach (var batch in leases.Chunk(MaxLeasesPerEntry))
            {
                await EndAsync(tenure, Take(tenure, batch), mayBeInLog: false);
            }

            // Some of them may have been put back or postponed, so only a search that finds none ends the sweep.
            if (leases.Count > 0 || await ProposeSweptAsync(tenure, drop) is not Proposal.Done)
            {
                await Task.Delay(_searchPause, _time, tenure.Cancellation);
            }
        }
    }

    private (long Drop, List<DueLease> Leases) FindLeftOvers(Tenure tenure)
    {
        using var view = _store.Read();
        var (drop, isLeftOver) = (LeftOverLeases.DropOf(view), LeftOverLeases.In(view));
        List<DueLease> leases = [];
        foreach (var row in drop == 0 ? [] : view.Range(SystemTables.Leases, KeyRange.All, view.Position.Revision))
        {
            tenure.Cancellation.ThrowIfCancellationRequested();
            if (isLeftOver(row))
            {
                leases.Add(new DueLease(LeaseRecord.IdOf(row.Key.Span), row.Created));
            }
        }

        return (drop, leases);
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
