namespace RaftCluster.Node.Core.Tables;

/// <summary>The change of a column that is possible only if the table's rows allow it.</summary>
/// <param name="Before">The current column; null for a new one.</param>
/// <param name="Error">Why a row may not fit; null if every row does.</param>
internal sealed record ColumnCheck(Column? Before, Column After, ValidationError? Error)
{
    private static readonly byte[] _removal = "null"u8.ToArray();

    /// <summary>Whether a new column must not show the values that a dropped one of its name has left.</summary>
    public bool StartsEmpty { get; init; }

    /// <summary>Whether a stored row has a value for the changed column.</summary>
    /// <param name="patch">The member of a merge patch that the row needs first; null for none.</param>
    public bool Fits(ReadOnlyMemory<byte> row, out byte[]? patch)
    {
        patch = null;
        var stored = row[RowFilter.Find(row.Span, After.Utf8Name)];
        if (stored.IsEmpty || StartsEmpty || Before?.Shows(stored.Span) == false)
        {
            // The row shows the value of older rows, and a hidden one must not take its place.
            patch = !stored.IsEmpty && (StartsEmpty || After.Shows(stored.Span)) ? _removal : null;
            return After.ValueInOlderRows is not null || (After.Nullable && Before?.ValueInOlderRows is null);
        }

        if (After.Type.Convert(stored) is not { } converted)
        {
            return Error is null || (After.Nullable && stored.Span[0] == 'n');
        }

        patch = stored.Span.SequenceEqual(converted) ? null : converted;
        return true;
    }
}
