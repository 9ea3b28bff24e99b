using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Replicates the keep-alives of shared rows with a TTL. A put with a TTL creates an implicit lease, whose keep-alives
/// normally stay in the leader's memory. But other sites expire a shared row at the deadline in its record, so a
/// renewal here must go through the log and move that deadline. A lease's <c>SharedId</c> is 0 until its deadline is
/// replicated in this way. Under version 1 of the merge rules (<c>Rules</c> is null), no deadline ever is.
/// <para>
/// Example: a row is put at site A at 10:00 with a TTL of five minutes, so B would expire it at 10:05. A keep-alive at
/// A at 10:04 moves the deadline in the row's record to 10:09, and the link carries that record to B.
/// </para>
/// </summary>
internal static class SharedLeases
{
    /// <summary>The usual bound on another site's clock offset, in microseconds. An alert fires beyond it.</summary>
    private const long UsualClockOffset = 1_000_000;

    private const int RenewalsPerEntry = 100;

    /// <summary>
    /// The encoded transaction for a client's keep-alive of an implicit lease with shared rows, which moves their
    /// deadline. It is null for other leases, whose renewal needs no log entry.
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
        foreach (var chunk in leases.Chunk(RenewalsPerEntry))
        {
            _ = await local.ProposeAsync(
                Transaction.Of([.. chunk.Select(static id => new Operation.RenewExpiry(id))]),
                stop
            );
        }
    }

    /// <summary>
    /// Renews, through the log, the leases that were kept alive before their rows' table was shared. Those keep-alives
    /// were only in a leader's memory, so the other sites would expire the rows at their original deadlines. This
    /// leader knows which keep-alives it has received itself. Those of earlier leaders it must assume.
    /// </summary>
    public static Task RenewKeptAliveAsync(LocalSite local, IEnumerable<LinkedTable> tables, CancellationToken stop)
    {
        var replicatesDeadlines = local.Rules is not null;
        if (!replicatesDeadlines)
        {
            return Task.CompletedTask;
        }

        using var rows = local.Store.Read();

        // For each table, the revision and time at which it was shared; null if the history does not have them. Since
        // is the last revision before that.
        var sharingStarts = tables.ToDictionary(
            static table => table.Local.Name,
            table => HistoryMark.Of(rows, table.Local.Definition.Sharing.Since + 1),
            StringComparer.Ordinal
        );
        var leases = new List<long>();
        foreach (var (id, createdRevision, lease) in LeaseRecord.All(rows))
        {
            if (!IsRenewedOnlyInMemory(lease))
            {
                continue;
            }

            // The first check needs none of the lease's rows, and rules out most leases.
            var isKeptAliveHere = local.IsKeptAlive(id);
            var isCandidate = isKeptAliveHere || sharingStarts.Values.Any(MayBeKeptAliveEarlier);
            if (isCandidate && rows.RowsOfLease(id).Any(NeedsRenewal))
            {
                leases.Add(id);
            }

            bool MayBeKeptAliveEarlier(HistoryMark? sharingStart) =>
                MayEarlierLeaderHaveRenewed(local, rows, lease, createdRevision, sharingStart);

            // Only a row of one of the given tables counts.
            bool NeedsRenewal(RowName row) =>
                sharingStarts.TryGetValue(row.Table, out var sharingStart)
                && (isKeptAliveHere || MayBeKeptAliveEarlier(sharingStart));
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
    public static long FindLeaseExpiredEarly(LocalSite local, IRowReader rows, Table table, SharedRecord incoming)
    {
        var revision = rows.Position.Revision;
        // Only the tombstone of an expiry can come too early. A value or a client's delete is merged as it is.
        if (!incoming.Expiries.IsExpiredVersion(incoming.Versions.Newest!))
        {
            return 0;
        }

        // The row must be on a lease (0 is none), for which this leader has received a keep-alive.
        var id = rows.Get(table.Name, incoming.Key.Span, revision)?.Lease ?? 0;
        if (id <= 0 || !local.IsKeptAlive(id))
        {
            return 0;
        }

        // If the lease's keep-alives go through the log, they reach the other site anyway.
        var lease = LeaseRecord.Read(rows.Get(SystemTables.Leases, LeaseRecord.KeyOf(id), revision)!.Value.Span);
        if (!IsRenewedOnlyInMemory(lease))
        {
            return 0;
        }

        // A revoked lease leaves the same tombstone as an expired one, so the time must tell them apart. With an
        // original deadline of 10:05:00, a tombstone at 10:04:59 or later is an expiry, because the other site's clock
        // may be a second ahead. One at 10:02 means that a client there has revoked the lease, and the row must go.
        var originalDeadline = ExpiryLeases.ExpiryOf(id, lease).Deadline;
        var isExpiry = originalDeadline <= local.Now + UsualClockOffset;
        return isExpiry ? id : 0;
    }

    /// <summary>Whether a put has created the lease, and its deadline is not replicated yet.</summary>
    private static bool IsRenewedOnlyInMemory(LeaseRecord lease) => lease is { Implicit: true, SharedId: 0 };

    /// <summary>
    /// Whether an earlier leader may have received keep-alives for a lease before a sharing started. This leader can't
    /// know, so it assumes that there were some.
    /// </summary>
    private static bool MayEarlierLeaderHaveRenewed(
        LocalSite local,
        IRowReader rows,
        LeaseRecord lease,
        long createdRevision,
        HistoryMark? sharingStart
    )
    {
        // Only a lease that is known to be older than the sharing can have keep-alives from before it.
        if (sharingStart is null || createdRevision >= sharingStart.Revision)
        {
            return false;
        }

        // The lease's original deadline is at most one TTL after the start of the sharing. Later than that, the other
        // sites have already expired its rows, and a renewal would only bring them back.
        var isWithinOneTtl = local.Now < sharingStart.Time + (TimeSpan.MicrosecondsPerMillisecond * lease.TtlMs);
        return isWithinOneTtl && IsOfEarlierLeader(local, rows, createdRevision);
    }

    // Whether a revision was written before this node's term as the leader.
    private static bool IsOfEarlierLeader(LocalSite local, IRowReader rows, long revision)
    {
        // The revision is compacted, so compare it with the one that this node had applied when it became the leader.
        if (revision < rows.OldestRevision)
        {
            return revision <= local.LeaderSince();
        }

        // That comparison is not exact, because a new leader still applies entries of earlier terms. So where the
        // history has the revision, compare its Raft term with the one in which this node leads.
        using var iterator = rows.Changes(new ChangePosition(revision));
        return iterator.NextTransaction() && iterator.Term < local.Consensus.LedTerm;
    }

    // Whether a lease is implicit, and its deadline must be replicated.
    private static bool IsShared(IRowReader rows, Definitions definitions, long id)
    {
        var revision = rows.Position.Revision;
        var replicatesDeadlines = OwnSite.Read(rows)?.Rules is not null;
        if (
            !replicatesDeadlines
            || rows.Get(SystemTables.Leases, LeaseRecord.KeyOf(id), revision) is not { } stored
            || LeaseRecord.Read(stored.Value.Span) is not { Implicit: true } lease
        )
        {
            return false;
        }

        // Once a lease has a shared id, it is always renewed through the log, even while it has no shared rows. It may
        // get some again, and its stored deadline must be right then.
        return lease.SharedId != 0 || rows.RowsOfLease(id).Any(IsInSharedTable);

        bool IsInSharedTable(RowName row) =>
            definitions.Find(rows, row.Table, revision) is { Definition.Sites.IsEmpty: false };
    }
}
