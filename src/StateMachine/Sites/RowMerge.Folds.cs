using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

// RowMerge merges another site's record of one row into the local record. This part keeps the row's version vector
// (Seen) short. A site changes its origin (writer id) now and then. Once an old origin has no version left in the row
// at any site, it is folded: its entry moves to one vector for the whole table (table.Forgotten).
//
// A vector without that entry no longer shows that it has replaced the origin's writes. If such a write arrives again,
// it would look concurrent. So the two Cover methods put the entry back before a merge.
//
// Example: site A writes a row under the origin A1, and replaces that write under A2. A1 is folded. Then a restored
// site sends the write of A1. The table's vector has it, so it is stored as lost (Losses), and causes no conflict.
//
// All this applies from version 4 of the merge rules on (UsesRulesV4).
internal readonly partial struct RowMerge
{
    /// <summary>Moves origins that have ended at all sites from the row's vector to the table's.</summary>
    public void FoldOrigins(VersionVector confirmed)
    {
        var recordKey = SharedRows.RecordKeyOf(table.Name, key.Span);
        if (!shared.UsesRulesV4 || rows.Find(SystemTables.Versions, recordKey) is not { } stored)
        {
            return;
        }

        // An origin stays if it has written the row again since the sites confirmed it.
        var record = SharedRecord.Read(stored.Value);
        var ended = EndedOrigins.In(record).Where(write => confirmed.Has(write));
        if (ended.Origins.IsEmpty)
        {
            return;
        }

        var folded = EndedOrigins.Without(record, ended) with { Agreed = [] };
        Invariant.Holds(
            SharedRows.LatestTimeIn(folded.Versions.Seen) == SharedRows.LatestTimeIn(record.Versions.Seen),
            "a fold keeps the time that a row's next write must follow"
        );
        rows.Put(SystemTables.Versions, recordKey, contentType: null, folded.ToStored());
        table.Forget(rows, shared, ended);
    }

    /// <summary>Whether either record of a merge may lack folded origins.</summary>
    private bool MayLackOrigins(SharedRecord stored, SharedRecord remote) =>
        shared.UsesRulesV4 && !table.MergesByColumns && !remote.IsResolution && stored.Versions.Newest is not null;

    private SharedRecord WithoutFoldedOrigins(SharedRecord remote, SharedRecord stored)
    {
        // A lambda in a struct can't capture the struct's members, so they are copied.
        var (sharedTable, overlay) = (table, rows);
        return EndedOrigins.WithoutFolded(remote, stored.Versions.Seen, () => sharedTable.Forgotten(overlay));
    }

    /// <summary>
    /// Adds to the local vector the received versions that the row had replaced before a fold. Only a site that was
    /// restored or rolled back sends one. Its value is stored as a lost version, so that it stays readable.
    /// </summary>
    private SharedRecord CoverFoldedVersions(SharedRecord stored, SharedRecord remote)
    {
        var forgotten = table.Forgotten(rows);
        var latest = SharedRows.LatestTimeIn(stored.Versions.Seen);
        var covering = stored;
        foreach (var version in remote.Versions.Versions)
        {
            // The row has replaced the version if only the table's vector has it, and the row has a later write. The
            // table's vector alone proves nothing, because it has the entries of all rows.
            if (!stored.Versions.Seen.Has(version.Stamp) && forgotten.Has(version.Stamp) && version.Stamp.Time < latest)
            {
                covering = Covering(covering, version.Stamp);
                if (!version.IsDelete)
                {
                    Losses.Store(version);
                }
            }
        }

        return covering;
    }

    /// <summary>
    /// If one record is a tombstone, and the row was created again after that delete, adds the delete to the new row's
    /// vector.
    /// </summary>
    /// <remarks>
    /// Example: site A has forgotten a delete by its origin A1, and creates the row under A2. The new row inherits no
    /// ended origin, so at B it would conflict with that delete. An expired version is left alone, because it causes no
    /// conflict, and may still be alive elsewhere.
    /// </remarks>
    private static SharedRecord CoverTombstone(SharedRecord row, SharedRecord other)
    {
        if (!other.IsTombstone || other.Versions.Newest is not { } delete || other.Expiries.IsExpiredVersion(delete))
        {
            return row;
        }

        var hasLaterWrite = row.Versions.Versions.Any(version =>
            version.Stamp > delete.Stamp && !other.Versions.Seen.Has(version.Stamp)
        );
        return hasLaterWrite && EndedOrigins.MayHaveSeen(row.Versions.Seen, delete.Stamp)
            ? Covering(row, delete.Stamp)
            : row;
    }

    /// <summary>Returns a copy whose version vector also has a write.</summary>
    private static SharedRecord Covering(SharedRecord record, Stamp write) =>
        record with
        {
            Versions = RowVersions.Of(record.Versions.Seen.With(write), record.Versions.Versions),
        };
}
