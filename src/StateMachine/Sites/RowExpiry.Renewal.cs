using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Sites;

// RowExpiry ends the versions of shared rows when their leases end. This part applies keep-alives. Leases are local,
// and only a row's record in $versions is replicated. So a later deadline must be copied into the record of each row on
// the lease, or the other sites would expire those rows at the old one. That takes two steps:
// 1. The operation RenewExpiry calls Renew, which moves the lease's deadline and so adds the lease to RenewedLeases.
// 2. The transaction's commit calls RenewRecords, which copies those leases' deadlines into their rows' records.
// A merge that brings a later deadline from another site adds to RenewedLeases too, and so needs only step 2.
// For example, a row with a TTL of five minutes is kept alive at 10:04. Step 1 moves its lease's end to 10:09. Step 2
// writes 10:09 into the record's Expiries, which map the stamp of each version to its deadline and lease.
//
// A put with a TTL creates an Implicit lease.
internal static partial class RowExpiry
{
    /// <summary>Extends the shared rows on a lease that a put has created to a full TTL from now.</summary>
    /// <returns>Whether there is such a lease.</returns>
    public static bool Renew(Overlay rows, SharedTables shared, long id)
    {
        if (ExpiryLeases.Find(rows, id) is not { Implicit: true } lease)
        {
            return false;
        }

        var expiry = ExpiryLeases.StoredExpiry(id, lease);
        if (expiry.IsOnClientLease)
        {
            // This lease only stands in for a client's lease at another site, and only that site tracks its time.
            return true;
        }

        expiry = expiry with { Deadline = NextDeadline(rows, shared, expiry) };

        // Step 1. It fails only for the expiry of another lease, so the result needs no check.
        _ = ExpiryLeases.TryRenew(rows, id, expiry);
        foreach (var (name, key) in rows.RowsOfLease(id))
        {
            if (shared.Find(name) is { MergesByColumns: true } table && rows.Find(name, key.Span) is { } row)
            {
                RewriteMergedRow(rows, shared, table, key, row.Value, expiry);
            }
        }

        return true;
    }

    /// <summary>Copies the deadlines of the leases that this transaction renewed into their rows' records.</summary>
    public static void RenewRecords(Overlay rows, SharedTables shared)
    {
        // Storing a record may renew the lease of its entry in $conflicts, so the set can grow during the loop.
        while (rows.RenewedLeases is { Count: > 0 } leases)
        {
            var id = leases.Min;
            leases.Remove(id);
            var expiry = ExpiryLeases.FindExpiryToSend(rows, id);
            if (expiry.IsNever)
            {
                // The lease has ended since, or its deadline is unknown.
                continue;
            }

            foreach (var (name, key) in rows.RowsOfLease(id))
            {
                if (name == SystemTables.Conflicts)
                {
                    // An older concurrent version is on this lease, through its row's entry in $conflicts. That entry
                    // has the same key as the row's record.
                    TryRenewRecord(rows, shared, key.ToArray(), expiry);
                }
                else if (shared.Find(name) is { } table)
                {
                    RenewOrAddExpiry(rows, shared, table, key, expiry);
                }
            }
        }
    }

    /// <summary>A full TTL from now, but never earlier than the current deadline.</summary>
    private static long NextDeadline(Overlay rows, SharedTables shared, Expiry current)
    {
        // The other sites notice a keep-alive only by a later deadline, but the log's time stands still while it is
        // ahead of the clock. So the deadline moves by at least a microsecond.
        var earliest = shared.Rules.RevivesExpiredWrites ? current.Deadline + 1 : current.Deadline;
        var fullTtlFromNow = rows.Time + (Expiry.MicrosPerMs * current.TtlMs);
        return Math.Min(Math.Max(earliest, fullTtlFromNow), Expiry.MaxDeadline);
    }

