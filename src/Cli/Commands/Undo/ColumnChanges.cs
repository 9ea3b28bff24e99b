using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// For <c>raftctl undo</c>, which writes a table's earlier rows back: compares the columns that the table had then with
/// those that it has now, and converts an earlier row to the current columns.
/// </summary>
internal sealed class ColumnChanges
{
    private readonly Column[] _now;
    private readonly Dictionary<string, Column> _then;
    private readonly Column[] _added;
    private readonly string[] _dropped;
    private readonly string[] _altered;

    internal ColumnChanges(TableDefinition then, TableDefinition now)
    {
        _now = [.. now.Columns ?? []];
        _then = (then.Columns ?? []).ToDictionary(column => column.Name);

        // A table without columns takes any JSON object, so no column counts as added or dropped.
        var bothHaveColumns = then.Columns is not null && now.Columns is not null;
        _added = bothHaveColumns ? Array.FindAll(_now, column => !_then.ContainsKey(column.Name)) : [];
        _dropped = bothHaveColumns ? [.. _then.Keys.Except(_now.Select(column => column.Name))] : [];
        _altered = [.. _now.Where(column => then.Columns is null || IsAltered(column)).Select(column => column.Name)];

        bool IsAltered(Column column) =>
            _then.TryGetValue(column.Name, out var old)
            && (old.Type, old.Format, old.Nullable) != (column.Type, column.Format, column.Nullable);
    }

    /// <summary>A new column that needs a value, which no earlier row has; null if there is none.</summary>
    internal string? Unfillable => Array.Find(_added, column => column is { Nullable: false, Default: null })?.Name;

    /// <summary>Whether an earlier row's member has a place now. A table without columns has one for any.</summary>
    internal bool IsInBoth(string name) => (_then.Count == 0 || _then.ContainsKey(name)) && !_dropped.Contains(name);

    internal IEnumerable<Column> Dropped => _dropped.Select(name => _then[name]);

    internal IEnumerable<string> Describe() =>
        new (string Verb, string[] Names, string Effect)[]
        {
            ("dropped", _dropped, "their values are not restored"),
            (
                "added",
                [.. _added.Select(column => column.Name)],
                "rows keep their current values in these columns, or get the defaults"
            ),
            ("changed", _altered, "a row that does not fit them is rejected"),
        }
            .Where(kind => kind.Names.Length > 0)
            .Select(kind => $"columns were {kind.Verb} since ({string.Join(", ", kind.Names)}): {kind.Effect}");

    /// <summary>
    /// Converts an earlier row to the current columns. It leaves out the dropped columns. For the added ones it takes
    /// the values of <paramref name="present"/>, the row that has the same key now, if there is one.
    /// </summary>
    internal ReadOnlyMemory<byte> Fit(Row row, Row? present)
    {
        if (_added.Length + _dropped.Length == 0)
        {
            return row.Value;
        }

        var (earlier, newer) = (new RowColumns(row.Value), new RowColumns(present?.Value));
        Array.ForEach(_added, column => earlier[column.Name] = newer[column.Name]);
        return earlier.ToJson(_now.Select(column => column.Name));
    }
}
