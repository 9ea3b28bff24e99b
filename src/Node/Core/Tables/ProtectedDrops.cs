using System.Text;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// The rules for dropped columns and indexes: no ensure brings one back, and no format hides a column's values. Their
/// names are in <see cref="SystemTables.Dropped"/> for as long as their table exists.
/// </summary>
internal static class ProtectedDrops
{
    public static byte[] KeyOfIndex(string table, string name) => Encoding.UTF8.GetBytes($"{table}:index:{name}");

    public static bool IsRecorded(IRowReader rows, byte[] key) =>
        rows.Get(SystemTables.Dropped, key, rows.Position.Revision) is not null;

    public static Operation Record(byte[] key) =>
        new Operation.Put(SystemTables.Dropped, key, "{}"u8.ToArray(), SystemTables.ContentType);

    public static Operation Forget(byte[] key) => new Operation.Delete(SystemTables.Dropped, key);

    /// <summary>Forgets all drops of a table; empty if it has none.</summary>
    public static Operation[] ForgetAll(IRowReader rows, string table)
    {
        var keys = KeyRange.Prefix(Encoding.UTF8.GetBytes($"{table}:"));
        return rows.Range(SystemTables.Dropped, keys, rows.Position.Revision).Any()
            ? [new Operation.DeleteRange(SystemTables.Dropped, keys.Start, keys.End)]
            : [];
    }

    /// <summary>Forgets the drops of the columns that a new definition adds, and records those that it loses.</summary>
    /// <remarks>A new table forgets all, because stored data may have the records of an earlier one.</remarks>
    public static IEnumerable<Operation> TrackColumns(
        IRowReader rows,
        string table,
        TableDefinition? before,
        TableDefinition after
    ) =>
        before is null
            ? ForgetAll(rows, table)
            : HiddenColumns
                .Missing(after, before)
                .Select(name => KeyOfColumn(table, name))
                .Where(key => IsRecorded(rows, key))
                .Select(Forget)
                .Concat(HiddenColumns.Missing(before, after).Select(name => Record(KeyOfColumn(table, name))));

    /// <summary>Rejects an ensure that brings back a column. Omitting one took If-Match, so that counts too.</summary>
    public static ValidationError? CheckEnsure(
        IRowReader rows,
        string table,
        TableDefinition? before,
        TableDefinition after
    ) =>
        before is not null
        && HiddenColumns
            .Missing(after, before)
            .Find(name => before.FindFormer(name) is not null || IsRecorded(rows, KeyOfColumn(table, name)))
            is { } dropped
            ? new(
                JsonPaths.Member("", dropped),
                "was dropped, and ensure does not bring it back: remove it from the request, "
                    + "or undo the drop with a PUT of the whole definition ('raftctl table create --or-change --yes')"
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
                "may still have plain strings at other replicas, which a format would hide: add it with its former "
                    + "type, or choose another name"
            )
            : null;

    private static byte[] KeyOfColumn(string table, string name) => Encoding.UTF8.GetBytes($"{table}:column:{name}");
}
