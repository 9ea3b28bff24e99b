using System.Text;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Changes;

/// <summary>
/// Formats stored rows as a read at a revision would: with the columns that their table had then. Feeds and
/// subscriptions pass every row through it. Not thread-safe.
/// </summary>
/// <param name="tables">The node's definitions.</param>
internal sealed class RowShaper(Definitions tables)
{
    // The last table, the revision at which it was looked up, and the revision of its definition.
    private byte[] _table = [];
    private long _at = -1;
    private long _defined = -1;
    private RowShape? _shape;

    /// <summary>Reads both versions of the iterator's current change.</summary>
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

        if (row is null || table[0] == '$' || table.SequenceEqual("kv"u8))
        {
            return row;
        }

        Bind(rows, table, revision);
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

    private void Bind(IRowReader rows, ReadOnlySpan<byte> table, long revision)
    {
        var isSameTable = table.SequenceEqual(_table);
        if (isSameTable && revision == _at)
        {
            return;
        }

        // A dropped table's rows are deleted in the same revision as its definition, so also try the revision before.
        var definition =
            rows.Get(SystemTables.Tables, table, Math.Max(revision, rows.OldestRevision))
            ?? rows.Get(SystemTables.Tables, table, Math.Max(revision - 1, rows.OldestRevision));
        _at = revision;
        if (isSameTable && _defined == (definition?.Revision ?? 0))
        {
            return;
        }

        _table = table.ToArray();
        _defined = definition?.Revision ?? 0;
        var name = Encoding.UTF8.GetString(table);
        var columns = definition is null ? null : tables.Of(name, definition, rows).Definition;
        _shape = columns is { IsFree: false } ? new RowShape(columns) : null;
    }
}
