using RaftCluster.StateMachine.Leases;

namespace RaftCluster.StateMachine;

/// <summary>
/// Moving a row to the history costs far more than reading it. So the end of a large lease only hides its rows, and
/// each node moves them later, in steps. The revision, its events and its state hash are the same either way.
/// </summary>
internal static class HiddenLeases
{
    /// <summary>Sets <see cref="OverlayRow.IsHidden"/> for the rows of the large leases that a transaction ends.</summary>
    /// <returns>Those leases, each with the bytes of its hidden rows.</returns>
    public static (long Lease, long Bytes)[] Choose(Overlay overlay, IRowChanges rows)
    {
        if (overlay.EmptiedLeases is not { } emptied)
        {
            return [];
        }

        var candidates = overlay
            .Changes.Where(row =>
                row is { Metadata.Exists: false, BytesBefore: not null }
                && emptied.Contains(row.Before.Lease)
                && !SystemTables.IsSystem(row.Id.Table)
                && rows.CanHide(row.Before)
            )
            .GroupBy(static row => row.Before.Lease);

        List<(long, long)> chosen = [];
        foreach (var ofLease in candidates)
        {
            var size = new TableSize(ofLease.Count(), ofLease.Sum(static row => (long)row.BytesBefore!.Value));
            // The transaction may have granted the same id again, and that lease must not inherit the list.
            if (
                rows.IsWorthHiding(size, chosen.Count)
                && !overlay.GetMetadata(SystemTables.Leases, LeaseRecord.KeyOf(ofLease.Key)).Exists
            )
            {
                foreach (var row in ofLease)
                {
                    row.IsHidden = true;
                    overlay.Lists.Withdraw(ofLease.Key, row.Id);
                }

                chosen.Add((ofLease.Key, size.Bytes));
            }
        }

        return [.. chosen];
    }
}
