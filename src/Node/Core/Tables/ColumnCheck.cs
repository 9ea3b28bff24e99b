namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// A change of one column that is possible only if the table's rows allow it, such as making it not nullable. Before
/// the leader stores the new definition, it calls <see cref="Fits"/> for every row, and patches the rows that need it.
/// </summary>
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

    /// <summary>Whether a stored row is valid under the changed column, possibly after a patch.</summary>
    /// <param name="patch">
    /// The JSON value to patch into the row's column first: the converted value, or the JSON text <c>null</c> to remove
    /// it. Null if the row needs no patch.
    /// </param>
    public bool Fits(ReadOnlyMemory<byte> row, out byte[]? patch)
    {
        patch = null;
        var stored = row[RowFilter.Find(row.Span, After.Utf8Name)];
        var showsNoStoredValue = stored.IsEmpty || StartsEmpty || Before?.Shows(stored.Span) == false;
        if (showsNoStoredValue)
        {
            // Readers see ValueInOlderRows, the column's substitute for a missing value. A hidden value that a dropped
            // column has left must not become visible, so remove it. The row fits if the changed column still has a
            // substitute, or if the row showed null before and may still do so.
            patch = !stored.IsEmpty && (StartsEmpty || After.Shows(stored.Span)) ? _removal : null;
            return After.ValueInOlderRows is not null || (After.Nullable && Before?.ValueInOlderRows is null);
        }

        if (After.Type.Convert(stored) is not { } converted)
        {
            // The value is not of the new type. That is fine if it is a leftover of a dropped column, which stays
            // hidden, or if it is null (the only JSON that starts with n) and the column is nullable.
            return Error is null || (After.Nullable && stored.Span[0] == 'n');
        }

        patch = stored.Span.SequenceEqual(converted) ? null : converted;
        return true;
    }
}
