using RaftCluster.Shared;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// A change of one column that is possible only if the table's rows allow it, such as making it not nullable. Before
/// the leader stores the new definition, it calls <see cref="Fits"/> for every row, and patches the rows that need it.
/// </summary>
/// <remarks>
/// Two kinds of rows need care. A row that is older than a column lacks it, and shows the column's
/// <c>ValueInOlderRows</c> instead. And a row keeps the value of a dropped column. If a new column has the same name,
/// that leftover is hidden unless it fits the new column, which <c>Shows</c> tests.
/// </remarks>
/// <param name="Before">The current column; null for a new one.</param>
/// <param name="Error">
/// The error to report if a row does not fit; null if every row fits, and some may only need a patch.
/// </param>
internal sealed record ColumnCheck(Column? Before, Column After, ValidationError? Error)
{
    /// <summary>In a merge patch, null removes a member.</summary>
    private static readonly byte[] _removal = "null"u8.ToArray();

    /// <summary>
    /// Whether the new column must start empty. Rows keep the values of a dropped column, and would otherwise show them
    /// again under the same name.
    /// </summary>
    public bool StartsEmpty { get; init; }

    /// <summary>Whether leftovers that fit the changed column return, because theirs was only omitted.</summary>
    public bool Restores { get; init; }

    /// <summary>Whether the column stays as it is, and its numbers must only be within the limits of a sum.</summary>
    public bool OnlyLimitsSum { get; init; }

    /// <summary>If not 0, the only check is <see cref="HidesNull"/>, which compares with this revision.</summary>
    public long NullsUpTo { get; init; }

    /// <summary>Whether a patch from <see cref="Fits"/> erases a value, and does not convert it.</summary>
    public static bool Erases(byte[] patch) => patch == _removal;

    /// <summary>Whether a JSON value is missing, no number, or a number that a sum can have.</summary>
    public static bool FitsSum(ReadOnlySpan<byte> json) =>
        json.IsEmpty || !ColumnKind.Number.Holds(json) || SumParts.IsWithinLimits(json);

    /// <summary>
    /// Whether a row showed null in a dropped column because it lacks it, and would now show the default. A row that
    /// was replaced since the drop lacks it too, and only the history can tell the two apart.
    /// </summary>
    public bool HidesNull(IRowReader rows, string table, Row row)
    {
        return row.Created <= NullsUpTo
            && Lacks(row)
            && (NullsUpTo < rows.OldestRevision || (rows.Get(table, row.Key.Span, NullsUpTo) is { } old && Lacks(old)));

        bool Lacks(Row one) => one.Value[RowFilter.Find(one.Value.Span, After.Utf8Name)].IsEmpty;
    }

    /// <summary>Whether a stored row is valid under the changed column, possibly after a patch.</summary>
    /// <param name="patch">
    /// The JSON value to patch into the row's column first: the converted value, or the JSON text <c>null</c> to remove
    /// it. Null if the row needs no patch.
    /// </param>
    public bool Fits(ReadOnlyMemory<byte> row, out byte[]? patch)
    {
        patch = null;
        var stored = row[RowFilter.Find(row.Span, After.Utf8Name)];
        if (OnlyLimitsSum || NullsUpTo > 0)
        {
            return !OnlyLimitsSum || FitsSum(stored.Span);
        }

        if (Restores && !stored.IsEmpty && Before?.Shows(stored.Span) == false && After.Shows(stored.Span))
        {
            return true;
        }

        var showsNoStoredValue = stored.IsEmpty || StartsEmpty || Before?.Shows(stored.Span) == false;
        if (showsNoStoredValue)
        {
            // Remove a leftover that the change would make visible.
            var mustRemoveLeftover = !stored.IsEmpty && (StartsEmpty || After.Shows(stored.Span));
            patch = mustRemoveLeftover ? _removal : null;

            // The row still needs something to show: the value for older rows, or null if it showed null before.
            var mayStayNull = After.Nullable && Before?.ValueInOlderRows is null;
            return Error is null || After.ValueInOlderRows is not null || mayStayNull;
        }

        if (After.Type.Convert(stored) is not { } converted)
        {
            // The value is not of the new type. A check without an Error only converts leftovers, and this one stays
            // hidden. Otherwise only null, the one JSON value that starts with n, can still fit.
            return Error is null || (After.Nullable && stored.Span[0] == 'n');
        }

        patch = stored.Span.SequenceEqual(converted) ? null : converted;
        return true;
    }
}
