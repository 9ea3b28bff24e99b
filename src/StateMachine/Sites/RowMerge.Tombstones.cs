using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

// Forgets tombstones, and keeps the deleted rows from returning afterwards. Example: site A writes a row as a1, deletes
// it as a2, and all sites forget the tombstone. Only the table's vector {A: 2} remains. Then B is restored from an old
// backup, and sends a1. The row has no record, but the table's vector covers a1, so a1 is known to be deleted.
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
            && SharedRecord.Read(stored.Value) is { IsTombstone: true } record
            && record.Versions.IsSame(tombstone)
        )
        {
            rows.Delete(SystemTables.Versions, recordKey);
#if CHAOS
            tombstone = Mutant.Is(SiteMutants.ForgetDeletesEarly) ? RowVersions.None : tombstone;
#endif
            table.Forget(rows, tombstone.Seen);
        }
    }

    /// <summary>Merges into a row that has no record here: it is new, or its tombstone was forgotten.</summary>
    private RowVersions MergeWithForgotten(RowVersions remote)
    {
        var forgotten = table.Forgotten(rows);
        return remote.Versions.Any(version => forgotten.Has(version.Stamp))
            ? RemoveDeletedVersions(remote, forgotten)
            : AcceptNewRow(remote, forgotten);
    }

    private RowVersions AcceptNewRow(RowVersions remote, VersionVector forgotten)
    {
        // An origin that the table's vector lacks may be a restored site, which may later send old, deleted versions of
        // this row. Those would be checked against the new record only, so it must include the table's vector. Any
        // other record is stored unchanged, so that it need not be sent back.
        var mayBeRestored =
            shared.UsesRulesV3
            && remote.Versions.Any(version => forgotten.Origins.All(one => one.Origin != version.Stamp.Origin));
        return mayBeRestored ? RowVersions.Of(remote.Seen.With(forgotten), remote.Versions) : remote;
    }

    /// <summary>Removes the versions that were deleted before. They stay readable as lost versions.</summary>
    private RowVersions RemoveDeletedVersions(RowVersions remote, VersionVector forgotten)
    {
        var deleted = remote.Versions.Where(version => forgotten.Has(version.Stamp) && !version.IsDelete).ToList();
        foreach (var version in deleted)
        {
            Losses.Store(version);
        }

        // The new record takes the place of the forgotten tombstone, so it includes the table's vector. Otherwise other
        // deleted versions of the row could return. Its delete would also seem to come from a writer who had not seen
        // the winners of the row's lost versions, and so cause those to be dropped.
        var seen = shared.UsesRulesV2 ? remote.Seen.With(forgotten) : remote.Seen;
        var remaining = RowVersions.Of(seen, remote.Versions.Where(version => !forgotten.Has(version.Stamp)));
        if (remaining.Newest is not null || deleted.Count == 0)
        {
            return remaining;
        }

        // Nothing is left, but the sender still shows the row. A new tombstone is replicated to it, and deletes it.
        var stamp = Stamp.At(SharedRows.LatestTimeIn(seen) + 1, shared.OriginIn(table));
        return RowVersions.Of(seen, [new RowVersion(stamp, IsDelete: true, default)]);
    }
}
