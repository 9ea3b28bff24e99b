using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Locks;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.StateMachine;

// EntryApplication applies log entries to the rows. This part keeps locks and revocations valid across the failovers
// between sites.
internal sealed partial class EntryApplication
{
    /// <summary>Adds to an accepted transaction what follows from a failover's step, or from a revocation.</summary>
    private void AddFailoverState(Overlay overlay, Transaction transaction)
    {
        if (
            !_rules.RecordsHandovers
            || _shared.LocalSiteName is null
            || transaction.Then
                is not [{ Table: SystemTables.Sites or SystemTables.Tokens or SystemTables.Issuers }, ..]
        )
        {
            return;
        }

        foreach (var row in overlay.Changes.ToList())
        {
            switch (Names.Of(row.Id.Table))
            {
                case SystemTables.Sites when row.Metadata.Exists:
                    LockHandover.Apply(_rows, overlay, _shared, _guards, row, _leaderTime);
                    break;
                case SystemTables.Tokens or SystemTables.Issuers:
                    Revocations.Record(overlay, row);
                    break;
            }
        }
    }

    /// <summary>
    /// Rejects a write of moved rows with a fence from before the move, and ends that holding. Otherwise its holder
    /// could renew for ever a lock under which nobody can write.
    /// </summary>
    private Outcome.Fenced? EndOutdatedHolding(ref AppliedPosition position, Overlay write, ReadOnlySpan<Fence> fences)
    {
        foreach (var fence in fences)
        {
            if (LockHandover.IsOutdated(write, _shared, fence.Number))
            {
                var end = new Overlay(_rows, position);
                LeaseRules.End(end, [LockRules.Read(end, fence.Lock).Holder?.Lease ?? 0]);
                Commit(ref position, end);
                return TransactionEvaluation.Fenced(new Overlay(_rows, position), position.Revision, fence.Lock);
            }
        }

        return null;
    }
}
