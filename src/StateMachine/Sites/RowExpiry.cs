using System.Text;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Removes the versions of shared rows whose leases have ended, and records that for the other sites. It is the last
/// step in the life of a row with a TTL. Without it, the expiry would be stamped like a client's delete, and could
/// replace a write that another site has made meanwhile. A local transaction's commit calls <c>ExpireAll</c> after the
/// leases have deleted their rows, and before <c>LocalWrites</c> stamps the other rows. <c>RowExpiry.Renewal.cs</c> has
/// the opposite case, a keep-alive.
/// </summary>
/// <remarks>
/// Each concurrent version of a row can have its own deadline, but a stored row is on only one lease. So two leases are
/// used: the row is on that of its newest version, and its entry in <c>$conflicts</c> is on that of the first older
/// version to expire.
/// <para>
/// Example: a row has a version from site A that expires at 10:05, and an older concurrent one from B that expires at
/// 10:09. The row is on a lease that ends at 10:05, and its entry in <c>$conflicts</c> on one that ends at 10:09. At
/// 10:05 A's version is dropped, and B's becomes the row.
/// </para>
/// <para>
/// A row's record in <c>$versions</c> has its <c>Versions</c>, newest first, with their version vector <c>Seen</c>, and
/// its <c>Expiries</c>, which say when each version ends. A version is identified by its stamp: the time and the origin
/// (writer id) of its write.
/// </para>
/// </remarks>
internal static partial class RowExpiry
{
    /// <summary>Expires the versions whose leases ended in this transaction. All other versions stay.</summary>
    /// <param name="recordsExpiries">Whether a tombstone says how the row's lease ended.</param>
    public static void ExpireAll(Overlay rows, SharedTables shared, bool recordsExpiries)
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
                ExpireNewest(rows, shared, table, row, recordsExpiries);
            }
        }
    }

    // Expires the version that readers saw. If an older concurrent version is left, it becomes the row.
    private static void ExpireNewest(
        Overlay rows,
        SharedTables shared,
        SharedTable table,
        OverlayRow row,
        bool recordsExpiries
    )
    {
        var key = row.Id.Key;
        var recordKey = SharedRows.RecordKeyOf(table.Name, row.Id.Key);
        var stored = rows.Find(SystemTables.Versions, recordKey);

        // A row from before the table was shared has no record. It counts as one write, by the table's BaseOrigin.
        var before = stored is null
            ? RecordFromBeforeSharing(rows, shared, table, row)
            : SharedRecord.Read(stored.Value);
        var versions = WithoutNewest(rows, shared, table, before.Versions);
        var wasLastVersion = before.Versions.Versions.Length == 1;
        // The other sites take the end of a TTL for an expiry, and that of a client's lease for a revocation, unless
        // the tombstone says otherwise.
        var ofRow = before.Expiries.OfRow(before.Versions);
        var end = recordsExpiries && row.HasExpired && !ofRow.IsTimed ? Expiry.RanOut : Expiry.Final;
        var isRevoked = recordsExpiries && !row.HasExpired && ofRow.IsTimed && ofRow.Deadline > rows.Time;
        var expiries = wasLastVersion
            ? MarkAsExpired(before.Expiries, versions.Newest!, end, isRevoked)
            : before.Expiries;
        var after = new SharedRecord(key, versions) { Expiries = ExpiriesToStore(shared, expiries, versions, before) };
        SharedRows.Store(rows, recordKey, WithExpiredValues(rows, shared, table, after, before), before.Versions);

        // The next version becomes the row, on a lease for its expiry. The row's former lease has ended.
        if (versions.Newest is { IsDelete: false } next)
        {
            rows.Put(
                table.Name,
                key,
                SystemTables.ContentType,
                next.Content.ToArray(),
                ExpiryLeases.FindOrCreate(rows, expiries.OfRow(versions), currentLease: 0)
            );
        }
    }

    /// <summary>
    /// The record of a row that has none, with the deadline that its copies at the other sites have got from its lease.
    /// Without that, a keep-alive there could not undo this expiry.
    /// </summary>
    private static SharedRecord RecordFromBeforeSharing(
        Overlay rows,
        SharedTables shared,
        SharedTable table,
        OverlayRow row
    )
    {
        var record = SharedRows.Of(row.Id.Key, record: null, rows.ValueBefore(row), table.BaseOrigin);
        var id = row.Before.Lease;
        if (!shared.Rules.ErasesLate || rows.FindStored(SystemTables.Leases, LeaseRecord.KeyOf(id)) is not { } lease)
        {
            return record;
        }

        var expiry = ExpiryLeases.StoredExpiry(id, LeaseRecord.Read(lease.Value.Span));
        return expiry.IsTimed ? record with { Expiries = Expiries.None.WithRow(record.Versions, expiry) } : record;
    }

    /// <summary>Adds to the record after an expiry the values that another site may still need.</summary>
    private static SharedRecord WithExpiredValues(
        Overlay rows,
        SharedTables shared,
        SharedTable table,
        SharedRecord after,
        SharedRecord before
    )
    {
        // A stored record omits the row's value. Only a write with a deadline can return, and is worth that read.
        var needsValue =
            shared.Rules.ErasesLate && before.Versions.Merged is null && before.Expiries.StampsWithDeadline().Any();
        var value = needsValue ? rows.FindStored(table.Name, before.Key.Span)?.Value : null;
        return ExpiredValues.Keep(shared, after, before.WithValue(value));
    }

    /// <summary>
    /// Makes sure that an expired row's tombstone has an expiry, because it would otherwise look like a client's
    /// delete. If its stamp has no deadline, it gets <paramref name="end"/>, which no keep-alive can undo. That is
    /// always so for a row that is merged by columns, whose delete has a new stamp. The writes in such a row keep their
    /// own deadlines, and may still be revived.
    /// </summary>
    private static Expiries MarkAsExpired(Expiries expiries, RowVersion tombstone, Expiry end, bool isRevoked)
    {
        var listed = expiries.Of(tombstone.Stamp);
        var expiry = listed.IsTimed ? listed : end;
        return expiries.With(tombstone.Stamp, isRevoked ? expiry.AsRevoked() : expiry);
    }

    /// <summary>
    /// The expiries of the remaining versions. They also include the deadlines of the writes that have expired, so that
    /// such a write can return if another site has kept it alive.
    /// </summary>
    private static Expiries ExpiriesToStore(
        SharedTables shared,
        Expiries expiries,
        RowVersions remaining,
        SharedRecord before
    )
    {
        var ofRemaining = expiries.RetainOnly(remaining);

        // The expiry of a merged row gives it branches. Without late erasure, only those from before are listed.
        var form = shared.Rules.ErasesLate ? remaining : before.Versions;
        return shared.Rules.RevivesExpiredWrites ? ExpiredWrites.AfterExpiry(ofRemaining, before, form) : ofRemaining;
    }

    /// <summary>The versions, newest first, that are left after the newest one has expired.</summary>
    private static RowVersions WithoutNewest(Overlay rows, SharedTables shared, SharedTable table, RowVersions versions)
    {
        if (table.MergesByColumns)
        {
            // A row that is merged by columns expires by a delete. Its time is just after the latest write that the row
            // has seen, and not the clock's time. A stamp replaces all earlier writes of its origin. So with the
            // clock's time, it would also replace writes that this site made and then lost in a rollback.
            var stamp = Stamp.At(SharedRows.LatestTimeIn(versions.Seen) + 1, shared.OriginIn(table));
            return MergedWrites.Write(rows, shared, table, versions, stamp, value: null);
        }

        if (versions.Versions.Length > 1)
        {
            return RowVersions.Of(versions.Seen, versions.Versions.Skip(1));
        }

        // The last version becomes a delete with the same stamp, so that all sites produce the same tombstone.
        var tombstone = new RowVersion(versions.Newest!.Stamp, IsDelete: true, Content: default);
        return RowVersions.Of(versions.Seen, [tombstone]);
    }

    /// <summary>
    /// Expires an older concurrent version, after a lease has removed the row's entry in <c>$conflicts</c>. That entry
    /// has the same key as the row's record.
    /// </summary>
    private static void ExpireOlderVersion(Overlay rows, SharedTables shared, byte[] recordKey)
    {
        // The record key starts with the table's name, which a zero byte ends.
        var tableName = Encoding.UTF8.GetString(recordKey, 0, Array.IndexOf(recordKey, (byte)0));
        if (shared.Find(tableName) is not { } table || rows.Find(SystemTables.Versions, recordKey) is not { } stored)
        {
            return;
        }

        var before = SharedRecord.Read(stored.Value);
        // The ended lease stood for this expiry. The newest version (index 0) stays. If older versions remain, Store
        // lists the row in $conflicts again, on the lease of the next one.
        var due = before.FirstExpiryOfOlderVersions();
        var remaining = RowVersions.Of(
            before.Versions.Seen,
            before.Versions.Versions.Where((version, index) => index == 0 || before.Expiries.Of(version.Stamp) != due)
        );
        var expiries = ExpiriesToStore(shared, before.Expiries, remaining, before);
        var after = before with { Versions = remaining, Expiries = expiries };
        SharedRows.Store(rows, recordKey, WithExpiredValues(rows, shared, table, after, before), before.Versions);
        if (rows.Find(table.Name, before.Key.Span) is { } row)
        {
            // Write the row again unchanged, so that it gets a new revision: If-Match must notice that the versions
            // have changed.
            rows.Put(table.Name, before.Key.Span, row.ContentType, row.Value, row.Lease);
        }
    }
}
