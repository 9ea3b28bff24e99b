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
        var key = compare.Key.Memory;
        // The end is null for a comparison of one key. The cast is needed: a bare null would convert to an empty end,
        // which means no bound.
        var end = compare.RangeEnd.IsEmpty ? (ReadOnlyMemory<byte>?)null : KeyRanges.EndOf(compare.RangeEnd);
        var isEmptyRange = end is { IsEmpty: false } bound && compare.Key.Span.SequenceCompareTo(bound.Span) >= 0;
        if (isEmptyRange)
        {
            // The result is that for a missing row. If that is true, no condition is needed. If it is false, two
            // conditions that contradict each other express that.
            if (!Holds(compare, row: null))
            {
                yield return OnExistence(key, exists: false);
                yield return OnExistence(key, exists: true);
            }

            yield break;
        }

        var comparison = ComparisonOf(compare.Result);
        var condition =
            compare.Target == Target.Value
                ? Condition.OnValue(TableNames.KeyValue, key, comparison, compare.Value.Memory)
                : Condition.OnNumber(
                    TableNames.KeyValue,
                    key,
                    SubjectOf(compare.Target),
                    comparison,
                    NumberOf(compare)
                );
        yield return condition with
        {
            End = end,
        };

        if (compare.Target == Target.Value && compare.Result == Result.NotEqual)
        {
            // In etcd, "value is not equal" is false for a missing row, so the row must also exist.
            yield return OnExistence(key, exists: true) with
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

        var hasRows = false;
        foreach (var row in rows.Range(TableNames.KeyValue, KeyRanges.Of(compare.Key, compare.RangeEnd), revision))
        {
            hasRows = true;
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
        return hasRows || Holds(compare, row: null);
    }

    /// <summary>
    /// Evaluates a comparison for one row. For a missing row (null), every comparison of the value is false, and all
    /// numbers are 0.
    /// </summary>
    private static bool Holds(Compare compare, Row? row)
    {
        var comparison = ComparisonOf(compare.Result);
        if (compare.Target == Target.Value)
        {
            return row is not null
                && Comparisons.Holds(row.Value.Span.SequenceCompareTo(compare.Value.Span), comparison);
        }

        return Comparisons.Holds(NumberOf(compare.Target, row).CompareTo(NumberOf(compare)), comparison);
    }

    private static Condition OnExistence(ReadOnlyMemory<byte> key, bool exists) =>
        Condition.OnNumber(TableNames.KeyValue, key, ConditionSubject.Exists, Comparison.Equal, exists ? 1 : 0);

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
