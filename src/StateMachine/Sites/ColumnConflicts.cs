using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Finds the writes that lose when two sites' states of a row are merged by columns: where both set the same column or
/// map member, or a delete meets an update. <c>RowMerge</c> calls <c>LostBy</c> once for each side, and stores the
/// results as lost versions. Two writes are concurrent if neither row's version vector (<c>Seen</c>) has the other's. A
/// row's <c>Writes</c> are the stamps of its live concurrent writes.
/// <para>
/// Example: sites A and B concurrently update one row. If A sets <c>name</c> and B sets <c>city</c>, both values stay,
/// and nothing loses. If both set <c>name</c> to different values, the write with the earlier stamp loses.
/// </para>
/// </summary>
internal static class ColumnConflicts
{
    /// <summary>
    /// The writes of <paramref name="side"/> that lose against concurrent writes of <paramref name="otherSide"/>, each
    /// with its winner.
    /// </summary>
    public static IEnumerable<(Stamp Lost, Stamp Winner)> LostBy(MergedRow side, MergedRow otherSide)
    {
        if (!side.Exists)
        {
            // This side has deleted the row, so its last write (Last) is the delete.
            if (FindWinnerOverDelete(side, otherSide) is { } update)
            {
                yield return (side.Last, update);
            }

            yield break;
        }

        foreach (var (name, column) in side.Columns)
        {
            switch (column, otherSide.Columns.GetValueOrDefault(name))
            {
                // Two plain values: the later one wins. A removed column has no JSON, and counts as empty.
                case (MergedColumn.Latest own, MergedColumn.Latest rival):
                    if (Loses(own.Stamp, own.Json ?? default, rival.Stamp, rival.Json ?? default, otherSide))
                    {
                        yield return (own.Stamp, rival.Stamp);
                    }

                    break;
                // Rare: the sides store the column by different merge rules, and only one of the two can stay.
                case (_, { } rival) when HaveCompetingForms(column, rival, side, otherSide):
                    if (FindLossOfForm(column, rival, side, otherSide) is { } loss)
                    {
                        yield return loss;
                    }

                    break;
                // Two maps: each member is a plain value of its own. Sums and sets merge without a loss.
                case (MergedColumn.Collection { IsMap: true } map, MergedColumn.Collection rivalMap):
                    foreach (var (member, rivalMember) in map.Items.Differences(rivalMap.Items))
                    {
                        if (FindLossOfMember(member, rivalMember, side, otherSide) is { } memberLoss)
                        {
                            yield return memberLoss;
                        }
                    }

                    break;
            }
        }
    }

    /// <summary>
    /// Whether a write is the row's last one, or still has a plain value or a member of a map in it. Sums and sets are
    /// ignored, because they merge without a loss.
    /// </summary>
    public static bool HasValueFrom(MergedRow row, Stamp write) =>
        row.Last == write
        || row.Columns.Values.Any(column =>
            column switch
            {
                MergedColumn.Latest latest => latest.Stamp == write,
                MergedColumn.Collection { IsMap: true } map => map
                    .Items.SelectMany(static item => item.Writes)
                    .Any(memberWrite => memberWrite.Key == write),
                _ => false,
            }
        );

    /// <summary>
    /// An update beats a concurrent delete. Returns the other side's latest write that the delete had not seen; null if
    /// there is none, or if the other side knew of the delete.
    /// </summary>
    private static Stamp? FindWinnerOverDelete(MergedRow deleted, MergedRow otherSide)
    {
        var delete = deleted.Last;
        if (otherSide.Seen.Has(delete) || otherSide.Writes.All(write => deleted.Seen.Has(write)))
        {
            return null;
        }

        return otherSide.Writes.Last(write => !deleted.Seen.Has(write));
    }

    /// <summary>
    /// Whether the sides store a column in different forms (plain value, sum, set or map; <c>Rank</c> identifies it),
    /// because it was dropped and added again with another merge rule. Forms compete by their writes only in the newer
    /// encoding of rows, which has a branch for each concurrent write.
    /// </summary>
    private static bool HaveCompetingForms(MergedColumn own, MergedColumn rival, MergedRow side, MergedRow otherSide) =>
        rival.Rank != own.Rank && (side.IsBranched || otherSide.IsBranched);

    /// <summary>Of two forms, the one with the later concurrent write wins. Null unless this side's loses.</summary>
    /// <remarks>
    /// Example: this side adds to a sum at time 7. The other side still knows the column's old rule, and writes a plain
    /// value at time 9. Neither has seen the other's write, so the write at 7 loses to that at 9.
    /// </remarks>
    private static (Stamp Lost, Stamp Winner)? FindLossOfForm(
        MergedColumn own,
        MergedColumn rival,
        MergedRow side,
        MergedRow otherSide
    )
    {
        // Each side's latest write of the column that the other side has not seen; the time 0 if there is none.
        var ownWrite = own.LatestUnseen(side.Seen, otherSide.Seen);
        var rivalWrite = rival.LatestUnseen(otherSide.Seen, side.Seen);

        // A column's default has the time BeforeWrites (1). No client has written it, so it is no loss.
        var isClientsWrite = ownWrite.Time > MergedEdit.BeforeWrites;
        if (isClientsWrite && ownWrite < rivalWrite)
        {
            return (ownWrite, rivalWrite);
        }

        return null;
    }

    /// <summary>Compares the last writes of a map's member. A member is null on a side that lacks it.</summary>
    private static (Stamp Lost, Stamp Winner)? FindLossOfMember(
        Item? member,
        Item? rivalMember,
        MergedRow side,
        MergedRow otherSide
    )
    {
        if (member is null || rivalMember is null)
        {
            return null;
        }

        var (ownWrite, ownValue) = member.Value.LastWrite;
        var (rivalWrite, rivalValue) = rivalMember.Value.LastWrite;
        // A later write that this side has seen and no longer has was removed from the map, so it beats nothing.
        if (!side.Seen.Has(rivalWrite) && Loses(ownWrite, ownValue, rivalWrite, rivalValue, otherSide))
        {
            return (ownWrite, rivalWrite);
        }

        return null;
    }

    /// <summary>A write loses if it is earlier, the other side has not seen it, and the values differ.</summary>
    private static bool Loses(
        Stamp ownWrite,
        ReadOnlyMemory<byte> ownValue,
        Stamp rivalWrite,
        ReadOnlyMemory<byte> rivalValue,
        MergedRow otherSide
    ) => ownWrite < rivalWrite && !otherSide.Seen.Has(ownWrite) && !ownValue.Span.SequenceEqual(rivalValue.Span);
}
