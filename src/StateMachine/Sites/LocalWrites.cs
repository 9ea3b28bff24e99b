using System.Text;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Validates and stamps the writes of this cluster's clients to shared tables. <c>EntryApplication</c> calls
/// <c>Reject</c> after a transaction's operations, and <c>StampAll</c> when it commits. Each written row gets a record
/// in <c>$versions</c> with its stamp and version vector, which is what the other sites replicate. A stamp is a write's
/// time and its origin (this site's writer id).
/// <para>
/// Example: site A has a version of a row from B with the time 105, and its own clock shows 100. A write at A gets the
/// time 106, and a version vector that covers B's write. So it replaces that version at both sites.
/// </para>
/// </summary>
internal static class LocalWrites
{
    // How many rows of a transaction keep their earlier versions in memory between the two passes of StampAll.
    private const int MaxCachedRows = 8;

    /// <summary>
    /// Why a transaction must fail: a row's home is another site, a row has a conflict that the writer must resolve, or
    /// its version vector is full. Null if it may proceed.
    /// </summary>
    public static (FailureKind Kind, string Why)? Reject(Overlay rows, SharedTables shared)
    {
        foreach (var row in rows.Changes)
        {
            // The expiry of a row is never rejected.
            if (
                shared.Find(row.Id.Table) is { } table
                && MayReject(shared, table)
                && !ExpiryLeases.WasRemovedByLease(rows, row)
                && Reject(rows, shared, table, row.Id.Key) is { } rejection
            )
            {
                return rejection;
            }
        }

        return null;
    }

    /// <summary>Why this site may not write one row of a shared table; null when it may.</summary>
    public static (FailureKind Kind, string Why)? Reject(
        Overlay rows,
        SharedTables shared,
        SharedTable table,
        ReadOnlySpan<byte> key
    )
    {
        if (!MayReject(shared, table))
        {
            return null;
        }

        // rows.Revision is the revision of the running transaction, so a record that has it was written just now.
        var record = rows.Find(SystemTables.Versions, SharedRows.RecordKeyOf(table.Name, key));
        if (record?.Revision == rows.Revision)
        {
            // The write is a resolution: it names the versions which it replaces. RowMerge has stored its record, and
            // has called RejectWriter itself.
            return null;
        }

        if (RejectWriter(rows, shared, table, key) is { } rejection)
        {
            return rejection;
        }

        var mustResolveConflicts = table.Rule == ConflictRule.Prompt;

        // A row is in conflict while its record has several concurrent versions.
        if (mustResolveConflicts && record is not null && SharedRecord.Read(record.Value).Versions.Versions.Length > 1)
        {
            return (
                FailureKind.ConflictOpen,
                $"row '{Encoding.UTF8.GetString(key)}' of {table.Name} has several versions, and a writer must choose: "
                    + "read them with ?conflicts=true, and send their context as Raft-Resolve; nothing changed"
            );
        }

        return null;
    }

    /// <summary>Why this site may not write a row now, whichever versions the write replaces; null if it may.</summary>
    public static (FailureKind Kind, string Why)? RejectWriter(
        Overlay rows,
        SharedTables shared,
        SharedTable table,
        ReadOnlySpan<byte> key
    )
    {
        if (shared.ActiveSiteOf(table) is { } active)
        {
            return (
                FailureKind.Standby,
                $"the site {shared.LocalSiteName} is a standby: write {table.Name} at the site {active}; "
                    + "nothing changed"
            );
        }

        if (shared.RejectUnlessHome(table, key) is { } notHome)
        {
            return (FailureKind.NotHome, notHome);
        }

        return OriginLimit.Reject(rows, shared, table, key) is { } full ? (FailureKind.TooManyOrigins, full) : null;
    }

    /// <summary>
    /// Stamps the rows of a transaction, all with one time. Each replaces all versions that this cluster has.
    /// </summary>
    public static void StampAll(Overlay rows, SharedTables shared)
    {
        // First pass: collect the shared rows, and find a time that is later than all that any of them has seen.
        // The list stays null if there are none, so that other transactions allocate nothing.
        List<(SharedTable Table, OverlayRow Row, byte[] RecordKey, RowVersions? Before)>? written = null;
        var time = rows.Time;
        foreach (var row in rows.Changes)
        {
            if (shared.Find(row.Id.Table) is not { } table)
            {
                continue;
            }

            var recordKey = SharedRows.RecordKeyOf(table.Name, row.Id.Key);
            var record = rows.Find(SystemTables.Versions, recordKey);
            if (record?.Revision == rows.Revision)
            {
                // A resolution, a keep-alive or an expiry has written the record, and has stamped the row already.
                continue;
            }

            // Versions may contain complete rows, so only a few are cached, and the rest are read again.
            var before = VersionsBefore(rows, shared, table, row, record);
            written ??= [];
            written.Add((table, row, recordKey, written.Count < MaxCachedRows ? before : null));
            time = Math.Max(time, SharedRows.LatestTimeIn(before.Seen) + 1);
        }

        if (written is null)
        {
            return;
        }

        // Second pass: write each row's record.
        foreach (var (table, row, recordKey, cached) in written)
        {
            var before =
                cached ?? VersionsBefore(rows, shared, table, row, rows.Find(SystemTables.Versions, recordKey));
            StampRow(rows, shared, table, row, recordKey, before, time);
        }
    }

