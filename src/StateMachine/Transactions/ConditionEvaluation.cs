using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine;

/// <summary>
/// Evaluates the conditions of a transaction against rows. A condition tests one row, or with an <c>End</c> every row
/// of a range. Its subject says what is compared: the row's value, or its metadata such as the revision.
/// </summary>
internal static class ConditionEvaluation
{
    /// <summary>Whether all of some conditions are true.</summary>
    /// <param name="ranges">Evaluates the conditions on ranges together; null to scan for each.</param>
    public static bool AreTrue(ImmutableArray<Condition> conditions, IRowLookup rows, RangeConditions? ranges)
    {
        for (var rest = conditions.AsSpan(); rest is [var first, ..]; )
        {
            var columns = CountColumnsOfOneRow(rest);
            var holds =
                columns > 1 ? HasColumns(rest[..columns], rows.Find(first.Table, first.Key.Span))
                : ranges is null || first.End is null ? IsTrue(first, rows)
                : ranges.IsTrue(first);
            if (!holds)
            {
                return false;
            }

            rest = rest[Math.Max(1, columns)..];
        }

        return true;
    }

    /// <summary>
    /// How many leading conditions compare columns of the same row, which is then parsed only once. One that may walk
    /// the whole column is not among them, so that the limit on parsed bytes counts it.
    /// </summary>
    public static int CountColumnsOfOneRow(ReadOnlySpan<Condition> conditions)
    {
        var count = 0;
        while (
            count < conditions.Length
            && conditions[count] is { End: null, Subject: ConditionSubject.Column or ConditionSubject.ColumnOr } next
            && !next.Comparison.IsColumnOnly()
            && next.Table == conditions[0].Table
            && next.Key.Span.SequenceEqual(conditions[0].Key.Span)
        )
        {
            count++;
        }

        return count;
    }

    /// <summary>Whether one condition is true. It reads the row or the range that the condition names.</summary>
    public static bool IsTrue(Condition condition, IRowLookup rows)
    {
        if (condition.End is { } end)
        {
            return IsTrueOfRange(condition, new KeyRange(condition.Key, end), rows);
        }

        var table = condition.Table;
        var key = condition.Key;
        return condition.Subject switch
        {
            ConditionSubject.Value => HasValue(condition, rows.Find(table, key.Span)),
            ConditionSubject.Amount => HasAmount(condition, rows.Find(table, key.Span)),
            ConditionSubject.Column or ConditionSubject.ColumnOr => HasColumns([condition], rows.Find(table, key.Span)),
            _ => IsTrueOfMetadata(condition, rows.GetMetadata(table, key.Span)),
        };
    }

    /// <summary>Whether a condition is true of one row of its range.</summary>
    public static bool IsTrueOf(Condition condition, Row row) =>
        condition.Subject switch
        {
            ConditionSubject.Value => HasValue(condition, row),
            ConditionSubject.Amount => HasAmount(condition, row),
            ConditionSubject.Column or ConditionSubject.ColumnOr => HasColumns([condition], row),
            _ => IsTrueOfMetadata(condition, new RowMetadata(row.Revision, row.Created, row.Version, row.Lease)),
        };

    /// <summary>Whether a condition needs the row's value, and not only its metadata.</summary>
    public static bool ReadsValue(Condition condition) =>
        condition.Subject
            is ConditionSubject.Value
                or ConditionSubject.Amount
                or ConditionSubject.Column
                or ConditionSubject.ColumnOr;

    /// <summary>Whether a condition holds for every row of a range.</summary>
    private static bool IsTrueOfRange(Condition condition, KeyRange keys, IRowLookup rows)
    {
        var hasRows = false;
        foreach (var row in rows.Scan(condition.Table, keys, withValues: false))
        {
            hasRows = true;
            // The scan returns no values, so a condition on the value looks the row up again.
            var holds = ReadsValue(condition)
                ? IsTrue(condition with { Key = row.Key, End = null }, rows)
                : IsTrueOf(condition, row);
            if (!holds)
            {
                return false;
            }
        }

        // An empty range is tested like an absent row, for which its first key serves.
        return hasRows || IsTrue(condition with { End = null }, rows);
    }

    private static bool IsTrueOfMetadata(Condition condition, RowMetadata metadata)
    {
        return condition.Subject switch
        {
            ConditionSubject.Revision => Holds(metadata.Revision, condition),
            ConditionSubject.Version => Holds(metadata.Version, condition),
            ConditionSubject.Created => Holds(metadata.Created, condition),
            ConditionSubject.Exists => Holds(metadata.Exists ? 1 : 0, condition),
            ConditionSubject.Lease => Holds(metadata.Lease, condition),
            ConditionSubject.RevisionIn => HasRevisionIn(metadata, condition.Operand.Span)
                == (condition.Comparison == Comparison.Equal),
            _ => throw Expect.Unhandled(condition.Subject),
        };
    }

    private static bool Holds(long found, Condition condition) =>
        Comparisons.Holds(found.CompareTo(condition.Number), condition.Comparison);

    /// <summary>Whether the row exists, and its revision is in a list of little-endian 64-bit numbers.</summary>
    private static bool HasRevisionIn(in RowMetadata metadata, ReadOnlySpan<byte> revisions)
    {
        for (; metadata.Exists && !revisions.IsEmpty; revisions = revisions[sizeof(long)..])
        {
            if (BinaryPrimitives.ReadInt64LittleEndian(revisions) == metadata.Revision)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>
    /// Compares the row's bytes. An absent row equals nothing and has no order, so only "not equal" holds.
    /// </summary>
    private static bool HasValue(Condition condition, Row? row) =>
        row is null
            ? condition.Comparison == Comparison.NotEqual
            : Comparisons.Holds(row.Value.Span.SequenceCompareTo(condition.Operand.Span), condition.Comparison);

    /// <summary>
    /// Compares the row's value as a decimal number. An absent row counts as 0. For a value that is no number, only
    /// "not equal" holds.
    /// </summary>
    private static bool HasAmount(Condition condition, Row? row)
    {
        Expect.That(
            DecimalText.TryParse(condition.Operand.Span, out var operand),
            "a numeric condition's operand must be a number"
        );
        return DecimalText.TryParse(row is null ? "0"u8 : row.Value.Span, out var found)
            ? Comparisons.Holds(found.CompareTo(operand), condition.Comparison)
            : condition.Comparison == Comparison.NotEqual;
    }

    private static bool HasColumns(ReadOnlySpan<Condition> conditions, Row? row)
    {
        using var found = row is null ? null : UserJson.TryParse(row.Value);
        foreach (var condition in conditions)
        {
            if (!HasColumn(condition, found))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>
    /// Compares a member of the row's JSON object. If the object lacks it, the condition's <c>Missing</c> value is
    /// used. If there is still no value, the element stays <c>default</c>, which compares as null.
    /// </summary>
    private static bool HasColumn(Condition condition, JsonDocument? found)
    {
        using var operand = UserJson.TryParse(condition.Operand);
        using var missing = condition.Missing.IsEmpty ? null : UserJson.TryParse(condition.Missing);
        var column = default(JsonElement);
        if (
            found?.RootElement.ValueKind == JsonValueKind.Object
            && (!found.RootElement.TryGetProperty(condition.Column!, out column) || condition.Hides.Includes(column))
        )
        {
            column = missing?.RootElement ?? default;
        }

        return JsonValues.Holds(column, condition.Comparison, operand?.RootElement ?? default);
    }
}
