using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

// RowMerge merges another site's record of one row into the local record. This part removes (forgets) tombstones, and
// keeps the deleted rows from returning afterwards. It is the second of two steps: the leader's SharedTombstones has
// first found that all sites have the tombstone, and proposed its removal. To keep the rows deleted, each table has one
// version vector (table.Forgotten) that covers all tombstones which it has forgotten.
//
// Example: site A writes a row as a1, deletes it as a2, and all sites forget the tombstone. Only the table's vector
// {A: 2} remains. Then B is restored from an old backup, and sends a1. The row has no record, but the table's vector
// covers a1, so a1 is known to be deleted.
//
// Seen is a row's own version vector, and Losses stores its lost versions in $conflicts.
internal readonly partial struct RowMerge
{
    /// <summary>
    /// Removes a tombstone that all sites have, unless the row was written since. Its version vector is added to the
    /// table's vector of forgotten tombstones.
    /// </summary>
    public void ForgetTombstone(RowVersions tombstone)
    {
        var recordKey = SharedRows.RecordKeyOf(table.Name, key.Span);
        if (
            rows.Find(SystemTables.Versions, recordKey) is { } stored
            && SharedRecord.Read(stored.Value) is { IsDeleted: true } record
            && record.Versions.IsSame(tombstone)
        )
        {
            rows.Delete(SystemTables.Versions, recordKey);
#if CHAOS
            tombstone = Mutant.Is(SiteMutants.ForgetDeletesEarly) ? RowVersions.None : tombstone;
#endif
            table.Forget(rows, shared, tombstone.Seen);
        }
    }

    /// <summary>Merges into a row that has no record here: it is new, or its tombstone was forgotten.</summary>
    private RowVersions MergeWithForgotten(RowVersions remote)
    {
        var forgotten = table.Forgotten(rows);
        if (remote.Versions.Any(version => forgotten.Has(version.Stamp)))
        {
            return RemoveDeletedVersions(remote, forgotten);
        }

        // None of its versions was deleted here. Keep the record as it is, so that it need not be sent back.
        return shared.Rules.CoversForgottenInNewRows ? AcceptUnderRulesV3(remote, forgotten) : remote;
    }

    /// <summary>
    /// Version 3 of the merge rules checks the table's vector only for a row without a record. So a new record from a
    /// restored site must include that vector.
    /// </summary>
    /// <remarks>
    /// Example: the restored site B writes b1, which creates the record here. Later B also sends the deleted a1. Unless
    /// the record's vector covers a1, that looks like a new concurrent version, and returns.
    /// </remarks>
    private static RowVersions AcceptUnderRulesV3(RowVersions remote, VersionVector forgotten)
    {
        // A restored site writes under a new origin (writer id), which no forgotten tombstone has seen.
        var mayBeFromRestoredSite = remote.Versions.Any(version => !forgotten.HasOrigin(version.Stamp.Origin));
        return mayBeFromRestoredSite ? RowVersions.Of(remote.Seen.With(forgotten), remote.Versions) : remote;
    }

    /// <summary>Removes the versions that were deleted before. They stay readable as lost versions.</summary>
    private RowVersions RemoveDeletedVersions(RowVersions remote, VersionVector forgotten)
    {
        var deleted = remote.Versions.Where(version => forgotten.Has(version.Stamp) && !version.IsDelete).ToList();
        foreach (var version in deleted)
        {
            Losses.Store(version);
        }

        // The new record takes the place of the forgotten tombstone, so it includes the table's vector:
        // - That keeps other deleted versions of the row from returning.
        // - It protects lost versions. Say b1 lost to a1 before the delete, and B now sends b1 again. A record that has
        //   seen b1 but not a1 would seem to have replaced b1 before any conflict, so all sites would drop the lost b1.
        var seen = shared.Rules.CoversForgotten ? remote.Seen.With(forgotten) : remote.Seen;
        var remaining = RowVersions.Of(seen, remote.Versions.Where(version => !forgotten.Has(version.Stamp)));
        if (remaining.Newest is not null || deleted.Count == 0)
        {
            return remaining;
        }

        // Nothing is left, but the sender still shows the row. A new tombstone is replicated to it, and deletes it.
        var stamp = Stamp.At(SharedRows.LatestTimeIn(seen) + 1, shared.OriginIn(table));
        return RowVersions.Of(seen, [new RowVersion(stamp, IsDelete: true, Content: default)]);
    }
}
