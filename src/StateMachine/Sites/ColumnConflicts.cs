using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Finds the writes that lose when two rows are merged by columns: where two sites set the same column or map member,
/// or a delete meets an update. They are kept as lost versions.
/// </summary>
internal static class ColumnConflicts
{
    /// <summary>The writes of one row that lose against concurrent writes of the other, each with its winner.</summary>
    public static IEnumerable<(Stamp Lost, Stamp Winner)> LostBy(MergedRow one, MergedRow other)
    {
        if (!one.Exists)
        {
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
                case (MergedColumn.Latest mine, MergedColumn.Latest theirs)
                    when Loses(new(mine.Stamp, mine.Json ?? default), new(theirs.Stamp, theirs.Json ?? default)):
                    yield return (mine.Stamp, theirs.Stamp);
                    break;
                case (_, { } theirs) when theirs.Rank != column.Rank && (one.IsBranched || other.IsBranched):
                    var lost = column.LatestUnseen(one.Seen, other.Seen);
                    var winner = theirs.LatestUnseen(other.Seen, one.Seen);
                    // The time 1 marks a default, which no client wrote.
                    if (lost.Time > 1 && lost < winner)
                    {
                        yield return (lost, winner);
                    }

                    break;
                case (MergedColumn.Many { IsMap: true } mine, MergedColumn.Many theirs):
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
                MergedColumn.Many { IsMap: true } map => map.Items.Values.Any(writes => writes.ContainsKey(write)),
                _ => false,
            }
        );
}
