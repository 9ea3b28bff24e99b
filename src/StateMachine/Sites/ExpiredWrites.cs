using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Revives the writes of a shared row that expired at one site while another site kept the row alive. This is a step of
/// every merge of such a row, before the versions are compared. Without it, the merge would take the expired write for
/// replaced, and remove it at all sites despite the keep-alive.
/// </summary>
/// <remarks>
/// A row's <see cref="SharedRecord"/> identifies each write by its stamp (time and writer). A write that the record's
/// version vector (<c>Seen</c>) covers is in one of four states:
/// <code>
/// live              it is in the row
/// expired           it is not in the row, but the record still lists its stamp and deadline
/// expired last      it was the row's last version, and has become a tombstone with the same stamp and deadline
/// removed for good  it is neither in the row nor listed, and a merge removes it at all sites
/// </code>
/// An expired write returns if another site has a later deadline for it. Example: while the sites are cut off, a client
/// at B keeps a row alive until 10:09, and A expires it at 10:05. When B's record arrives, 10:09 is later than the
/// listed 10:05, so A restores the write. <c>SharedRecord.ReviveTombstone</c> does the same for a last version. A site
/// of an older version lists nothing, so what expires there is removed for good, and all sites end with the same rows.
/// <para>
/// There is no separate list: an expired write is a stamp that has a deadline in the record's <c>Expiries</c>, but is
/// not in its row. Code that changes a record first computes the expiries of the live writes. It then calls
/// <see cref="AfterMerge"/>, <see cref="AfterWrite"/> or <see cref="AfterExpiry"/>, which add the expired ones.
/// <c>Merged</c> is set only for a row that is merged by columns.
/// </para>
/// </remarks>
internal static class ExpiredWrites
{
    /// <summary>
    /// The maximum number of expired writes in a record. Each outage can add one to a row that stays alive. Dropping
    /// the oldest only removes that write for good.
    /// </summary>
    private const int MaximumListed = 16;

    /// <summary>The writes that have a deadline in a record, but are no longer in its row.</summary>
    public static IEnumerable<Stamp> ListedIn(SharedRecord record) =>
        CanList(record.Versions)
            ? record.Expiries.StampsWithDeadline().Where(stamp => !IsInRow(record.Versions, stamp))
            : [];

    /// <summary>
    /// Returns the row of <paramref name="record"/>, plus those of its expired writes for which
    /// <paramref name="other"/> has a later deadline.
    /// </summary>
    public static RowVersions Revive(SharedRecord record, SharedRecord other)
    {
        if (record.Expiries.IsEmpty)
        {
            return record.Versions;
        }

        var renewed = ListedIn(record).Where(write => HasLaterDeadline(other, than: record, write)).ToList();

        // The values of those writes are gone from this record, so they are taken from the other one.
        var isMergedByColumns = record.Versions.Merged is not null || other.Versions.Merged is not null;
        return isMergedByColumns
            ? ReviveBranches(record.Versions, source: other.Versions, renewed)
            : ReviveVersions(record.Versions, source: other.Versions, renewed);
    }

    /// <summary>
    /// After a merge of two records, adds the writes that stay expired: those that either record lists, unless the
    /// merge has revived them, or either record has removed them for good.
    /// </summary>
    /// <param name="expiries">The expiries of the merge's result.</param>
    public static Expiries AfterMerge(Expiries expiries, RowVersions merged, SharedRecord first, SharedRecord other)
    {
        if (first.Expiries.IsEmpty && other.Expiries.IsEmpty)
        {
            return expiries;
        }

        var expired = AllExpiredIn(first)
            .Union(AllExpiredIn(other))
            .Where(stamp =>
                !IsInRow(merged, stamp) && !IsRemovedForGood(first, stamp) && !IsRemovedForGood(other, stamp)
            );
        return AddToList(expiries, expired, first.Expiries.With(other.Expiries));
    }

