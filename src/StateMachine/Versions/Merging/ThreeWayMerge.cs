using System.Collections.Immutable;

namespace RaftCluster.StateMachine.Versions.Merging;

internal abstract record MergeResult
{
    private MergeResult() { }

    public sealed record Unchanged : MergeResult;

    /// <summary>The row is written, or removed if the value is empty.</summary>
    public sealed record Changed(ReadOnlyMemory<byte> Value) : MergeResult;

    /// <summary>These columns have changed since the writer read them. The list is empty if the row is gone.</summary>
    public sealed record Conflict(ImmutableArray<string> Columns) : MergeResult;

    /// <summary>The result would not be a valid row of the table.</summary>
    public sealed record Unfit(string Detail) : MergeResult;
}

/// <summary>
/// A three-way merge, as in Git: it applies a writer's change of a row, from the base that it saw, to the current row,
/// column by column. It serves the uploads of devices that wrote offline. Values are JSON text, and an empty one means
/// that the row lacks the column.
/// </summary>
/// <remarks>
/// For example, a device saw <c>{"x":1,"y":1}</c> and wrote <c>{"x":2,"y":1}</c>. If the current row is
/// <c>{"x":1,"y":7}</c>, the result is <c>{"x":2,"y":7}</c>. If its x is 3 by now, that column is a conflict.
/// </remarks>
internal sealed class ThreeWayMerge
{
    private static readonly ReadOnlyMemory<byte> _null = "null"u8.ToArray();

    private readonly ImmutableArray<TableColumn> _columns;

    // The row as the writer saw it, the row that it wrote, and the leader's times and UUIDs for columns that it lacks.
    private readonly JsonMembers _base;
    private readonly JsonMembers _written;
    private readonly JsonMembers _generated;
    private readonly bool _isInsert;
    private readonly bool _isDelete;

    /// <summary>Reads a change. The operation <c>Upload</c> does so for each row, and calls <c>MergeInto</c>.</summary>
    /// <param name="columns">The table's columns; default if its rows are any JSON objects.</param>
    /// <param name="seen">The base, a JSON object; empty for an insert.</param>
    /// <param name="value">The row that the writer wrote; empty for a delete.</param>
    /// <param name="generated">The times and UUIDs for columns that the value lacks.</param>
    public ThreeWayMerge(
        ImmutableArray<TableColumn> columns,
        ReadOnlyMemory<byte> seen,
        ReadOnlyMemory<byte> value,
        ReadOnlyMemory<byte> generated = default
    )
    {
        _columns = columns;
        _isInsert = seen.IsEmpty;
        _isDelete = value.IsEmpty;
        _base = JsonMembers.Read(seen) ?? new();
        _written = JsonMembers.Read(value) ?? new();
        _generated = JsonMembers.Read(generated) ?? new();
    }

    // Whether the table has no list of columns, so that its rows are any JSON objects.
    private bool IsSchemaless => _columns.IsDefault;

    /// <summary>Merges the change into a stored row.</summary>
    /// <param name="stored">The row as it is stored; empty if there is none.</param>
    /// <param name="overwrites">Whether the change also replaces what its writer has not seen.</param>
    public MergeResult MergeInto(ReadOnlyMemory<byte> stored, bool overwrites)
    {
        if (stored.IsEmpty)
        {
            return IntoMissingRow(overwrites);
        }

        if (_isDelete && overwrites)
        {
            return new MergeResult.Changed(Value: default);
        }

        if (JsonMembers.Read(stored) is not { } row)
        {
            return new MergeResult.Unfit("the stored row is no JSON object");
        }

        var columns = IsSchemaless ? MembersAsColumns(row) : _columns;
        row = IsSchemaless ? row : WithVisibleValues(row);
        return _isDelete ? Delete(columns, row) : Update(columns, row, overwrites);
    }

    private static ReadOnlyMemory<byte> FirstNonEmpty(ReadOnlyMemory<byte> preferred, ReadOnlyMemory<byte> otherwise) =>
        preferred.IsEmpty ? otherwise : preferred;

    private static MergeResult.Unfit MissingValue(TableColumn column) =>
        new($"the column '{column.Name}' needs a value of its type");

    // The row does not exist. An update of it is a conflict, unless it may overwrite; an insert gets the defaults.
    private MergeResult IntoMissingRow(bool overwrites)
    {
        if (_isDelete)
        {
            return new MergeResult.Unchanged();
        }

        if (!_isInsert && !overwrites)
        {
            return new MergeResult.Conflict(Columns: []);
        }

        if (IsSchemaless)
        {
            return new MergeResult.Changed(_written.ToJson());
        }

        var row = new JsonMembers();
        foreach (var column in _columns)
        {
            var value = column.Allows(_written[column.Name].Span) ? _written[column.Name] : DefaultOf(column);
            if (value.IsEmpty)
            {
                return MissingValue(column);
            }

            row[column.Name] = value;
        }

        return new MergeResult.Changed(row.ToJson());
    }

