using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Replicates the keep-alives of shared rows with a TTL. A put with a TTL creates an implicit lease, whose keep-alives
/// normally stay in the leader's memory. But other sites expire a shared row at the deadline in its record, so a
/// renewal here must go through the log and move that deadline. A lease has a shared id once its deadline is
/// replicated.
/// <para>
/// Example: a row is put at eu at 10:00 with a TTL of five minutes, so us would expire it at 10:05. A keep-alive at eu
/// at 10:04 moves the deadline in the row's record to 10:09, and the link carries that record to us.
/// </para>
/// </summary>
internal static class SharedLeases
{
    /// <summary>The usual bound on another site's clock offset, in microseconds. An alert fires beyond it.</summary>
    private const long UsualClockOffset = 1_000_000;

    private const int MaximumRenewals = 100;

    /// <summary>
    /// The transaction that moves the deadline of the shared rows on a lease that a put has created. It is null for
    /// other leases, whose renewal needs no log entry.
    /// </summary>
    public static byte[]? RenewalOf(IStateMachine store, Definitions definitions, long id)
    {
        using var rows = store.Read();
        return IsShared(rows, definitions, id)
            ? EntryCodec.EncodeTransaction(Transaction.Of(new Operation.RenewExpiry(id)))
            : null;
    }

    /// <summary>Moves the deadlines of leases to a full TTL from now, through the log.</summary>
    public static async Task RenewAsync(LocalSite local, IEnumerable<long> leases, CancellationToken stop)
    {
        foreach (var chunk in leases.Chunk(MaximumRenewals))
        {
            _ = await local.ProposeAsync(
                Transaction.Of([.. chunk.Select(static id => new Operation.RenewExpiry(id))]),
                stop
            );
        }
    }

    /// <summary>
    /// Renews, through the log, the leases that were kept alive before their rows' table was shared. Those keep-alives
    /// were only in the leader's memory, so the other sites would expire the rows at their original deadlines.
    /// </summary>
    public static Task RenewKeptAliveAsync(LocalSite local, IEnumerable<LinkedTable> tables, CancellationToken stop)
    {
        // Under the first version of the merge rules, deadlines are not replicated.
        if (local.Rules is null)
        {
            return Task.CompletedTask;
        }

        using var rows = local.Store.Read();
        // For each table, the first transaction after it was shared.
        var sharingStarts = tables.ToDictionary(
            static table => table.Local.Name,
            table => HistoryMark.Of(rows, table.Local.Definition.Sharing.Since + 1),
            StringComparer.Ordinal
        );
        var leases = new List<long>();
        foreach (var (id, created, lease) in LeaseRecord.All(rows))
        {
            // Only a lease that a put has created, and whose deadline is not replicated yet, can have such keep-alives.
            if (lease is not { Implicit: true, SharedId: 0 })
            {
                continue;
            }

            // This leader does not know which keep-alives an earlier leader received. So assume that there were some,
            // if the lease is older than both the sharing and this leader's term. That holds only for one TTL after the
            // sharing started (1000 converts it to microseconds). Later, a renewal would only bring back rows that the
            // other sites have expired.
            bool MayHaveBeenKeptAlive(HistoryMark? sharing) =>
                created < sharing?.Revision
                && local.Now < sharing?.Time + (1000 * lease.TtlMs)
                && IsOfEarlierLeader(local, rows, created);
            var isKeptAlive = local.IsKeptAlive(id);
            var isCandidate = isKeptAlive || sharingStarts.Values.Any(MayHaveBeenKeptAlive);
            bool NeedsRenewal(RowName row) =>
                sharingStarts.TryGetValue(row.Table, out var sharing) && (isKeptAlive || MayHaveBeenKeptAlive(sharing));
            if (isCandidate && rows.RowsOfLease(id).Any(NeedsRenewal))
            {
                leases.Add(id);
            }
        }

        return RenewAsync(local, leases, stop);
    }

    /// <summary>Whether any shared row has a deadline.</summary>
    public static bool HasDeadlines(LocalSite local)
    {
        using var rows = local.Store.Read();
        return ExpiryLeases.WithReplicatedDeadline(rows).Any();
    }

    /// <summary>Whether a row of a table is on a lease that a client has created here.</summary>
    public static bool HasRowOnClientLease(IRowReader rows, string table) =>
        LeaseRecord
            .All(rows)
            .Any(one => !one.Lease.Implicit && rows.RowsOfLease(one.Id).Any(row => row.Table == table));

    /// <summary>
    /// The lease of a row that another site has expired too early; 0 for none. Keep-alives from before the sharing are
    /// not in the log, so that site knew only the first deadline. Renewing the lease before the merge keeps the row.
    /// </summary>
    public static long FindLeaseExpiredEarly(LocalSite local, IRowReader rows, Table table, SharedRecord theirs)
    {
        var revision = rows.Position.Revision;
        if (
            !theirs.Expiries.IsExpiredVersion(theirs.Versions.Newest!)
            || rows.Get(table.Name, theirs.Key.Span, revision)?.Lease is not (> 0 and var id)
            || !local.IsKeptAlive(id)
        )
        {
            return 0;
        }

        // The other site has expired the row by its clock only if the lease's original deadline is about due. If that
        // deadline is still far away, a client there has revoked the lease, and the row must go.
        var lease = LeaseRecord.Read(rows.Get(SystemTables.Leases, LeaseRecord.KeyOf(id), revision)!.Value.Span);
        return
            lease is { Implicit: true, SharedId: 0 }
            && ExpiryLeases.ExpiryOf(id, lease).Deadline <= local.Now + UsualClockOffset
            ? id
            : 0;
    }

    // Whether a revision was written before this node's term as the leader.
    private static bool IsOfEarlierLeader(LocalSite local, IRowReader rows, long revision)
    {
        if (revision < rows.OldestRevision)
        {
            return revision <= local.LeaderSince();
        }

        // A new leader still applies entries of earlier terms, so only the history tells exactly.
        using var iterator = rows.Changes(new ChangePosition(revision));
        return iterator.NextTransaction() && iterator.Term < local.Consensus.LedTerm;
    }

    // Whether a lease is implicit, and its deadline must be replicated.
    private static bool IsShared(IRowReader rows, Definitions definitions, long id)
    {
        var revision = rows.Position.Revision;
        if (
            OwnSite.Read(rows)?.Rules is null
            || rows.Get(SystemTables.Leases, LeaseRecord.KeyOf(id), revision) is not { } stored
            || LeaseRecord.Read(stored.Value.Span) is not { Implicit: true } lease
        )
        {
            return false;
        }

        // Once a lease has a shared id, it is always renewed through the log, even while it has no shared rows. It may
        // get some again, and its stored deadline must be right then.
        return lease.SharedId != 0
            || rows.RowsOfLease(id)
                .Any(row => definitions.Find(rows, row.Table, revision) is { Definition.Sites.IsEmpty: false });
    }
}
