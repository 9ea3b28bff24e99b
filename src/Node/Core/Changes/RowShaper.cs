using System.Text;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Changes;

/// <summary>
/// Formats stored rows as a read at a revision would: with the columns that their table had then. Feeds and
/// subscriptions pass every row through it. Not thread-safe.
/// </summary>
internal sealed class RowShaper(Definitions tables)
{
    // The result of the last lookup, because consecutive rows are mostly of one table. The revisions are -1 before the
    // first lookup, and that of the definition is 0 if the table had none.
    private byte[] _table = [];
    private long _lookedUpAt = -1;
    private long _definitionRevision = -1;

    // Null if the table has no columns, so that its rows stay as they are.
    private RowShape? _shape;

    /// <summary>
    /// Reads the row before and after the iterator's current change. An iterator without a read view can't look up
    /// definitions, so its rows stay as they are.
    /// </summary>
    public (Row? Before, Row? After) Read(IChangeIterator change)
    {
        var before = change.ReadBefore();
        var after = change.ReadAfter();
        return change.Rows is { } rows
            ? (Shape(rows, change.Table, change.Revision, before), Shape(rows, change.Table, change.Revision, after))
            : (before, after);
    }

    /// <summary>The row with the columns that its table had at a revision.</summary>
    public Row? Shape(IRowReader rows, ReadOnlySpan<byte> table, long revision, Row? row)
    {
        // Readers share the rendered events, so password hashes are removed for all of them.
        if (row is not null && table.SequenceEqual("$tokens"u8))
        {
            return row with { Value = PasswordHashes.Remove(row.Value) };
        }

        // System tables and kv have no columns.
        if (row is null || table[0] == '$' || table.SequenceEqual("kv"u8))
        {
            return row;
        }

        LookUpShape(rows, table, revision);
        try
        {
            return _shape is null ? row : row with { Value = _shape.Apply(row.Value) };
        }
        catch (Exception unreadable) when (unreadable is JsonException or InvalidOperationException)
        {
            // One damaged row must not end every reader of the table.
            return row;
        }
    }

    private void LookUpShape(IRowReader rows, ReadOnlySpan<byte> table, long revision)
    {
        var isSameTable = table.SequenceEqual(_table);
        if (isSameTable && revision == _lookedUpAt)
        {
            return;
        }

        // A dropped table's rows are deleted in the same revision as its definition, so also try the revision before.
        var definition =
            rows.Get(SystemTables.Tables, table, Math.Max(revision, rows.OldestRevision))
            ?? rows.Get(SystemTables.Tables, table, Math.Max(revision - 1, rows.OldestRevision));
        _lookedUpAt = revision;
        if (isSameTable && _definitionRevision == (definition?.Revision ?? 0))
        {
            return;
        }

        _table = table.ToArray();
        _definitionRevision = definition?.Revision ?? 0;
        var name = Encoding.UTF8.GetString(table);
        var columns = definition is null ? null : tables.Of(name, definition, rows).Definition;
        _shape = columns is { IsFree: false } ? new RowShape(columns) : null;
    }
}