    // A delete is a conflict if any column has changed since the writer read the row.
    private MergeResult Delete(ImmutableArray<TableColumn> columns, JsonMembers row)
    {
        // Generated columns that the base lacks are skipped: a device that deletes its own new row has never seen the
        // time or the UUID that the leader gave it.
        ImmutableArray<string> changedSinceRead =
        [
            .. columns
                .Where(column => !(column.IsGenerated && _base[column.Name].IsEmpty))
                .Where(column => !ColumnMerge.AreSame(column.Rule, BaseOf(column, row), row[column.Name]))
                .Select(static column => column.Name),
        ];
        return changedSinceRead.IsEmpty
            ? new MergeResult.Changed(Value: default)
            : new MergeResult.Conflict(changedSinceRead);
    }

    private MergeResult Update(ImmutableArray<TableColumn> columns, JsonMembers row, bool overwrites)
    {
        var conflicts = ImmutableArray.CreateBuilder<string>();
        var isChanged = false;
        foreach (var column in columns)
        {
            var name = column.Name;
            var from = BaseOf(column, row);
            var to = IsSchemaless ? _written[name] : FirstNonEmpty(_written[name], DefaultOf(column));
            // A write that omits a column of its base resets it to the default. A column that both lack stays as it is.
            var isUnknownToWriter = _written[name].IsEmpty && _base[name].IsEmpty;
            if (isUnknownToWriter || ColumnMerge.AreSame(column.Rule, from, to))
            {
                continue;
            }

            if (!IsSchemaless && !column.Allows(to.Span))
            {
                return MissingValue(column);
            }

            // Apply the change by the column's rule. For example, a sum that the writer took from 5 to 7 grows by 2.
            if (new ColumnMerge(from, to, overwrites).TryApply(column.Rule, row[name], out var merged))
            {
                isChanged |= !merged.Span.SequenceEqual(row[name].Span);
                row[name] = merged;
            }
            else if (column.Rule == ColumnRule.Sum)
            {
                // Additions never conflict, so a sum fails only by its size.
                return new MergeResult.Unfit($"the sum '{name}' would have more than 1,000 digits");
            }
            else
            {
                conflicts.Add(name);
            }
        }

        if (conflicts.Count > 0)
        {
            return new MergeResult.Conflict(conflicts.ToImmutable());
        }

        return isChanged ? new MergeResult.Changed(row.ToJson()) : new MergeResult.Unchanged();
    }

    /// <summary>The value that the writer saw in a column. It is guessed if the base lacks the column.</summary>
    private ReadOnlyMemory<byte> BaseOf(TableColumn column, JsonMembers row)
    {
        if (IsSchemaless || !_base[column.Name].IsEmpty)
        {
            return _base[column.Name];
        }

        if (_isInsert)
        {
            // The writer saw no row, which counts as null in every column.
            return _null;
        }

        return GuessMissingBase(column, row);
    }

    /// <summary>Guesses what an updating writer saw in a column that its base lacks, such as one added since.</summary>
    private static ReadOnlyMemory<byte> GuessMissingBase(TableColumn column, JsonMembers row)
    {
        // A column that still has its default counts as unchanged, so writing it is no conflict.
        var rowHasDefault = !column.Default.IsEmpty && JsonMembers.AreSame(row[column.Name], column.Default);
        if (rowHasDefault)
        {
            return column.Default;
        }

        // Earlier is the value that the rows from before the column was added show in it.
        if (!column.Earlier.IsEmpty)
        {
            return column.Earlier;
        }

        // A plain column was null, and a sum, a set or a map had its default.
        return column.Rule == ColumnRule.Newest ? _null : column.Default;
    }

    private ReadOnlyMemory<byte> DefaultOf(TableColumn column) =>
        FirstNonEmpty(_generated[column.Name], column.Default);

    // For a table without a schema: treats each member of any of the three rows as a plain column that allows all
    // types.
    private ImmutableArray<TableColumn> MembersAsColumns(JsonMembers row) =>
        [
            .. row
                .Names.Concat(_written.Names)
                .Concat(_base.Names)
                .Distinct(StringComparer.Ordinal)
                .Select(static name => new TableColumn(
                    name,
                    ColumnRule.Newest,
                    Kinds: byte.MaxValue,
                    Earlier: default,
                    Default: default,
                    IsGenerated: false
                )),
        ];

    /// <summary>
    /// The row as reads return it. A column that is missing, or has a type that is not allowed, shows its earlier
    /// value, or else null.
    /// </summary>
    private JsonMembers WithVisibleValues(JsonMembers stored)
    {
        var row = new JsonMembers();
        foreach (var column in _columns)
        {
            var value = stored[column.Name];
            row[column.Name] = column.Allows(value.Span) ? value : FirstNonEmpty(column.Earlier, _null);
        }

        return row;
    }
}
