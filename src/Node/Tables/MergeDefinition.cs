using System.Text.Json;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Tables;

/// <summary>
/// The part of a definition that says how columns are merged which several wrote:
/// <code>
/// {"sites":["eu","us"],"conflicts":"merge","columns":[{"name":"stock","type":"number","merge":"sum"}]}
/// </code>
/// </summary>
internal static class MergeDefinition
{
    /// <summary>Reads what a caller sent as a column's <c>merge</c>.</summary>
    public static Fault? Read(JsonElement json, out ColumnRule rule)
    {
        rule = ColumnRule.Newest;
        return json.ValueKind == JsonValueKind.String && ColumnRules.TryParse(json.GetString(), out rule)
            ? null
            : new Fault("", $"is one of {string.Join(", ", ColumnRules.Names)}");
    }

    /// <summary>Whether a column can be merged so.</summary>
    public static Fault? Check(Column column)
    {
        var type = column.Merge switch
        {
            ColumnRule.Sum => ColumnType.Number,
            ColumnRule.Set => ColumnType.Array,
            ColumnRule.Map => ColumnType.Object,
            _ => column.Type,
        };
        return type != column.Type ? new Fault("merge", $"is {column.Merge.Name()}, and such a column is of type {type.Name()}")
            : column.Merge != ColumnRule.Newest && column.Nullable ? new Fault("nullable", $"can't be of a column that is merged as {column.Merge.Name()}: it always has a value")
            : null;
    }

    /// <summary>Where columns can be merged.</summary>
    public static Fault? Check(TableDefinition definition) =>
        definition.IsFree || definition.Conflicts == ConflictRule.Merge || definition.Columns.All(static column => column.Merge == ColumnRule.Newest)
            ? null
            : new Fault("columns", "say how they are merged, which goes with \"conflicts\":\"merge\"");

    /// <summary>Whether a column adds up what several writers have.</summary>
    public static bool HasSums(TableDefinition definition) => RulesOf(definition).Values.Contains(ColumnRule.Sum);

    /// <summary>The rules of a table's columns.</summary>
    public static IReadOnlyDictionary<string, ColumnRule> RulesOf(TableDefinition definition) => definition.IsFree
        ? new Dictionary<string, ColumnRule>()
        : definition.Columns.Where(static column => column.Merge != ColumnRule.Newest).ToDictionary(static column => column.Name, static column => column.Merge, StringComparer.Ordinal);
}
