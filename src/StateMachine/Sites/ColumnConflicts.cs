using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Sites;

/// <summary>Finds what merging by columns can't keep: a column or a member that two sites set, and a delete that met an update.</summary>
internal static class ColumnConflicts
{
    /// <summary>
    /// The writes of one row that lose against writes of the other, which had not seen them, each with its winner.
    /// </summary>
    public static IEnumerable<(Stamp Lost, Stamp Winner)> LostBy(MergedRow one, MergedRow other)
    {
        if (!one.IsThere)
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
                case (MergedColumn.Latest mine, MergedColumn.Latest its) when Loses(new(mine.Stamp, mine.Json ?? default), new(its.Stamp, its.Json ?? default)):
                    yield return (mine.Stamp, its.Stamp);
                    break;
                case (_, { } its) when its.Rank != column.Rank && (one.IsBranched || other.IsBranched):
                    var (lost, winner) =
                        (column.LatestUnseen(one.Seen, other.Seen), its.LatestUnseen(other.Seen, one.Seen));
                    // The time 1 is that of a default, which nobody wrote.
                    if (lost.Time > 1 && lost < winner)
                    {
                        yield return (lost, winner);
                    }

                    break;
                case (MergedColumn.Many { IsMap: true } mine, MergedColumn.Many its):
                    foreach (var (member, writes) in mine.Items)
                    {
                        if (its.Items.TryGetValue(member, out var others) && !one.Seen.Has(others.Last().Key) && Loses(writes.Last(), others.Last()))
                        {
                            yield return (writes.Last().Key, others.Last().Key);
                        }
                    }

                    break;
            }
        }

        bool Loses(KeyValuePair<Stamp, ReadOnlyMemory<byte>> mine, KeyValuePair<Stamp, ReadOnlyMemory<byte>> its) =>
            mine.Key < its.Key && !other.Seen.Has(mine.Key) && !mine.Value.Span.SequenceEqual(its.Value.Span);
    }

    /// <summary>Whether a row still has something of a write that could lose.</summary>
    public static bool Shows(MergedRow row, Stamp write) =>
        row.Last == write || row.Columns.Values.Any(column => column switch
    {
        MergedColumn.Latest latest => latest.Stamp == write,
        MergedColumn.Many { IsMap: true } map => map.Items.Values.Any(writes => writes.ContainsKey(write)),
        _ => false,
    });
}
