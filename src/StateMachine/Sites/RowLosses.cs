using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Stores the versions of one shared row that lost a conflict, in <c>$conflicts</c>, so that they can still be read.
/// </summary>
/// <remarks>
/// Example: while the sites are cut off, site B writes b1 and then b2 to a row, and A later writes a1. At A, b1 arrives
/// and loses to a1, and is stored as lost. Then b2 arrives and loses too. But B had itself replaced b1 by b2, so only
/// b2 is a real loss. To tell that, a lost version records its winners: the writes that it lost to, here a1. It is
/// dropped when a write replaces it that had seen none of them. Winners are recorded from version 2 of the merge rules
/// on.
/// <para>
/// <c>Seen</c> is a row's version vector. A vector <c>Has</c> a write that it has seen, and <c>Covers</c> another
/// vector if it has all of its writes. A lost version is stored as a record with only that version, its <c>Newest</c>.
/// </para>
/// </remarks>
internal readonly struct RowLosses(Overlay rows, SharedTables shared, SharedTable table, ReadOnlyMemory<byte> key)
{
    /// <summary>Stores a version that lost, here or at another site.</summary>
    /// <param name="lost">The version.</param>
    /// <param name="winners">The writes that it lost to; null when they are unknown.</param>
    /// <param name="copiedFrom">The id of the site from whose table copy it comes; 0 for none.</param>
    public void Store(RowVersion lost, VersionVector? winners = null, ulong copiedFrom = 0)
    {
        // Version 1 of the merge rules stores neither, and its log entries must keep their effect.
        if (!shared.UsesRulesV2)
        {
            winners = null;
            copiedFrom = 0;
        }

        if (SharedRows.TryStoreLost(rows, table.Name, key, lost, winners, copiedFrom))
        {
            // The version is newly stored, so count one conflict for the metrics.
            shared.Conflicts.Add(table.Rule, 1);
            return;
        }

        // The version is stored already, but may have lost to further writes.
        if (winners is null || rows.Find(SystemTables.Conflicts, KeyOf(lost.Stamp)) is not { } row)
        {
            return;
        }

        var stored = ConflictRecord.Read(row.Value);
        // The result is null if all of these winners are recorded already.
        if (ConflictRecord.AddWinners(stored, winners) is { } allWinners)
        {
            var record = ConflictRecord.Lost(key, stored.Versions.Newest!, rows.Time, allWinners);
            rows.Put(SystemTables.Conflicts, KeyOf(lost.Stamp), SystemTables.ContentType, record);
        }
    }

    /// <summary>
    /// Stores a version that has just lost at another site. It is skipped if the local row has seen it and has since
    /// replaced it, so that a lost version that was dropped here does not return.
    /// </summary>
    /// <param name="received">The version.</param>
    /// <param name="sender">The id of the site that sent it.</param>
    public void StoreFromRemote(SharedRecord received, ulong sender)
    {
        var lost = received.Versions.Newest!;
        var stored = rows.Find(SystemTables.Versions, SharedRows.RecordKeyOf(table.Name, key.Span));
        var local = SharedRows.Of(key, stored?.Value, rows.Find(table.Name, key.Span)?.Value, table.BaseOrigin);
        var winners = ConflictRecord.WinnersOf(received);
        // If the row is gone here and its tombstone is forgotten, the table's version vector of forgotten tombstones
        // says whether the version was seen. It must cover the winners too, because a forgotten delete can still lose
        // to a new write from a restored site.
        var forgotten = table.Forgotten(rows);
        var isGoneHere = local.Versions.Newest is null;
        var isSuperseded = isGoneHere
            ? forgotten.Has(lost.Stamp) && forgotten.Covers(winners)
            : HasMovedPast(local, lost.Stamp);
        // In a table that merges by columns, a version is always stored if the site that wrote it sends it. The merge
        // here may have stored only a later lost write of that site in its place.
        var isSendersOwnWrite = IsWrittenBy(lost, sender) && table.MergesByColumns;
        // A version that is stored already passes too, so that its winners are updated.
        if (isSendersOwnWrite || rows.GetMetadata(SystemTables.Conflicts, KeyOf(lost.Stamp)).Exists || !isSuperseded)
        {
            Store(lost, winners);
        }
    }

    // Whether a site wrote a version. From version 2 of the merge rules on, a site's stamps have different origins in
    // different tables, so only the half that identifies its name is compared.
    private bool IsWrittenBy(RowVersion version, ulong site) =>
        shared.UsesRulesV2 ? SiteNames.AreOfOneSite(version.Stamp.Origin, site) : version.Stamp.Origin == site;

    /// <summary>
    /// Drops the lost versions that the writer of <paramref name="remote"/> replaced before it knew that they lost.
    /// </summary>
    /// <param name="local">The local row.</param>
    /// <param name="remote">The row at the other site.</param>
    /// <param name="losesAgain">
    /// Only for a row that is merged by columns. It returns whether a later write of the same origin loses in this
    /// merge too. That one is stored with the complete row, so the earlier one need not be kept.
    /// </param>
    public void DropReplaced(RowVersions local, SharedRecord remote, Func<Stamp, bool>? losesAgain = null)
    {
        // In these version vectors, an origin's number is the time of its last write.
        var seen = remote.Versions.Seen;
        foreach (var lost in FindReplaceable(local, remote.Versions))
        {
            var stamp = lost.Versions.Newest!.Stamp;
            var winners = ConflictRecord.WinnersOf(lost).Origins;
            // The writer was unaware if it had seen none of the winners. A version without recorded winners is never
            // dropped, because it is unknown what its writer knew.
            var writerWasUnaware = !winners.IsEmpty && !winners.Any(one => seen.Has(Stamp.At(one.Number, one.Origin)));
            if (writerWasUnaware && (HasMovedPast(remote, stamp) || losesAgain?.Invoke(stamp) == true))
            {
                Drop(stamp);
            }
        }
    }

    /// <summary>Removes the lost version with this stamp.</summary>
    public void Drop(Stamp stamp) => rows.Delete(SystemTables.Conflicts, KeyOf(stamp));

    /// <summary>Whether a row has seen a write, and no longer has anything of it.</summary>
    /// <remarks>
    /// A write that has only expired there does not count, because no writer has replaced it, and it may be revived.
    /// </remarks>
    private bool HasMovedPast(SharedRecord row, Stamp write)
    {
        if (!row.Versions.Seen.Has(write))
        {
            return false;
        }

        // A row that is merged by columns has something of the write while any column has its value.
        if (row.Versions.Merged is { } merged)
        {
            return !ColumnConflicts.HasValueFrom(merged, write);
        }

        // Only from version 3 of the merge rules on does a record list the writes that have expired.
        var isGone = row.Versions.Versions.All(one => one.Stamp != write);
        return isGone && !(shared.UsesRulesV3 && ExpiredWrites.ListedIn(row).Contains(write));
    }

    private byte[] KeyOf(Stamp stamp) => SharedRows.LostVersionKeyOf(table.Name, key.Span, stamp);

    /// <summary>
    /// The stored lost versions that an incoming write may have replaced. Instead of scanning all of them, this looks
    /// up the last write of each origin in the local version vector and in the incoming one.
    /// </summary>
    private List<SharedRecord> FindReplaceable(RowVersions local, RowVersions remote)
    {
        var candidates = new List<Row?>();
        // The incoming vector's entries for which the local row has seen a later write of the same origin. An entry's
        // number is a time, so adding 1 asks for any later write. Other entries are the local ones, or too new to have
        // lost here.
        var earlier = remote.Seen.Origins.Where(one => local.Seen.Has(Stamp.At(one.Number + 1, one.Origin)));
        foreach (var (origin, time) in local.Seen.Origins.Concat(earlier))
        {
            candidates.Add(rows.Find(SystemTables.Conflicts, KeyOf(Stamp.At(time, origin))));
        }

        // A lambda in a struct can't capture the struct's parameters.
        var rowKey = key;
        if (table.MergesByColumns)
        {
            // With merged columns, the origin may have written other columns since, so that neither vector has the lost
            // version's time any more. So also take the row's last lost version in key order, which is the latest. The
            // keys of a row's lost versions start with its record key and a zero byte.
            var losses = KeyRange.Prefix((byte[])[.. SharedRows.RecordKeyOf(table.Name, key.Span), 0]);
            candidates.Add(rows.Scan(SystemTables.Conflicts, losses, descending: true).FirstOrDefault());
        }

        // The scan can also find an entry of another row whose key starts with this one, or an open conflict.
        return
        [
            .. candidates
                .OfType<Row>()
                .Select(static row => ConflictRecord.Read(row.Value))
                .Where(record => record.Versions.Newest is not null && record.Key.Span.SequenceEqual(rowKey.Span)),
        ];
    }
}
