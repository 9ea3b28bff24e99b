using RaftCluster.Node.Consensus;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Node.Sites;

/// <summary>Keeps the other sites from ending shared rows whose time to live is renewed here.</summary>
internal static class SharedLeases
{
    /// <summary>
    /// Moves the deadline of the shared rows on a lease that a put has made. Other leases cost no entry.
    /// </summary>
    /// <returns>False when the entry may not have been applied.</returns>
    public static async ValueTask<bool> RenewAsync(
        IProposer consensus, IStateMachine store, Definitions definitions, long id, CancellationToken cancellation)
    {
        using (var rows = store.Read())
        {
            if (!IsShared(rows, definitions, id))
            {
                return true;
            }
        }

        var renewal = EntryCodec.EncodeTransaction(Transaction.Of(new Operation.RenewExpiry(id)));
        return await consensus.ProposeAsync(renewal, Durability.Quorum, cancellation) is Proposal.Done;
    }

    private static bool IsShared(IRowReader rows, Definitions definitions, long id)
    {
        var revision = rows.Position.Revision;
        if (OwnSite.Read(rows)?.Rules is null
            || rows.Get(SystemTables.Leases, LeaseRecord.KeyOf(id), revision) is not { } stored
            || LeaseRecord.Read(stored.Value.Span) is not { Implicit: true } lease)
        {
            return false;
        }

        // A lease that other sites have known may get shared rows again, so its deadline must stay true.
        return lease.SharedId != 0 || rows.RowsOfLease(id).Any(
            row => definitions.Find(rows, row.Table, revision) is { Definition.Sites.IsEmpty: false });
    }
}
