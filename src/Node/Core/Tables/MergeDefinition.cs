using System.Text.Json;
using RaftCluster.Shared;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Json;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Reads and validates the part of a definition that says how concurrent writes to a column are merged:
/// <code>
/// {"sites":["eu","us"],"conflicts":"merge","columns":[{"name":"stock","type":"number","merge":"sum"}]}
/// </code>
/// </summary>
internal static class MergeDefinition
{
    private static readonly TableSize _quickScan = new(Rows: 10_000, Bytes: 16 << 20);

    public static ValidationError? Read(JsonElement json, out ColumnRule rule)
    {
        rule = ColumnRule.Newest;
        return json.ValueKind == JsonValueKind.String && ColumnRules.TryParse(json.GetString(), out rule)
            ? null
            : new ValidationError("", $"must be one of {string.Join(", ", ColumnRules.Names)}");
    }

    /// <summary>Checks that a column's type and nullability suit its merge rule.</summary>
    public static ValidationError? Check(Column column)
    {
        var type = column.Merge switch
        {
            ColumnRule.Sum => ColumnKind.Number,
            ColumnRule.Set => ColumnKind.Array,
            ColumnRule.Map => ColumnKind.Object,
            _ => column.Type,
        };
        if (type != column.Type)
        {
            return new ValidationError("merge", $"is {column.Merge.Name()}, and such a column must be of type {type}");
        }

        if (column.Merge != ColumnRule.Newest && column.Nullable)
        {
            return new ValidationError(
                "nullable",
                $"can't be set on a column that is merged as {column.Merge.Name()}: it always has a value"
            );
        }

        return null;
    }

    /// <summary>
    /// Checks that columns have merge rules only in a table whose conflict rule is merge. A free table has no columns.
    /// </summary>
    public static ValidationError? Check(TableDefinition definition) =>
        definition.IsFree
        || definition.Conflicts == ConflictRule.Merge
        || definition.Columns.All(static column => column.Merge == ColumnRule.Newest)
            ? null
            : new ValidationError("columns", "have merge rules, which require \"conflicts\":\"merge\"");

    /// <summary>
    /// Checks the columns whose numbers are stored as sums from now on, because a number beyond the limits of a sum
    /// can't be added to, and the dropped columns that return with a default. It adds to <paramref name="checks"/> what
    /// the existing rows must pass.
    /// </summary>
    /// <param name="before">The current definition; null for a new table.</param>
    public static ValidationError? CheckColumns(
        TableDefinition? before,
        TableDefinition after,
        TableSize size,
        List<ColumnCheck> checks
    )
    {
        foreach (var column in StoredSums(after).ExceptBy(StoredSums(before).Select(NameOf), NameOf))
        {
            var error = new ValidationError(
                JsonPaths.Member("", column.Name),
                "is a sum, which may have at most 1,000 digits before and after the decimal point"
            );
            if (
                !ColumnCheck.SumLimit.Allows(column.ValueInOlderRows)
                || (column.Default is ColumnDefault.Constant constant && !ColumnCheck.SumLimit.Allows(constant.Json))
            )
            {
                return error with { Detail = $"{error.Detail}; its default does not fit" };
            }

            // A shared table's rows have numbers in a new sum only from a dropped column, of which there may be no
            // record. A long scan could time out, so a large table is checked only if it has such a record. A
            // leaderless table needs no check, because it rejects the write that would convert such a number.
            var isSmall = size.Rows <= _quickScan.Rows && size.Bytes <= _quickScan.Bytes;
            var hadNumbers = before?.FindFormer(column.Name)?.Values.HasFlag(ValueKinds.Numbers) == true;
            if (before is { Leaderless: null } && (before.Sites.IsEmpty || isSmall || hadNumbers))
            {
                checks.Add(new ColumnCheck.SumLimit(column, error));
            }
        }

        checks.AddRange([.. ChecksOfNulls(before, after, checks)]);
        return null;

        static string NameOf(Column column) => column.Name;

        static IEnumerable<Column> StoredSums(TableDefinition? table) =>
            table is null or { IsFree: true } or { Leaderless: null, Sites.IsEmpty: true }
                ? []
                : table.Columns.Where(static column => column.Merge == ColumnRule.Sum);
    }

    private static IEnumerable<ColumnCheck> ChecksOfNulls(
        TableDefinition? before,
        TableDefinition after,
        List<ColumnCheck> checks
    ) =>
        from former in before?.FormerColumns ?? []
        where former.NullsUpTo > 0 && before!.Find(former.Name) is null
        let column = after.Find(former.Name)
        where column is { Nullable: true, ValueInOlderRows: not null }
        where !checks.Exists(check => check is ColumnCheck.EmptyStart && check.After.Name == former.Name)
        let error = new ValidationError(
            JsonPaths.Member("", former.Name),
            "would show its default in rows that had null before it was dropped: add it without a default first, and "
                + "then set the default"
        )
        select new ColumnCheck.HiddenNull(column, error, former.NullsUpTo!.Value);

    public static bool HasSums(TableDefinition definition) => RulesOf(definition).Values.Contains(ColumnRule.Sum);

    /// <summary>The merge rules of the columns that do not use the default, newest.</summary>
    public static IReadOnlyDictionary<string, ColumnRule> RulesOf(TableDefinition definition) =>
        definition.IsFree
            ? new Dictionary<string, ColumnRule>()
            : definition
                .Columns.Where(static column => column.Merge != ColumnRule.Newest)
                .ToDictionary(static column => column.Name, static column => column.Merge, StringComparer.Ordinal);
}
