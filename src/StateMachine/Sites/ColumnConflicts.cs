using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Finds the writes that lose when two sites' states of a row are merged by columns: where both set the same column or
/// map member, or a delete meets an update. The caller stores them as lost versions, so that they can still be read.
/// Two writes are concurrent if neither row's version vector (<c>Seen</c>) has the other's.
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
            // This side has deleted the row. An update beats a concurrent delete.
            // The delete loses to the other side's latest write that it had not seen, unless that side knew of it.
            var delete = side.Last;
            if (!otherSide.Seen.Has(delete) && otherSide.Writes.Any(write => !side.Seen.Has(write)))
            {
                yield return (delete, otherSide.Writes.Last(write => !side.Seen.Has(write)));
            }

            yield break;
        }

        foreach (var (name, column) in side.Columns)
        {
            switch (column, otherSide.Columns.GetValueOrDefault(name))
            {
                // Both have a plain value: the later one wins. A removed column has no JSON, and counts as empty.
                case (MergedColumn.Latest value, MergedColumn.Latest rival)
                    when Loses(new(value.Stamp, value.Json ?? default), new(rival.Stamp, rival.Json ?? default)):
                    yield return (value.Stamp, rival.Stamp);
                    break;
                // The column was dropped and added again with another merge rule, so the two sides store it in
                // different forms (Rank identifies the form). The form with the later concurrent write wins, but only
                // in rows of the newer encoding, which keeps a branch for each concurrent write.
                case (_, { } rival) when rival.Rank != column.Rank && (side.IsBranched || otherSide.IsBranched):
                    // For each side: its latest write of the column that the other side has not seen.
                    var lost = column.LatestUnseen(side.Seen, otherSide.Seen);
                    var winner = rival.LatestUnseen(otherSide.Seen, side.Seen);
                    // A time up to BeforeWrites is that of a default, which no client wrote, or means that there is no
                    // such write. Nothing is lost then.
                    if (lost.Time > MergedEdit.BeforeWrites && lost < winner)
                    {
                        yield return (lost, winner);
                    }

                    break;
                // A map: each member is a plain value of its own. Sums and sets merge without a loss.
                case (MergedColumn.Collection { IsMap: true } map, MergedColumn.Collection rivalMap):
                    foreach (var members in map.Items.Differences(rivalMap.Items))
                    {
                        if (
                            members is ({ LastWrite: var write }, { LastWrite: var rivalWrite })
                            && !side.Seen.Has(rivalWrite.Key)
                            && Loses(write, rivalWrite)
                        )
                        {
                            yield return (write.Key, rivalWrite.Key);
                        }
                    }

                    break;
            }
        }

        // A write (its stamp and value) loses if it is earlier, the other side has not seen it, and the values differ.
        bool Loses(KeyValuePair<Stamp, ReadOnlyMemory<byte>> own, KeyValuePair<Stamp, ReadOnlyMemory<byte>> other) =>
            own.Key < other.Key && !otherSide.Seen.Has(own.Key) && !own.Value.Span.SequenceEqual(other.Value.Span);
    }

    /// <summary>Whether a row still has a value from a write that could lose.</summary>
    public static bool HasValueFrom(MergedRow row, Stamp write) =>
        row.Last == write
        || row.Columns.Values.Any(column =>
            column switch
            {
                MergedColumn.Latest latest => latest.Stamp == write,
                MergedColumn.Collection { IsMap: true } map => map
                    .Items.SelectMany(static item => item.Writes)
                    .Any(one => one.Key == write),
                _ => false,
            }
        );
}
