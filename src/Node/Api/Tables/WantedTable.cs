using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.Node.Api;

/// <summary>The body of an ensure: a table's definition with its indexes.</summary>
internal sealed record WantedTable(
    string Name,
    JsonElement Json,
    RequestedDefinition Requested,
    ImmutableArray<Operation.DefineIndex> Indexes
)
{
    /// <inheritdoc cref="RequestedDefinition.Read"/>
    public static ValidationError? Read(string table, JsonElement json, TableDefinition? stored, out WantedTable wanted)
    {
        HashSet<string> names = [];
        var reader = new ObjectReader(json, inTextOrder: true);
        var indexes = reader.List<Operation.DefineIndex>("indexes", min: 0, TableIndex.MaxPerTable, ReadIndex);
        var error = RequestedDefinition.Read(table, json, stored, out var requested, reader);
        wanted = new WantedTable(table, json, requested, indexes);
        return error;

        ValidationError? ReadIndex(JsonElement item, out Operation.DefineIndex index)
        {
            var members = new ObjectReader(item, inTextOrder: true);
            index = IndexChecks.Read(members, table, members.Text("name") ?? "");
            if (!TableNames.IsValid(index.Name))
            {
                members.Fail(new ValidationError("name", $"is not a valid index name: {TableNames.Form}"));
            }

            return members.Fault
                ?? (names.Add(index.Name) ? null : new("name", $"'{index.Name}' is the name of two indexes"));
        }
    }

    public DefinitionUnion UnionWith(Table? existing, bool mayChange) =>
        new(Name, existing?.Definition, Requested.Definition, Json, mayChange);
}
