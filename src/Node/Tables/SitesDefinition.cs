using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Tables;

/// <summary>
/// The part of a definition by which several clusters share a table:
/// <code>
/// {"sites":["eu","us"],"conflicts":"newest"}
/// </code>
/// </summary>
internal static class SitesDefinition
{
    private const int Most = 8;

    /// <summary>Reads what a caller sent as <c>sites</c>.</summary>
    public static Fault? Read(JsonElement json, out ImmutableArray<string> sites)
    {
        sites = [];
        if (json.ValueKind != JsonValueKind.Array || json.GetArrayLength() is < 2 or > Most)
        {
            return new Fault("", $"is a list of 2 to {Most} names of sites: [\"eu\",\"us\"]");
        }

        var names = ImmutableArray.CreateBuilder<string>();
        foreach (var item in json.EnumerateArray())
        {
            var name = item.ValueKind == JsonValueKind.String ? item.GetString()! : "";
            if (!NodeName.IsValid(name) || names.Contains(name))
            {
                return new Fault(Places.Item("", names.Count), names.Contains(name) ? "is there twice" : $"is no name of a site: {NodeName.Form}");
            }

            names.Add(name);
        }

        sites = names.ToImmutable();
        return null;
    }

    /// <summary>What a shared table can't have.</summary>
    public static Fault? Check(TableDefinition definition) =>
        definition.Sites.IsEmpty ? null
        : definition.Leaderless is not null ? new Fault("sites", "can't share a table without a leader: a table is one of the two")
        : definition.Key == TableKey.Revision ? new Fault("key", "can't be revision in a shared table: two sites would make the same keys")
        : null;

    /// <summary>Why a site can't change the definition of a shared table: the first of its sites does, and the others follow. Null when it can.</summary>
    public static Fault? CheckChange(TableDefinition before, TableDefinition after, string own) =>
        before.Sites.IsEmpty || before.Sites[0] == own || !before.Sites.SequenceEqual(after.Sites)
        || DefinitionWriter.Told(before with { Homes = [] }).AsSpan().SequenceEqual(DefinitionWriter.Told(after with { Homes = [] }))
            ? null
            : new Fault("sites", $"names {before.Sites[0]} first, where the table is defined: change it there, and the others follow");

    /// <summary>Writes the member; nothing for a table that is not shared.</summary>
    public static void Write(Utf8JsonWriter json, TableDefinition definition)
    {
        if (definition.Sites.IsEmpty)
        {
            return;
        }

        json.WriteStartArray("sites");
        foreach (var site in definition.Sites)
        {
            json.WriteStringValue(site);
        }

        json.WriteEndArray();
    }

    /// <summary>Reads the member of a stored definition.</summary>
    public static ImmutableArray<string> Stored(JsonElement definition) =>
        definition.TryGetProperty("sites", out var sites) ? [.. sites.EnumerateArray().Select(static site => site.GetString()!)] : [];
}
