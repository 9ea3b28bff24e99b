using System.Text;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Translates changes of leases into the records of shared rows, which hold their versions and are replicated to other
/// sites. It expires the versions whose leases have ended, and moves the deadlines of those that are kept alive. A row
/// is on the lease of its newest version. If it has older concurrent versions, its entry in <c>$conflicts</c> is on the
/// lease of the first of them to expire. From version 3 of the merge rules on, a record also lists its
/// <see cref="ExpiredWrites"/>.
/// <para>
/// Example: a row has a version from eu that expires at 10:05, and an older concurrent one from us that expires at
/// 10:09. The row is on a lease that ends at 10:05, and its entry in <c>$conflicts</c> on one that ends at 10:09. At
/// 10:05 the version of eu is dropped, and that of us becomes the row.
/// </para>
/// </summary>
internal static class RowExpiry
{
    /// <summary>Expires the versions whose leases ended in this transaction. All other versions stay.</summary>
    public static void ExpireAll(Overlay rows, SharedTables shared)
    {
        var removed = rows.Changes.Where(row => ExpiryLeases.WasRemovedByLease(rows, row)).ToList();
        // Older concurrent versions go first, or they would briefly become the row.
        foreach (var row in removed.Where(static row => row.Id.Table.AsSpan().SequenceEqual("$conflicts"u8)))
        {
            ExpireOlderVersion(rows, shared, row.Id.Key);
        }

        foreach (var row in removed)
        {
            if (shared.Find(row.Id.Table) is { } table)
            {
                ExpireNewest(rows, shared, table, row);
            }
        }
    }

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
            // Only the site of a client's lease tracks its time.
            return true;
        }

        // From version 3 of the merge rules on, each keep-alive moves the deadline by at least a microsecond. The log's
        // time stands still while it is ahead of the clock, and the other sites notice a keep-alive only by a later
        // deadline.
        var earliest = shared.UsesRulesV3 ? expiry.Deadline + 1 : expiry.Deadline;
        var deadline = Math.Max(earliest, rows.Time + (1000 * lease.TtlMs));
        expiry = expiry with { Deadline = Math.Min(deadline, Expiry.MaxDeadline) };
        _ = ExpiryLeases.TryRenew(rows, id, expiry);
        foreach (var (name, key) in rows.RowsOfLease(id))
        {
            if (shared.Find(name) is { Columns: not null } table && rows.Find(name, key.Span) is { } row)
            {
                // In a table that merges by columns, an expiry is a delete, which only a concurrent write beats. So the
                // keep-alive writes the row again.
                var recordKey = SharedRows.KeyOf(name, key.Span);
                var before = SharedRows.Of(
                    key,
                    rows.Find(SystemTables.Versions, recordKey)?.Value,
                    row.Value,
                    table.BaseOrigin
                );
                var stamp = NextStamp(rows, shared.OriginIn(table), before.Versions);
                var versions = MergedWrites.Write(rows, shared, table, before.Versions, stamp, row.Value);
                var expiries = Expiries.None.With(MergedWrites.StampOf(versions), expiry);
                expiries = shared.UsesRulesV3 ? ExpiredWrites.AfterWrite(expiries, versions, before) : expiries;
                SharedRows.Store(
                    rows,
                    recordKey,
                    new SharedRecord(key, versions) { Expiries = expiries },
                    before.Versions
                );
            }
        }

        return true;
    }

    /// <summary>
    /// Copies the deadlines of the leases that this transaction renewed into the records of their shared rows. Only
    /// records are replicated, so otherwise a row would expire later here than at the other sites.
    /// </summary>
    public static void RenewRecords(Overlay rows, SharedTables shared)
    {
        // Take the leases one by one, because storing a record may renew further ones.
        while (rows.RenewedLeases is { Count: > 0, Min: var id } leases && leases.Remove(id))
        {
            var expiry = ExpiryLeases.ExpiryOf(rows, id);
            foreach (var (name, key) in expiry.IsNever ? [] : rows.RowsOfLease(id))
            {
                if (name == SystemTables.Conflicts)
                {
                    TryRenewRecord(rows, shared, key.ToArray(), expiry);
                }
                else if (
                    shared.Find(name) is { } table
                    && SharedRows.KeyOf(name, key.Span) is var recordKey
                    && !TryRenewRecord(rows, shared, recordKey, expiry)
                )
                {
                    // The record has no expiry yet: the row is older than the sharing, or its lease was kept alive
                    // outside the log.
                    var record = SharedRows.Of(
                        key,
                        rows.Find(SystemTables.Versions, recordKey)?.Value,
                        default(ReadOnlyMemory<byte>),
                        table.BaseOrigin
                    );
                    var expiries = Expiries.None.With(MergedWrites.StampOf(record.Versions), expiry);
                    SharedRows.Store(rows, recordKey, record with { Expiries = expiries }, record.Versions);
                }
            }
        }
    }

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

        if (known.RenewedTo(expiry).IsSame(known))
        {
            return true;
        }

        // A write that has expired here keeps the deadline at which it did, or it could not be revived.
        var record = SharedRecord.Read(stored.Value);
        var renewed = known.RenewedTo(expiry, shared.UsesRulesV3 ? ExpiredWrites.Of(record) : null);
        if (!renewed.IsSame(known))
        {
            record = record with { Expiries = renewed };

            // Agreed is sent to the other sites with each revision that writes the record. Keep it only if this same
            // revision has set it, or it would be sent again.
            SharedRows.Store(
                rows,
                recordKey,
                stored.Revision == rows.Revision ? record : record with { Agreed = [] },
                record.Versions
            );
        }

        return true;
    }

    // Expires the version that readers saw. If an older concurrent version is left, it becomes the row.
    private static void ExpireNewest(Overlay rows, SharedTables shared, SharedTable table, OverlayRow row)
    {
        var key = row.Id.Key;
        var recordKey = SharedRows.KeyOf(table.Name, row.Id.Key);
        var stored = rows.Find(SystemTables.Versions, recordKey);
        var before = stored is null
            ? SharedRows.Of(key, null, rows.ValueBefore(row), table.BaseOrigin)
            : SharedRecord.Read(stored.Value);
        var versions = before.Versions;
        var expiries = before.Expiries;
        if (table.Columns is not null)
        {
            // A row that is merged by columns expires by a delete. Its time is just after the latest write that the row
            // has seen, and not the clock's time. A stamp replaces all earlier writes of its origin. So with the
            // clock's time, it would also replace writes that this site made and then lost in a rollback.
            var stamp = Stamp.At(SharedRows.LatestIn(versions.Seen) + 1, shared.OriginIn(table));
            versions = MergedWrites.Write(rows, shared, table, versions, stamp, value: null);
        }
        else
        {
            // Drop the newest version. If it is the only one, it becomes a delete with the same stamp.
            versions = RowVersions.Of(
                versions.Seen,
                versions.Versions.Length > 1
                    ? versions.Versions.Skip(1)
                    : [new RowVersion(versions.Newest!.Stamp, IsDelete: true, default)]
            );
        }

        // The version had no replicated deadline, so mark it as expired in a way that no keep-alive can undo.
        if (before.Versions.Versions.Length == 1 && !expiries.Of(versions.Newest!.Stamp).IsTimed)
        {
            expiries = expiries.With(versions.Newest.Stamp, Expiry.Final);
        }

        var remaining = expiries.RetainOnly(versions);
        remaining = shared.UsesRulesV3 ? ExpiredWrites.AfterExpiry(remaining, before) : remaining;
        SharedRows.Store(rows, recordKey, new SharedRecord(key, versions) { Expiries = remaining }, before.Versions);
        if (versions.Newest is { IsDelete: false } next)
        {
            rows.Put(
                table.Name,
                key,
                SystemTables.ContentType,
                next.Content.ToArray(),
                ExpiryLeases.FindOrCreate(rows, expiries.OfRow(versions), 0)
            );
        }
    }

    /// <summary>
    /// Expires an older concurrent version. The record of an open conflict is on the lease of the first of them to
    /// expire.
    /// </summary>
    private static void ExpireOlderVersion(Overlay rows, SharedTables shared, byte[] recordKey)
    {
        // The record key starts with the table's name, which a zero byte ends.
        if (
            shared.Find(Encoding.UTF8.GetString(recordKey, 0, Array.IndexOf(recordKey, (byte)0))) is not { } table
            || rows.Find(SystemTables.Versions, recordKey) is not { } stored
        )
        {
            return;
        }

        var before = SharedRecord.Read(stored.Value);
        var due = before.FirstExpiryOfOlderVersions();
        var remaining = RowVersions.Of(
            before.Versions.Seen,
            before.Versions.Versions.Where((one, at) => at == 0 || before.Expiries.Of(one.Stamp) != due)
        );
        var expiries = before.Expiries.RetainOnly(remaining);
        expiries = shared.UsesRulesV3 ? ExpiredWrites.AfterExpiry(expiries, before) : expiries;
        SharedRows.Store(rows, recordKey, before with { Versions = remaining, Expiries = expiries }, before.Versions);
        if (rows.Find(table.Name, before.Key.Span) is { } row)
        {
            // Write the row again unchanged, so that it gets a new revision: If-Match must notice that the versions
            // have changed.
            rows.Put(table.Name, before.Key.Span, row.ContentType, row.Value, row.Lease);
        }
    }

    private static Stamp NextStamp(Overlay rows, ulong origin, RowVersions row) =>
        Stamp.At(Math.Max(rows.Time, SharedRows.LatestIn(row.Seen) + 1), origin);
}
