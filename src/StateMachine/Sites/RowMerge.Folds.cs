using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

// RowMerge merges another site's record of one row into the local record. This part folds a row's EndedOrigins into the
// table's vector (table.Forgotten), and makes up for them in later merges. It applies from version 4 of the merge
// rules on. Seen is a row's own version vector, and Losses stores its lost versions in $conflicts.
//
// Neither way of making up discards a value: one turns an open version into a lost one, and the other drops a delete.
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
        var (sharedTable, overlay) = (table, rows);
        return EndedOrigins.WithoutFolded(remote, stored.Versions.Seen, () => sharedTable.Forgotten(overlay));
    }

    /// <summary>
    /// Lets the local record cover the received versions that it had replaced before a fold. Only a site that went back
    /// in time sends one. It stays readable as a lost version, like one that a forgotten tombstone has deleted.
    /// </summary>
    private SharedRecord CoverFoldedVersions(SharedRecord stored, SharedRecord remote)
    {
        var forgotten = table.Forgotten(rows);
        var latest = SharedRows.LatestTimeIn(stored.Versions.Seen);
        var covering = stored;
        foreach (var version in remote.Versions.Versions)
        {
            // A write is later than all that it replaces.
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

    /// <summary>Lets a row that was created again cover the tombstone that another site still has.</summary>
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

    private static SharedRecord Covering(SharedRecord record, Stamp write) =>
        record with
        {
            Versions = RowVersions.Of(record.Versions.Seen.With(write), record.Versions.Versions),
        };
}
