using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.StateMachine;
using Result = RaftCluster.Node.Features.Etcd.Messages.Compare.Types.CompareResult;
using Target = RaftCluster.Node.Features.Etcd.Messages.Compare.Types.CompareTarget;

namespace RaftCluster.Node.Features.Etcd.Rows;

/// <summary>
/// Handles the comparisons of etcd's transactions: it translates them into conditions of a log entry, or evaluates them
/// locally for a read-only transaction.
/// </summary>
internal static class Compares
{
    /// <summary>The conditions that together are equivalent to a comparison.</summary>
    public static IEnumerable<Condition> Conditions(Compare compare)
    {
        // The end is null for a comparison of one key. The cast is needed: a bare null would convert to an empty end,
        // which means no bound.
        var end = compare.RangeEnd.IsEmpty ? (ReadOnlyMemory<byte>?)null : KeyRanges.EndOf(compare.RangeEnd);
        var comparison = ComparisonOf(compare.Result);
        if (end is { IsEmpty: false } bound && compare.Key.Span.SequenceCompareTo(bound.Span) >= 0)
        {
            // The range ends at or before its start, so it has no rows, and the result is that for a missing row. If
            // that is true, no condition is needed. If it is false, emit two that contradict each other: the key must
            // be missing (0), and must exist (1).
            if (!Holds(compare, row: null))
            {
                yield return Condition.OnNumber(
                    TableNames.KeyValue,
                    compare.Key.Memory,
                    ConditionSubject.Exists,
                    Comparison.Equal,
                    0
                );
                yield return Condition.OnNumber(
                    TableNames.KeyValue,
                    compare.Key.Memory,
                    ConditionSubject.Exists,
                    Comparison.Equal,
                    1
                );
            }

            yield break;
        }

        if (compare.Target != Target.Value)
        {
            yield return Condition.OnNumber(
                TableNames.KeyValue,
                compare.Key.Memory,
                SubjectOf(compare.Target),
                comparison,
                NumberOf(compare)
            ) with
            {
                End = end,
            };
            yield break;
        }

        yield return Condition.OnValue(TableNames.KeyValue, compare.Key.Memory, comparison, compare.Value.Memory) with
        {
            End = end,
        };
        if (compare.Result == Result.NotEqual)
        {
            // In etcd, "value is not equal" is false for a missing row, so the row must also exist.
            yield return Condition.OnNumber(
                TableNames.KeyValue,
                compare.Key.Memory,
                ConditionSubject.Exists,
                Comparison.Equal,
                1
            ) with
            {
                End = end,
            };
        }
    }

    /// <summary>
    /// Whether a comparison holds in a read view. It yields its thread to other long reads when its time slice
    /// (<paramref name="pace"/>) is used up.
    /// </summary>
    public static async ValueTask<bool> HoldsAsync(
        IRowReader rows,
        Compare compare,
        Pace pace,
        CancellationToken aborted
    )
    {
        if (pace.IsLate)
        {
            await pace.YieldAsync(aborted);
        }

        var revision = rows.Position.Revision;
        if (compare.RangeEnd.IsEmpty)
        {
            return Holds(compare, rows.Get(TableNames.KeyValue, compare.Key.Span, revision));
        }

        var isAny = false;
        foreach (var row in rows.Range(TableNames.KeyValue, KeyRanges.Of(compare.Key, compare.RangeEnd), revision))
        {
            isAny = true;
            if (!Holds(compare, row))
            {
                return false;
            }

            if (pace.ShouldYield)
            {
                await pace.YieldAsync(heldBytes: row.Key.Length + row.Value.Length, aborted);
            }
        }

        // A range without rows is compared like a missing row.
        return isAny || Holds(compare, row: null);
    }

    /// <summary>
    /// Evaluates a comparison for one row. For a missing row (null), every comparison of the value is false, and all
    /// numbers are 0.
    /// </summary>
    private static bool Holds(Compare compare, Row? row) =>
        compare.Target == Target.Value
            ? row is not null
                && Comparisons.Holds(row.Value.Span.SequenceCompareTo(compare.Value.Span), ComparisonOf(compare.Result))
            : Comparisons.Holds(
                NumberOf(compare.Target, row).CompareTo(NumberOf(compare)),
                ComparisonOf(compare.Result)
            );

    private static long NumberOf(Target target, Row? row) =>
        (target, row) switch
        {
            (_, null) => 0,
            (Target.Version, _) => row.Version,
            (Target.Create, _) => row.Created,
            (Target.Mod, _) => row.Revision,
            _ => row.Lease,
        };

    private static long NumberOf(Compare compare) =>
        compare.Target switch
        {
            Target.Version => compare.Version,
            Target.Create => compare.CreateRevision,
            Target.Mod => compare.ModRevision,
            _ => compare.Lease,
        };

    private static ConditionSubject SubjectOf(Target target) =>
        target switch
        {
            Target.Version => ConditionSubject.Version,
            Target.Create => ConditionSubject.Created,
            Target.Mod => ConditionSubject.Revision,
            _ => ConditionSubject.Lease,
        };

    private static Comparison ComparisonOf(Result result) =>
        result switch
        {
            Result.Greater => Comparison.Greater,
            Result.Less => Comparison.Less,
            Result.NotEqual => Comparison.NotEqual,
            _ => Comparison.Equal,
        };
}
