using System.Collections.Immutable;

namespace RaftCluster.StateMachine;

/// <summary>
/// Evaluates all range conditions of a transaction in one scan of their rows. Such a condition must hold for every row
/// from its <c>Key</c> up to its <c>End</c>, which is empty for no bound, and null in a condition on one row. A short
/// request can name the same rows in hundreds of conditions, and every write of the cluster waits while they are
/// evaluated.
/// </summary>
/// <remarks>All conditions, the nested ones too, see the rows as they are before the first operation.</remarks>
internal sealed class RangeConditions
{
    private readonly List<Condition> _conditions;
    private readonly IRowLookup _rows;

    /// <summary>
    /// Whether each condition holds for all of its rows so far. A condition that has met no row has no entry.
    /// </summary>
    private Dictionary<Condition, bool>? _holds;

    private RangeConditions(List<Condition> conditions, IRowLookup rows)
    {
        _conditions = conditions;
        _rows = rows;
    }

    /// <summary>
    /// Collects a transaction's range conditions; null if it has fewer than two, because then no scan can be shared.
    /// </summary>
    public static RangeConditions? Of(Transaction transaction, IRowLookup rows)
    {
        List<Condition>? found = null;
        Collect(transaction.If, transaction.Then, transaction.Else, ref found);
        return found is { Count: > 1 } ? new RangeConditions(found, rows) : null;
    }

    /// <summary>Whether one of the conditions is true. The first call evaluates them all.</summary>
    public bool IsTrue(Condition condition)
    {
        _holds ??= DecideAll();

        // A range without rows is tested like one absent row.
        return _holds.TryGetValue(condition, out var holds)
            ? holds
            : ConditionEvaluation.IsTrue(condition with { End = null }, _rows);
    }

    private static void Collect(
        ImmutableArray<Condition> conditions,
        ImmutableArray<Operation> then,
        ImmutableArray<Operation> otherwise,
        ref List<Condition>? found
    )
    {
        foreach (var condition in conditions)
        {
            if (condition.End is not null)
            {
                (found ??= []).Add(condition);
            }
        }

        Collect(then, ref found);
        Collect(otherwise, ref found);
    }

    /// <summary>Adds the range conditions of a branch's nested transactions.</summary>
    private static void Collect(ImmutableArray<Operation> branch, ref List<Condition>? found)
    {
        foreach (var operation in branch)
        {
            if (operation is Operation.Choose choose)
            {
                Collect(choose.If, choose.Then, choose.Else, ref found);
            }
        }
    }

    private static bool Covers(Condition condition, ReadOnlySpan<byte> key)
    {
        var end = condition.End!.Value.Span;
        return condition.Key.Span.SequenceCompareTo(key) <= 0 && (end.IsEmpty || key.SequenceCompareTo(end) < 0);
    }

    /// <summary>The first keys and the ends of some conditions' ranges, in ascending order.</summary>
    private static List<ReadOnlyMemory<byte>> SortedBoundsOf(IGrouping<string, Condition> conditions)
    {
        var bounds = conditions
            .Select(static condition => condition.End!.Value)
            .Where(static end => !end.IsEmpty)
            .Concat(conditions.Select(static condition => condition.Key))
            .ToList();
        bounds.Sort(static (left, right) => left.Span.SequenceCompareTo(right.Span));
        return bounds;
    }

    /// <summary>
    /// Evaluates all conditions. It splits each table at the bounds of its conditions, so that the same conditions
    /// apply to all rows of a segment, and scans each segment once.
    /// </summary>
    /// <remarks>For example, the ranges a..m and f..z give the segments a..f, f..m, m..z, and one from z on.</remarks>
    private Dictionary<Condition, bool> DecideAll()
    {
        var holds = new Dictionary<Condition, bool>(ReferenceEqualityComparer.Instance);
        foreach (var table in _conditions.GroupBy(static condition => condition.Table, StringComparer.Ordinal))
        {
            var bounds = SortedBoundsOf(table);
            for (var index = 0; index < bounds.Count; index++)
            {
                // The last segment has no end. A bound that occurs twice gives an empty segment.
                var isLast = index == bounds.Count - 1;
                var segment = new KeyRange(bounds[index], isLast ? default : bounds[index + 1]);
                if (!isLast && segment.Start.Span.SequenceEqual(segment.End.Span))
                {
                    continue;
                }

                // A condition that has failed in an earlier segment is decided.
                var undecided = table.Where(condition =>
                    Covers(condition, segment.Start.Span) && holds.GetValueOrDefault(condition, defaultValue: true)
                );
                Decide(table.Key, segment, [.. undecided], holds);
            }
        }

        return holds;
    }

    /// <summary>
    /// Tests the conditions on each row of a segment, and records the results in <paramref name="holds"/>. The scan
    /// stops once all have failed.
    /// </summary>
    private void Decide(string table, KeyRange segment, List<Condition> undecided, Dictionary<Condition, bool> holds)
    {
        if (undecided.Count == 0)
        {
            return;
        }

        var hasRows = false;
        foreach (var row in _rows.Scan(table, segment, withValues: undecided.Exists(ConditionEvaluation.ReadsValue)))
        {
            hasRows = true;
            for (var at = undecided.Count - 1; at >= 0; at--)
            {
                if (!ConditionEvaluation.IsTrueOf(undecided[at], row))
                {
                    holds[undecided[at]] = false;
                    undecided.RemoveAt(at);
                }
            }

            if (undecided.Count == 0)
            {
                return;
            }
        }

        // The remaining conditions have held for every row. A segment without rows says nothing about them.
        if (hasRows)
        {
            undecided.ForEach(condition => holds[condition] = true);
        }
    }
}