    // Only two conflict rules can reject a write: Prompt, under which a writer must resolve a row's conflict, and Home,
    // under which one site writes the row. In any table, OriginLimit may reject a write under a temporary (spare)
    // origin, and a standby rejects all.
    private static bool MayReject(SharedTables shared, SharedTable table) =>
        table.Rule is ConflictRule.Prompt or ConflictRule.Home
        || shared.UsesSpareOrigin
        || shared.StandbyOf is not null;

    private static void StampRow(
        Overlay rows,
        SharedTables shared,
        SharedTable table,
        OverlayRow row,
        byte[] recordKey,
        RowVersions before,
        long time
    )
    {
        var stamp = Stamp.At(time, shared.OriginIn(table));
        // Seen is the row's version vector. No time can exceed long.MaxValue, so a row that already has it is exempt.
        var latest = SharedRows.LatestTimeIn(before.Seen);
        Invariant.Holds(
            time > latest || latest == long.MaxValue,
            "a write's timestamp must be later than all that its site has seen for the row"
        );
#if CHAOS
        stamp = Mutant.Is(SiteMutants.TimeWithoutStep) ? Stamp.At(rows.Time, stamp.Origin) : stamp;
#endif
        var versions = NewVersions(rows, shared, table, row, before, stamp);
        SharedRows.Store(rows, recordKey, NewRecord(rows, shared, row, recordKey, before, versions), before);
    }

    /// <summary>A written row's record, with the expiry of the new version, which comes from its lease.</summary>
    private static SharedRecord NewRecord(
        Overlay rows,
        SharedTables shared,
        OverlayRow row,
        byte[] recordKey,
        RowVersions before,
        RowVersions after
    )
    {
        var expiry = shared.Rules.ReplicatesExpiry
            ? ExpiryLeases.ExpiryOfWrite(rows, shared, row.Metadata.Lease, recordKey)
            : Expiry.Never;
        var expiries = Expiries.None.With(MergedWrites.ExpiryStampOf(after), expiry);

        // If the new version has an expiry, its record continues to list the earlier writes that have expired here.
        // Another site may have kept one of them alive, and only a listed write can be revived by its later deadline.
        var keepsExpiredWrites = shared.Rules.RevivesExpiredWrites && before.Newest is not null && !expiry.IsNever;
        if (!keepsExpiredWrites || rows.Find(SystemTables.Versions, recordKey) is not { } stored)
        {
            return new SharedRecord(row.Id.Key, after) { Expiries = expiries };
        }

        var previous = SharedRecord.ReadWithoutVersions(stored.Value, out _) with { Versions = before };
        var record = new SharedRecord(row.Id.Key, after)
        {
            Expiries = ExpiredWrites.AfterWrite(expiries, after, previous),
        };

        // A write expires nothing, so it can only pass on the values that the record has kept.
        return previous.BeforeExpiry.IsEmpty ? record : ExpiredValues.Keep(shared, record, previous);
    }

    /// <summary>A row's versions before the transaction. Its record is null if it has none.</summary>
    private static RowVersions VersionsBefore(
        Overlay rows,
        SharedTables shared,
        SharedTable table,
        OverlayRow row,
        Row? record
    )
    {
        if (record is not null)
        {
            return SharedRecord.Read(record.Value).Versions;
        }

        if (row.Before.Exists)
        {
            // The row is from before the sharing. It counts as one write of the table's base origin.
            return SharedRows.Of(row.Id.Key, record: null, rows.ValueBefore(row), table.BaseOrigin).Versions;
        }

        // The key may have had a tombstone that is forgotten, so a new row starts from the table's vector of those.
        return RowVersions.Of(table.SeenByNewRow(rows, shared), versions: []);
    }

    /// <summary>The versions after the write: only its own, with a vector that covers all earlier ones.</summary>
    private static RowVersions NewVersions(
        Overlay rows,
        SharedTables shared,
        SharedTable table,
        OverlayRow row,
        RowVersions before,
        Stamp stamp
    )
    {
        // Unless the table merges by columns, the version's content stays empty, because the row itself holds it.
        if (!table.MergesByColumns)
        {
            var seen = before.Seen;
#if CHAOS
            seen = Mutant.Is(SiteMutants.ClaimSeenAll)
                ? VersionVector.Of(seen.Origins.Select(one => (one.Origin, stamp.Time - 1)))
                : seen;
#endif
            return RowVersions.Of(seen, [new RowVersion(stamp, IsDelete: !row.Metadata.Exists, Content: default)]);
        }

        // The value is null for a delete.
        var merged = MergedWrites.Write(
            rows,
            shared,
            table,
            before,
            stamp,
            row.Metadata.Exists ? row.Value : (ReadOnlyMemory<byte>?)null,
            row.Named?.ToLookup(static one => one.Column, static one => one.Entry)
        );
        // Store the merged form, so that the row has the same bytes at all sites.
        rows.SetValue(row, merged.Newest!.Content);
        return merged;
    }
}