    /// <summary>
    /// Keeps a record's expired writes listed after a local update. A delete, or a write that creates the row, starts
    /// with an empty list.
    /// </summary>
    public static Expiries AfterWrite(Expiries expiries, RowVersions written, SharedRecord before)
    {
        var isUpdate = written.Newest is { IsDelete: false } && before.Versions.Newest is { IsDelete: false };
        return isUpdate ? AddToList(expiries, ListedIn(before), deadlines: before.Expiries) : expiries;
    }

    /// <summary>
    /// After a local expiry, keeps the deadlines that the record had before. The writes that have just expired then
    /// have a deadline but are not in the row, which is what lists them. Live writes with a deadline are passed too,
    /// and so take up some of the <c>MaximumListed</c> places.
    /// </summary>
    /// <param name="form">The versions whose form decides whether writes can be listed.</param>
    public static Expiries AfterExpiry(Expiries expiries, SharedRecord before, RowVersions form) =>
        CanList(form) ? AddToList(expiries, before.Expiries.StampsWithDeadline(), before.Expiries) : expiries;

    private static bool HasLaterDeadline(SharedRecord record, SharedRecord than, Stamp write) =>
        record.Expiries.Of(write) is { IsTimed: true } expiry && expiry.Deadline > than.Expiries.Of(write).Deadline;

    private static RowVersions ReviveVersions(RowVersions row, RowVersions source, List<Stamp> renewed)
    {
        var versions = source.Versions.Where(version => !version.IsDelete && renewed.Contains(version.Stamp));
        return renewed.Count == 0 ? row : RowVersions.Of(row.Seen, row.Versions.Concat(versions));
    }

    // A row that is merged by columns keeps a branch for each concurrent write: the columns as that write left them.
    // Reviving a write copies its branch back.
    private static RowVersions ReviveBranches(RowVersions row, RowVersions source, List<Stamp> renewed)
    {
        if (row.Merged is not { } merged || source.Merged is not { IsBranched: true } alive)
        {
            return row;
        }

        var branches = alive.Branches.Where(branch => renewed.Contains(branch.Stamp)).ToList();
        return branches.Count == 0
            ? row
            : RowVersions.Of(MergedRow.Of(merged.Seen, merged.Last, merged.Branches.Concat(branches), merged.Sums));
    }

    // A merged row in the older form, without branches, can't restore a single write.
    private static bool CanList(RowVersions row) => row.Merged is null or { IsBranched: true };

    private static bool IsInRow(RowVersions row, Stamp write) =>
        row.Merged?.Writes.Contains(write) ?? row.Versions.Any(version => version.Stamp == write);

    /// <summary>
    /// The listed writes, plus an expired last version. A merge may drop that tombstone for a concurrent live version,
    /// and must then list its stamp.
    /// </summary>
    public static IEnumerable<Stamp> AllExpiredIn(SharedRecord record)
    {
        var newest = record.Versions.Newest;
        var hasExpiredTombstone = record.IsTombstone && record.Expiries.Of(newest!.Stamp).IsTimed;
        return hasExpiredTombstone ? ListedIn(record).Append(newest!.Stamp) : ListedIn(record);
    }

    // The record has seen the write, and keeps no expiry by which it could be revived. That is also true of a live
    // write that never expires, but AfterMerge asks only about writes that the merge has left out of the row.
    private static bool IsRemovedForGood(SharedRecord record, Stamp write) =>
        record.Versions.Seen.Has(write) && record.Expiries.Of(write).IsNever;

    // Adds the newest MaximumListed of the writes to "expiries", each with the deadline that it has in "deadlines".
    private static Expiries AddToList(Expiries expiries, IEnumerable<Stamp> writes, Expiries deadlines) =>
        writes
            .Order()
            .TakeLast(MaximumListed)
            .Aggregate(expiries, (list, write) => list.With(write, deadlines.Of(write)));
}
