using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Stores the versions of one shared row that lost a conflict, in <c>$conflicts</c>, so that they can still be read.
/// Otherwise a conflict would destroy an acknowledged write without a trace. <c>RowMerge</c> reports the losses of a
/// merge here, and <c>EntryApplication</c> those that another site sends.
/// </summary>
/// <remarks>
/// A loss can turn out to be none. Example: while the sites are cut off, site B writes b1 and then b2 to a row, and A
/// later writes a1. At A, b1 arrives, loses to a1, and is stored. Then b2 arrives and loses too. But B had itself
/// replaced b1, so only b2 is a real loss. To tell that, a lost version records its winners: the writes that it lost
/// to, here a1. <c>DropReplaced</c> removes it when a write replaces it that had seen none of its winners.
/// <para>
/// <c>Seen</c> is a row's version vector: for each origin (writer id), the time (<c>Number</c>) of its last write. A
/// lost version is read as a record with only that version, its <c>Newest</c>.
/// </para>
/// </remarks>
internal readonly struct RowLosses(Overlay rows, SharedTables shared, SharedTable table, ReadOnlyMemory<byte> key)
{
    /// <summary>Stores a version that lost, here or at another site.</summary>
    /// <param name="winners">The writes that it lost to; null when they are unknown.</param>
    /// <param name="copiedFrom">If it came in a full copy of the table, the sending site's id; otherwise 0.</param>
    public void Store(RowVersion lost, VersionVector? winners = null, ulong copiedFrom = 0)
    {
        if (!shared.Rules.TracksWinners)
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

        if (winners is not null)
        {
            AddWinners(lost.Stamp, winners);
        }
    }

    /// <summary>Records that a version which is stored already has lost to further writes.</summary>
    private void AddWinners(Stamp lost, VersionVector winners)
    {
        if (rows.Find(SystemTables.Conflicts, KeyOf(lost)) is not { } row)
        {
            return;
        }

        var stored = ConflictRecord.Read(row.Value);
        // The result is null if there is no new winner.
        if (ConflictRecord.AddWinners(stored, winners) is { } allWinners)
        {
            var record = ConflictRecord.Lost(key, stored.Versions.Newest!, rows.Time, allWinners);
            rows.Put(SystemTables.Conflicts, KeyOf(lost), SystemTables.ContentType, record);
        }
    }

    /// <summary>
    /// Stores a version that has just lost at another site. It is skipped if the local row has seen it and has since
    /// replaced it, so that a lost version that was dropped here does not return.
    /// </summary>
    /// <param name="sender">The id of the site that sent it.</param>
    public void StoreFromRemote(SharedRecord received, ulong sender)
    {
        var lost = received.Versions.Newest!;
        var winners = ConflictRecord.WinnersOf(received);
        var isReplacedHere = IsReplacedHere(lost.Stamp, winners);

        // In a table that merges by columns, a real loss can look replaced. Say B's writes b1 and b2 both lose in one
        // merge here. Only b2 is stored, and b1 then looks replaced. So in such a table, a loss is always stored if the
        // sender has written that version itself.
        var mustBelieveSender = IsWrittenBy(lost, sender) && table.MergesByColumns;

        // If the version is stored already, nothing can return, and Store only adds its further winners.
        if (mustBelieveSender || IsStored(lost.Stamp) || !isReplacedHere)
        {
            Store(lost, winners);
        }
    }

    /// <summary>Whether the local row has seen a write, and has since replaced or deleted it.</summary>
    private bool IsReplacedHere(Stamp write, VersionVector winners)
    {
        var stored = rows.Find(SystemTables.Versions, SharedRows.RecordKeyOf(table.Name, key.Span));
        var local = SharedRows.Of(key, stored?.Value, rows.Find(table.Name, key.Span)?.Value, table.BaseOrigin);
        var forgotten = table.Forgotten(rows);
        if (local.Versions.Newest is not null)
        {
            return HasReplaced(local, write);
        }

        // The row has no record here, but its tombstone may have been removed. The table's vector "forgotten" covers
        // all such deletes. If it lacks a winner, as a restored site's write, the conflict is new, and must be stored.
        return forgotten.Has(write) && forgotten.Covers(winners);
    }

    private bool IsStored(Stamp lost) => rows.GetMetadata(SystemTables.Conflicts, KeyOf(lost)).Exists;

    // Whether a site wrote a version. A site's stamps have different origins in
    // different tables, so only the half that identifies its name is compared.
    private bool IsWrittenBy(RowVersion version, ulong site) =>
        shared.Rules.HasOriginPerSharing
            ? SiteNames.AreOfOneSite(version.Stamp.Origin, site)
            : version.Stamp.Origin == site;

    /// <summary>
    /// Drops the lost versions that the writer of <paramref name="remote"/> replaced before it knew that they lost.
    /// </summary>
    /// <param name="losesAgain">
    /// Only for a row that is merged by columns. It returns whether a later write of the same origin loses in this
    /// merge too. That one is stored with the complete row, so the earlier one need not be kept.
    /// </param>
    public void DropReplaced(RowVersions local, SharedRecord remote, Func<Stamp, bool>? losesAgain = null)
    {
        foreach (var lost in FindReplaceable(local, remote.Versions))
        {
            var stamp = lost.Versions.Newest!.Stamp;

            var wroteBeforeConflict = HasSeenNoWinner(remote.Versions.Seen, lost);
            if (wroteBeforeConflict && (HasReplaced(remote, stamp) || losesAgain?.Invoke(stamp) == true))
            {
                Drop(stamp);
            }
        }
    }

    /// <summary>
    /// Whether a writer is known to have seen none of the writes that a version lost to. That is unknown for a version
    /// without recorded winners, so such a version is never dropped.
    /// </summary>
    private bool HasSeenNoWinner(VersionVector writerSeen, SharedRecord lost)
    {
        var winners = ConflictRecord.WinnersOf(lost).Origins;
        if (winners.IsEmpty)
        {
            return false;
        }

        // A site's old origins are removed (folded) from vectors, unless the table merges by columns. A winner's entry
        // may then be gone, so MayHaveSeen also accepts any later write of the winner's site.
        var mayBeFolded = shared.Rules.FoldsOrigins && !table.MergesByColumns;
        var stamps = winners.Select(static winner => Stamp.At(winner.Number, winner.Origin));
        return !stamps.Any(winner =>
            mayBeFolded ? EndedOrigins.MayHaveSeen(writerSeen, winner) : writerSeen.Has(winner)
        );
    }

    public void Drop(Stamp stamp) => rows.Delete(SystemTables.Conflicts, KeyOf(stamp));

    /// <summary>Whether a row has seen a write, and no longer has anything of it.</summary>
    /// <remarks>
    /// A write that has only expired there does not count, because no writer has replaced it, and it may be revived.
    /// </remarks>
    private bool HasReplaced(SharedRecord row, Stamp write)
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

        var isGone = row.Versions.Versions.All(version => version.Stamp != write);
        return isGone && !(shared.Rules.RevivesExpiredWrites && ExpiredWrites.ListedIn(row).Contains(write));
    }

    private byte[] KeyOf(Stamp stamp) => SharedRows.LostVersionKeyOf(table.Name, key.Span, stamp);

    /// <summary>
    /// The stored lost versions that an incoming write may have replaced. Instead of scanning all of them, this looks
    /// up the last write of each origin in the local version vector and in the incoming one.
    /// </summary>
    /// <remarks>
    /// Example: B's write at time 5 has lost here. If B replaces it at time 7, the local vector still has {B: 5}, which
    /// finds it. If C replaces it, the incoming vector has {B: 5}, which finds it even if the local one has moved on.
    /// </remarks>
    private List<SharedRecord> FindReplaceable(RowVersions local, RowVersions remote)
    {
        var candidates = new List<Row?>();
        // Take only the incoming entries that are older than the local ones. An equal one would repeat a lookup, and a
        // newer one is a write that has not been here, and so can't have lost here.
        var olderRemoteEntries = remote.Seen.Origins.Where(entry =>
            HasLaterWrite(local.Seen, entry.Origin, entry.Number)
        );
        foreach (var (origin, time) in local.Seen.Origins.Concat(olderRemoteEntries))
        {
            candidates.Add(rows.Find(SystemTables.Conflicts, KeyOf(Stamp.At(time, origin))));
        }

        // With merged columns, the origin may have written other columns since, so that neither vector has the lost
        // version's time any more.
        if (table.MergesByColumns)
        {
            candidates.Add(FindLatestLoss());
        }

        return LostVersionsOf(key, candidates);
    }

    private static bool HasLaterWrite(VersionVector seen, ulong origin, long time) =>
        seen.Has(Stamp.At(time + 1, origin));

    /// <summary>
    /// The last row of <c>$conflicts</c> whose key starts like those of this row's lost versions, which are ordered by
    /// time. It may belong to another row, whose key starts with this row's key.
    /// </summary>
    private Row? FindLatestLoss()
    {
        var losses = KeyRange.Prefix((byte[])[.. SharedRows.RecordKeyOf(table.Name, key.Span), 0]);
        return rows.Scan(SystemTables.Conflicts, losses, descending: true).FirstOrDefault();
    }

    /// <summary>
    /// Decodes rows of <c>$conflicts</c>. It skips those of other rows, and the markers of open conflicts, which have
    /// no version.
    /// </summary>
    private static List<SharedRecord> LostVersionsOf(ReadOnlyMemory<byte> rowKey, List<Row?> candidates) =>
        [
            .. candidates
                .OfType<Row>()
                .Select(static row => ConflictRecord.Read(row.Value))
                .Where(record => record.Versions.Newest is not null && record.Key.Span.SequenceEqual(rowKey.Span)),
        ];
}
