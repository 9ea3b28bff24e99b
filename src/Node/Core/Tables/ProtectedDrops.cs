using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// The rules of <c>--protect-columns</c> for dropped columns and indexes: none comes back by accident, or with a
/// format that hides its values.
/// </summary>
internal static class ProtectedDrops
{
    private const int MaxIndexes = 100;

    public static TableDefinition RecordIndex(TableDefinition table, TableIndex dropped)
    {
        var text = TextOf(dropped.Name, dropped.IsUnique, dropped.Columns.Select(static column => column.Name));
        return table with { DroppedIndexes = [.. table.DroppedIndexes.Prepend(text).Distinct().Take(MaxIndexes)] };
    }

    /// <summary>Only the same definition counts, because a drop is also the first step of changing an index.</summary>
    public static bool WasDropped(TableDefinition table, Operation.DefineIndex index) =>
        table.DroppedIndexes.Contains(TextOf(index.Name, index.IsUnique, index.Columns));

    /// <summary>Rejects an ensure that brings back a column. Omitting one took If-Match, so that counts too.</summary>
    public static ValidationError? CheckEnsure(TableDefinition before, TableDefinition after) =>
        HiddenColumns.Missing(after, before).Find(name => before.FindFormer(name) is not null) is { } dropped
            ? new(
                JsonPaths.Member("", dropped),
                "was dropped, and --protect-columns keeps ensure from bringing it back: remove it from the request, "
                    + "or undo the drop with a PUT of the whole definition"
            )
            : null;

    /// <summary>Rejects a format for former strings that other replicas may have, and no check here can see.</summary>
    /// <param name="emptyColumn">The column whose former values are unwanted; null for none.</param>
    public static ValidationError? CheckFormats(TableDefinition before, TableDefinition after, string? emptyColumn) =>
        before is not { Leaderless: null, Sites.IsEmpty: true }
        && HiddenColumns
            .Missing(after, before)
            .Find(name =>
                name != emptyColumn
                && after.TypeOf(name).Format is not null
                && before.FindFormer(name)?.Values.HasFlag(ValueKinds.OtherStrings) == true
            )
            is { } former
            ? new(
                JsonPaths.Member("", former),
                "may still have plain strings at other replicas, which a format would hide, and --protect-columns is "
                    + "set: add it with its former type, or choose another name"
            )
            : null;

    // No name contains a colon.
    private static string TextOf(string name, bool isUnique, IEnumerable<string> columns) =>
        $"{name}:{(isUnique ? "unique" : "")}:{string.Join(':', columns)}";
}