    /// <summary>
    /// Keeps a row that is merged by columns alive by writing it again with the same value. For example, site B expires
    /// the row at 10:05, before it hears of A's keep-alive at 10:04. B's expiry is a delete, which removes all writes
    /// that B has seen. A's new write is not among them, so the row survives. A later deadline alone would not save a
    /// row that is stored without branches, or merged by a site that has none.
    /// </summary>
    private static void RewriteMergedRow(
        Overlay rows,
        SharedTables shared,
        SharedTable table,
        ReadOnlyMemory<byte> key,
        ReadOnlyMemory<byte> value,
        Expiry expiry
    )
    {
        var recordKey = SharedRows.RecordKeyOf(table.Name, key.Span);
        var before = SharedRows.Of(key, rows.Find(SystemTables.Versions, recordKey)?.Value, value, table.BaseOrigin);

        // A write would beat a concurrent delete. A branch needs none, because its later deadline revives it.
        if (
            before.Versions.Merged is { IsBranched: true }
            && shared.Rules.RenewsWithoutWrite
            && table.DoOthersAccept(rows, shared, static site => site.RenewsWithoutWrite)
        )
        {
            return;
        }

        // A row from before the sharing gets its branches now, under the stamps that it has.
        if (shared.Rules.ErasesLate && table.DoOthersAccept(rows, shared, static site => site.ErasesLate))
        {
            var row = SharedRows.ToMergedRow(before.Versions, table.Columns!);
            var branched = RowVersions.Of(MergedRow.Of(row.Seen, row.Last, row.Branches, row.Sums));
            var renewed = new SharedRecord(key, branched) { Expiries = before.Expiries.WithRow(branched, expiry) };
            SharedRows.Store(rows, recordKey, renewed, before.Versions);
            return;
        }

        // The new write is stamped later than every write that the row has seen, so that it replaces them.
        var time = Math.Max(rows.Time, SharedRows.LatestTimeIn(before.Versions.Seen) + 1);
        var stamp = Stamp.At(time, shared.OriginIn(table));
        var versions = MergedWrites.Write(rows, shared, table, before.Versions, stamp, value);

        // The new write is the row's only live one, so only its stamp needs a deadline.
        var expiries = Expiries.None.With(MergedWrites.ExpiryStampOf(versions), expiry);

        // The record keeps listing the row's expired writes, because another site may have kept one of them alive.
        expiries = shared.Rules.RevivesExpiredWrites ? ExpiredWrites.AfterWrite(expiries, versions, before) : expiries;
        var rewritten = new SharedRecord(key, versions) { Expiries = expiries, BeforeExpiry = before.BeforeExpiry };
        SharedRows.Store(rows, recordKey, rewritten, before.Versions);
    }

    /// <summary>Gives a row's record the lease's new deadline, even if it had no expiry so far.</summary>
    private static void RenewOrAddExpiry(
        Overlay rows,
        SharedTables shared,
        SharedTable table,
        ReadOnlyMemory<byte> key,
        Expiry expiry
    )
    {
        var recordKey = SharedRows.RecordKeyOf(table.Name, key.Span);
        var hadExpiries = TryRenewRecord(rows, shared, recordKey, expiry);
        if (hadExpiries)
        {
            return;
        }

        // The record has no expiry yet, or is missing, as for a row from before the sharing. The keep-alives of
        // unshared rows are only in the leader's memory, so they have left no deadline in any record.
        // A stored record omits the row's value, so an empty one serves instead of reading it.
        var stored = rows.Find(SystemTables.Versions, recordKey)?.Value;
        var record = SharedRows.Of(key, stored, default(ReadOnlyMemory<byte>), table.BaseOrigin);
        var expiries = Expiries.None.With(MergedWrites.ExpiryStampOf(record.Versions), expiry);
        SharedRows.Store(rows, recordKey, record with { Expiries = expiries }, record.Versions);
    }

    /// <summary>Gives the versions on a lease its new deadline.</summary>
    /// <returns>False when there is no record that has expiries.</returns>
    private static bool TryRenewRecord(Overlay rows, SharedTables shared, byte[] recordKey, Expiry expiry)
    {
        if (rows.Find(SystemTables.Versions, recordKey) is not { } stored)
        {
            return false;
        }

        var current = SharedRecord.ExpiriesOf(stored.Value.Span);
        if (current.IsEmpty)
        {
            return false;
        }

        // Mostly the record has the deadline already, and that shows without decoding its versions.
        var hasDeadlineAlready = current.RenewedTo(expiry).IsSame(current);
        if (!hasDeadlineAlready)
        {
            StoreRenewedRecord(rows, shared, recordKey, stored, current, expiry);
        }

        return true;
    }

    private static void StoreRenewedRecord(
        Overlay rows,
        SharedTables shared,
        byte[] recordKey,
        Row stored,
        Expiries current,
        Expiry expiry
    )
    {
        // The record also lists writes that have expired here. They keep their old deadline, because another site's
        // keep-alive revives them only if its deadline is later than that.
        var record = SharedRecord.Read(stored.Value);
        var expiredWrites = shared.Rules.RevivesExpiredWrites ? ExpiredWrites.ListedIn(record) : null;
        var renewed = current.RenewedTo(expiry, except: expiredWrites);
        if (renewed.IsSame(current))
        {
            return;
        }

        // Agreed lists the versions that a merge dropped as duplicates. The other sites are told of them with each
        // revision that writes the record, so a list from an earlier revision must not be written again.
        var isFromThisRevision = stored.Revision == rows.Revision;
        var updated = record with { Expiries = renewed, Agreed = isFromThisRevision ? record.Agreed : [] };
        SharedRows.Store(rows, recordKey, updated, record.Versions);
    }
}
