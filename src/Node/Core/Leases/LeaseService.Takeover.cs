using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Node.Core.Leases;

/// <content>
/// Renews leases on a new leader that is still applying its predecessor's entries, the backlog. One of those may take
/// longer than a lease lasts. No lease expires and no deadline is saved until all are applied.
/// </content>
public sealed partial class LeaseService
{
    // The backlog is decoded in memory, and after a restart it may be the whole log.
    private const int MaxBacklogEntries = 1024;
    private const int MaxBacklogBytes = 16 << 20;

    /// <summary>
    /// Waits until this node can renew leases; false if it does not lead. Its rows then have every acknowledged change
    /// of tokens, tables and sites.
    /// </summary>
    public async ValueTask<bool> RenewsAsync(CancellationToken cancellation) =>
        await LoadedAsync(cancellation, isRenewal: true) is { } tenure && _consensus.LedTerm == tenure.Term;

    /// <summary>Continues the lease clock from the backlog, so that renewals can withdraw saved deadlines.</summary>
    /// <returns>False if there is no backlog, or if renewals must wait for it.</returns>
    private bool TryStartRenewing(Tenure tenure, long readIndex, TimeSpan started)
    {
        using var view = _store.Read();
        if (readIndex - view.Position.Index is <= 0 or > MaxBacklogEntries)
        {
            return false;
        }

        List<LeaseClock> clocks = [LeaseClock.Of(view)];
        var bytes = 0L;
        for (var index = view.Position.Index + 1; index <= readIndex; index++)
        {
            if (
                _consensus.ReadCommitted(index) is not { } entry
                || (bytes += entry.Length) > MaxBacklogBytes
                || new LeaseEffects(entry) is not { MayChangeAccess: false } effects
            )
            {
                return false;
            }

            clocks.AddRange(effects.Clocks);
        }

        lock (_gate)
        {
            var newest = clocks.MaxBy(static clock => (clock.Term, clock.Sequence));
            tenure.ClockOffset = TimeSpan.FromMilliseconds(newest.Ms) - started;
            _sequence = Math.Max(_sequence, clocks.Max(static clock => clock.Sequence));
            tenure.StartRenewing();
            return true;
        }
    }

    /// <summary>Loads only these leases, unless the backlog may affect them. Returns the index to wait for.</summary>
    private async ValueTask<long> RenewEarlyAsync(
        Tenure tenure,
        long[] ids,
        long readIndex,
        CancellationToken cancellation
    )
    {
        var index = _barrier.IndexFor(ids, readIndex);
        using (var view = _store.Read())
        {
            foreach (var id in ids)
            {
                if (Overdue.Has(view, id))
                {
                    // Only the backlog can show that it was renewed in time.
                    index = readIndex;
                }
                else if (view.Get(SystemTables.Leases, LeaseRecord.KeyOf(id), view.Position.Revision) is { } row)
                {
                    var ttl = TimeSpan.FromMilliseconds(LeaseRecord.Read(row.Value.Span).TtlMs);
                    lock (_gate)
                    {
                        tenure.RenewEarly(id, row.Created, ttl, Now);
                    }
                }
            }
        }

        if (index == readIndex)
        {
            await tenure.Loaded.WaitAsync(cancellation);
        }

        return index;
    }
}
