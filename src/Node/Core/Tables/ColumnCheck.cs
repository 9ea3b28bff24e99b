using RaftCluster.Shared;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// What every row must satisfy before one column can change, such as having a value if it becomes not nullable. Before
/// the leader stores the new definition, it calls <see cref="RowFits"/> for every row, and patches those that need it.
/// </summary>
/// <remarks>
/// Two kinds of rows need care. A row that is older than a column lacks it, and shows the column's
/// <c>ValueInOlderRows</c> instead. And a row keeps the value of a dropped column. If a new column has the same name,
/// that leftover is hidden unless it fits the new column, which <c>Shows</c> tests.
/// </remarks>
/// <param name="After">The column in the new definition.</param>
/// <param name="Error">The error to report if a row does not fit; null if the check <see cref="OnlyPatches"/>.</param>
internal abstract record ColumnCheck(Column After, ValidationError? Error)
{
    /// <summary>In a merge patch, null removes a field.</summary>
    private static readonly byte[] _removal = "null"u8.ToArray();

    /// <summary>Whether every row fits, and the check only looks for leftovers to convert or erase.</summary>
    public bool OnlyPatches => Error is null;

    /// <summary>Whether a patch from <see cref="Fits"/> erases a value, and does not convert it.</summary>
    public static bool Erases(byte[] patch) => patch == _removal;

    /// <summary>Whether a row's JSON object is valid under the changed column, possibly after a patch.</summary>
    /// <param name="patch">
    /// The JSON value to patch into the row's column first: the converted value, or the JSON text <c>null</c> to remove
    /// it. Null if the row needs no patch.
    /// </param>
    public abstract bool Fits(ReadOnlyMemory<byte> row, out byte[]? patch);

    /// <summary>Like <see cref="Fits"/>, but the check may also read the row's history.</summary>
    public virtual bool RowFits(IRowReader rows, string table, Row row, out byte[]? patch) =>
        Fits(row.Value, out patch);

    /// <summary>The column's JSON value in a row; empty if the row lacks it.</summary>
    private ReadOnlyMemory<byte> StoredIn(ReadOnlyMemory<byte> row) => row[RowFilter.Find(row.Span, After.Utf8Name)];

    /// <summary>The values that rows show must convert to the new type, and leftovers must stay hidden.</summary>
    /// <param name="Before">The current column; null for a new one, which adopts the leftovers of its name.</param>
    public sealed record Conversion(Column? Before, Column After, ValidationError? Error) : ColumnCheck(After, Error)
    {
        /// <summary>
        /// Whether leftovers that fit the changed column are shown again instead of erased. For example, an old program
        /// sent a definition that omitted a string column, and the name was reused for integers. If the column becomes
        /// a string again, the strings return, because nobody dropped them on purpose.
        /// </summary>
        public bool RestoresLeftovers { get; init; }

        public override bool Fits(ReadOnlyMemory<byte> row, out byte[]? patch)
        {
            patch = null;
            var stored = StoredIn(row);
            if (stored.IsEmpty)
            {
                return FitsWithoutValue;
            }

            var isHiddenLeftover = Before?.Shows(stored.Span) == false;
            if (isHiddenLeftover)
            {
                var wouldAppear = After.Shows(stored.Span);
                if (wouldAppear && RestoresLeftovers)
                {
                    return true;
                }

                patch = wouldAppear ? _removal : null;
                return FitsWithoutValue;
            }

            if (After.Type.Convert(stored) is not { } converted)
            {
                // The value is not of the new type. As a leftover it stays hidden. Otherwise only null, the one JSON
                // value that starts with n, can still fit.
                return OnlyPatches || (After.Nullable && stored.Span[0] == 'n');
            }

            patch = stored.Span.SequenceEqual(converted) ? null : converted;
            return true;
        }

        // Such a row still needs something to show: the value for older rows, or null if it showed null before.
        private bool FitsWithoutValue =>
            OnlyPatches || After.ValueInOlderRows is not null || (After.Nullable && Before?.ValueInOlderRows is null);
    }

    /// <summary>A new column must start empty, so all leftovers of its name are erased.</summary>
    public sealed record EmptyStart(Column After, ValidationError? Error) : ColumnCheck(After, Error)
    {
        public override bool Fits(ReadOnlyMemory<byte> row, out byte[]? patch)
        {
            patch = StoredIn(row).IsEmpty ? null : _removal;
            return OnlyPatches || After.ValueInOlderRows is not null || After.Nullable;
        }
    }

    /// <summary>A column starts to merge as a sum, so its numbers must be within the limits of one.</summary>
    public sealed record SumLimit(Column After, ValidationError? Error) : ColumnCheck(After, Error)
    {
        /// <summary>Whether a JSON value is missing, not a number, or a number that a sum can have.</summary>
        public static bool Allows(ReadOnlySpan<byte> json) =>
            json.IsEmpty || !ColumnKind.Number.Holds(json) || SumParts.IsWithinLimits(json);

        public override bool Fits(ReadOnlyMemory<byte> row, out byte[]? patch)
        {
            patch = null;
            return Allows(StoredIn(row).Span);
        }
    }

    /// <summary>
    /// A dropped column returns with a default. No row may show that default if it showed null before the drop, because
    /// it lacked the column. A row that was replaced since lacks it too, and only the history can tell the two apart.
    /// </summary>
    /// <param name="NullsUpTo">The last revision before the column was dropped.</param>
    public sealed record HiddenNull(Column After, ValidationError? Error, long NullsUpTo) : ColumnCheck(After, Error)
    {
        /// <summary>Any value fits by itself.</summary>
        public override bool Fits(ReadOnlyMemory<byte> row, out byte[]? patch)
        {
            patch = null;
            return true;
        }

        public override bool RowFits(IRowReader rows, string table, Row row, out byte[]? patch)
        {
            patch = null;
            if (row.Created > NullsUpTo || !StoredIn(row.Value).IsEmpty)
            {
                return true;
            }

            // If the history is compacted, the row may have shown null.
            return NullsUpTo >= rows.OldestRevision
                && (rows.Get(table, row.Key.Span, NullsUpTo) is not { } old || !StoredIn(old.Value).IsEmpty);
        }
    }
}
