using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Finds the writes that lose when two sites' states of a row are merged by columns: where both set the same column or
/// map member, or a delete meets an update. The caller stores them as lost versions, so that they can still be read.
/// Two writes are concurrent if neither row's version vector (<c>Seen</c>) has the other's.
/// <para>
/// Example: eu and us concurrently update one row. If eu sets <c>name</c> and us sets <c>city</c>, both values stay,
/// and nothing loses. If both set <c>name</c> to different values, the write with the earlier stamp loses.
/// </para>
/// </summary>
internal static class ColumnConflicts
{
    /// <summary>
    /// The writes of <paramref name="one"/> that lose against concurrent writes of <paramref name="other"/>, each with
    /// its winner.
    /// </summary>
    public static IEnumerable<(Stamp Lost, Stamp Winner)> LostBy(MergedRow one, MergedRow other)
    {
        if (!one.Exists)
        {
            // This side has deleted the row, and Last is the stamp of that delete. It loses if the other side has not
            // seen it, and has a write that this side has not seen.
            if (!other.Seen.Has(one.Last) && other.Writes.Any(write => !one.Seen.Has(write)))
            {
                yield return (one.Last, other.Writes.Last(write => !one.Seen.Has(write)));
            }

            yield break;
        }

        foreach (var (name, column) in one.Columns)
        {
            switch (column, other.Columns.GetValueOrDefault(name))
            {
                // Both have a plain value: the later one wins.
                case (MergedColumn.Latest mine, MergedColumn.Latest theirs)
                    when Loses(new(mine.Stamp, mine.Json ?? default), new(theirs.Stamp, theirs.Json ?? default)):
                    yield return (mine.Stamp, theirs.Stamp);
                    break;
                // The column was dropped and added again with another merge rule, so the two sides store it in
                // different forms (Rank identifies the form). The form with the later concurrent write wins.
                case (_, { } theirs) when theirs.Rank != column.Rank && (one.IsBranched || other.IsBranched):
                    var lost = column.LatestUnseen(one.Seen, other.Seen);
                    var winner = theirs.LatestUnseen(other.Seen, one.Seen);
                    // The time 1 marks a default, which no client wrote, and 0 means that there is no concurrent write.
                    if (lost.Time > 1 && lost < winner)
                    {
                        yield return (lost, winner);
                    }

                    break;
                // A map: each member is a plain value of its own. Sums and sets merge without a loss.
                case (MergedColumn.Collection { IsMap: true } mine, MergedColumn.Collection theirs):
                    foreach (var (member, writes) in mine.Items)
                    {
                        if (
                            theirs.Items.TryGetValue(member, out var others)
                            && !one.Seen.Has(others.Last().Key)
                            && Loses(writes.Last(), others.Last())
                        )
                        {
                            yield return (writes.Last().Key, others.Last().Key);
                        }
                    }

                    break;
            }
        }

        // A write (its stamp and value) loses if it is earlier, the other row has not seen it, and the values differ.
        bool Loses(KeyValuePair<Stamp, ReadOnlyMemory<byte>> mine, KeyValuePair<Stamp, ReadOnlyMemory<byte>> theirs) =>
            mine.Key < theirs.Key && !other.Seen.Has(mine.Key) && !mine.Value.Span.SequenceEqual(theirs.Value.Span);
    }

    /// <summary>Whether a row still has a value from a write that could lose.</summary>
    public static bool HasValueFrom(MergedRow row, Stamp write) =>
        row.Last == write
        || row.Columns.Values.Any(column =>
            column switch
            {
                MergedColumn.Latest latest => latest.Stamp == write,
                MergedColumn.Collection { IsMap: true } map => map.Items.Values.Any(writes =>
                    writes.ContainsKey(write)
                ),
                _ => false,
            }
        );
}
