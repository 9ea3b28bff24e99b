using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

// RowMerge merges another site's record of one row into the local record. This part keeps the row's version vector
// (Seen) short. The vector has an entry for each origin (writer id) that has written the row, and a site takes a new
// origin now and then. Once an old origin has no version left in the row at any site, FoldOrigins moves its entry to
// one vector for the whole table (table.Forgotten). That is called a fold. The leader's SharedTombstones proposes it,
// and this part applies it.
//
// Example: site A writes a row at time 3 as origin A1, and again at time 5 as A2. The fold turns the row's vector
// {A1: 3, A2: 5} into {A2: 5}, and the table's vector gets A1: 3. Then a site that was restored from a backup sends the
// write of time 3. The row's vector no longer has it, so it would look like a new, concurrent write. To prevent that,
// CoverFoldedVersions finds it in the table's vector, and puts A1: 3 back before the merge.
//
// Losses stores versions that lost in $conflicts.
internal readonly partial struct RowMerge
{
    /// <summary>Moves origins that have ended at all sites from the row's vector to the table's.</summary>
    /// <param name="confirmed">The entries that the leader proposes to fold, because all sites have that state.</param>
    public void FoldOrigins(VersionVector confirmed)
    {
        var recordKey = SharedRows.RecordKeyOf(table.Name, key.Span);
        if (!shared.Rules.FoldsOrigins || rows.Find(SystemTables.Versions, recordKey) is not { } stored)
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

        // Agreed lists the duplicates that an earlier merge dropped. The other sites were told of them then.
        var folded = EndedOrigins.Without(record, ended) with
        {
            Agreed = [],
        };
        Invariant.Holds(
            SharedRows.LatestTimeIn(folded.Versions.Seen) == SharedRows.LatestTimeIn(record.Versions.Seen),
            "pruning a version vector must keep the row's latest timestamp"
        );
        rows.Put(SystemTables.Versions, recordKey, contentType: null, folded.ToStored());
        table.Forget(rows, shared, ended);
    }

    /// <summary>
    /// Whether either vector may lack entries because of a fold. A row that is merged by columns is never folded. And
    /// in two cases there is no second vector to compare: for a local client's write that resolves a conflict (a
    /// resolution), and for a row without a local version.
    /// </summary>
    private bool MayLackOrigins(SharedRecord stored, SharedRecord remote) =>
        shared.Rules.FoldsOrigins
        && !table.MergesByColumns
        && !remote.IsResolution
        && stored.Versions.Newest is not null;

    /// <summary>Removes from the received vector the entries that this site has folded.</summary>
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
            // The table's vector alone proves nothing, because it has the entries of all rows. A row that has replaced
            // the version must also have a later write.
            var isOnlyInTableVector = !stored.Versions.Seen.Has(version.Stamp) && forgotten.Has(version.Stamp);
            if (isOnlyInTableVector && version.Stamp.Time < latest)
            {
                covering = WithWriteInVector(covering, version.Stamp);
                if (!version.IsDelete)
                {
                    Losses.Store(version);
                }
            }
        }

        return covering;
    }

    /// <summary>
    /// If <paramref name="other"/> is a tombstone, and <paramref name="row"/> was created after that delete, this adds
    /// the delete to the vector of <paramref name="row"/>, so that the merge drops the tombstone. Otherwise it returns
    /// the row unchanged. The caller tries both directions.
    /// </summary>
    /// <remarks>
    /// Example: site A deletes a row as origin A1, removes the tombstone, and creates the row again as A2. The new
    /// vector has only A2. Site B still has the tombstone, and would take the delete and the new row for concurrent.
    /// The tombstone of an expiry is left alone: it causes no conflict, and its write may still be alive elsewhere.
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
        var wasCreatedAgain = hasLaterWrite && EndedOrigins.MayHaveSeen(row.Versions.Seen, delete.Stamp);
        return wasCreatedAgain ? WithWriteInVector(row, delete.Stamp) : row;
    }

    /// <summary>Returns a copy whose version vector also has a write.</summary>
    private static SharedRecord WithWriteInVector(SharedRecord record, Stamp write) =>
        record with
        {
            Versions = RowVersions.Of(record.Versions.Seen.With(write), record.Versions.Versions),
        };
}
