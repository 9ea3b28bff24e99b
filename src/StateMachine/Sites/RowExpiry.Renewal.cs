using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

// Applies keep-alives to shared rows. Leases are local and only records are replicated, so a later deadline must be
// copied into the record of each row on the lease. Otherwise the other sites would expire those rows at the old one.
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

        var expiry = ExpiryLeases.ExpiryOf(id, lease);
        if (expiry.IsOnClientLease)
        {
            // This is a proxy lease. Only the site of the client's lease tracks its time.
            return true;
        }

        // From version 3 of the merge rules on, each keep-alive moves the deadline by at least a microsecond. The log's
        // time stands still while it is ahead of the clock, and the other sites notice a keep-alive only by a later
        // deadline.
        var earliest = shared.UsesRulesV3 ? expiry.Deadline + 1 : expiry.Deadline;
        var deadline = Math.Max(earliest, rows.Time + (Expiry.MicrosPerMs * lease.TtlMs));
        expiry = expiry with { Deadline = Math.Min(deadline, Expiry.MaxDeadline) };

        // Store the deadline in the lease. RenewRecords copies it into the rows' records when the transaction ends.
        // Rows that merge by columns must also be written again.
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
        // Take the leases one by one, because storing a record may renew further ones.
        while (rows.RenewedLeases is { Count: > 0, Min: var id } leases && leases.Remove(id))
        {
            var expiry = ExpiryLeases.ExpiryOf(rows, id);
            if (expiry.IsNever)
            {
                // The lease has ended since, or its deadline is unknown.
                continue;
            }

            foreach (var (name, key) in rows.RowsOfLease(id))
            {
                if (name == SystemTables.Conflicts)
                {
                    // The entry of an open conflict has the same key as the row's record.
                    TryRenewRecord(rows, shared, key.ToArray(), expiry);
                }
                else if (shared.Find(name) is { } table)
                {
                    RenewOrAddExpiry(rows, shared, table, key, expiry);
                }
            }
        }
    }

    /// <summary>
    /// In a table that merges by columns, another site expires a row by a delete, which only a concurrent write beats.
    /// So a keep-alive writes the row again, unchanged.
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

        // The new write is stamped later than every write that the row has seen, so that it replaces them.
        var time = Math.Max(rows.Time, SharedRows.LatestTimeIn(before.Versions.Seen) + 1);
        var stamp = Stamp.At(time, shared.OriginIn(table));
        var versions = MergedWrites.Write(rows, shared, table, before.Versions, stamp, value);
        var expiries = Expiries.None.With(MergedWrites.ExpiryStampOf(versions), expiry);

        // From version 3 of the merge rules on, the record also keeps listing its expired writes, so that they can be
        // revived.
        expiries = shared.UsesRulesV3 ? ExpiredWrites.AfterWrite(expiries, versions, before) : expiries;
        SharedRows.Store(rows, recordKey, new SharedRecord(key, versions) { Expiries = expiries }, before.Versions);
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
        if (TryRenewRecord(rows, shared, recordKey, expiry))
        {
            return;
        }

        // The record has no expiry yet: the row is older than the sharing, or its lease was kept alive outside the log.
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
        if (
            rows.Find(SystemTables.Versions, recordKey) is not { } stored
            || SharedRecord.ExpiriesOf(stored.Value.Span) is not { IsEmpty: false } known
        )
        {
            return false;
        }

        // Mostly nothing changes, and that shows without decoding the versions.
        if (known.RenewedTo(expiry).IsSame(known))
        {
            return true;
        }

        // From version 3 of the merge rules on, the writes that have expired here are exempt. They keep their old
        // deadline, because only a later one from another site revives them.
        var record = SharedRecord.Read(stored.Value);
        var renewed = known.RenewedTo(expiry, shared.UsesRulesV3 ? ExpiredWrites.ListedIn(record) : null);
        if (!renewed.IsSame(known))
        {
            record = record with { Expiries = renewed };

            // Agreed lists the versions that a merge dropped as duplicates, and is sent to the other sites with each
            // revision that writes the record. Keep it only if this same revision has set it, or it would be sent
            // again.
            SharedRows.Store(
                rows,
                recordKey,
                stored.Revision == rows.Revision ? record : record with { Agreed = [] },
                record.Versions
            );
        }

        return true;
    }
}
