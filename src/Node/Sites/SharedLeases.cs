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
            if (!RenewedRows(rows, definitions, id).Any())
            {
                return true;
            }
        }

        var renewal = EntryCodec.EncodeTransaction(Transaction.Of(new Operation.RenewExpiry(id)));
        return await consensus.ProposeAsync(renewal, Durability.Quorum, cancellation) is Proposal.Done;
    }

    /// <summary>Whether a renewal would send more than so many bytes of rows to the other sites.</summary>
    public static bool IsTooLarge(IStateMachine store, Definitions definitions, long id, long mostBytes)
    {
        using var rows = store.Read();
        var bytes = 0L;
        return RenewedRows(rows, definitions, id).Any(
            row => (bytes += SharedLimits.WeightOf(rows, row.Table, row.Key.Span)) > mostBytes);
    }

    private static IEnumerable<(Table Table, ReadOnlyMemory<byte> Key)> RenewedRows(
        IRowReader rows, Definitions definitions, long id)
    {
        var revision = rows.Position.Revision;
        if (OwnSite.Read(rows)?.Rules is null
            || rows.Get(SystemTables.Leases, LeaseRecord.KeyOf(id), revision) is not { } lease
            || !LeaseRecord.Read(lease.Value.Span).Implicit)
        {
            yield break;
        }

        foreach (var (name, key) in rows.RowsOfLease(id))
        {
            if (definitions.Find(rows, name, revision) is { Definition.Sites.IsEmpty: false } table)
            {
                yield return (table, key);
            }
        }
    }
}
