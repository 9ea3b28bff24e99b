using System.Collections.Immutable;
using System.Text.Json;

namespace RaftCluster.Node.Core.Tables;

/// <summary>A definition as a request specifies it, before it is compared with the existing table.</summary>
/// <param name="Definition">The definition, with defaults for the members that the request omits.</param>
/// <param name="HasSites">Whether the request has <c>sites</c>. An empty list ends a sharing.</param>
/// <param name="HasTtl">Whether the request has <c>leaderless.ttl</c>.</param>
/// <param name="Warnings">
/// The column defaults that are probably mistakes, such as <c>current_timestamp</c>, which would be stored as text.
/// </param>
internal sealed record RequestedDefinition(
    TableDefinition Definition,
    bool HasSites,
    bool HasTtl,
    ImmutableArray<string> Warnings
)
{
    /// <summary>Reads the body of a request.</summary>
    /// <param name="json">The body, which is strict JSON already.</param>
    /// <param name="stored">The table's current definition; null for a new table.</param>
    /// <param name="requested">What was read.</param>
    /// <returns>The validation error; null if there is none.</returns>
    public static ValidationError? Read(
        string table,
        JsonElement json,
        TableDefinition? stored,
        out RequestedDefinition requested
    )
    {
        requested = new RequestedDefinition(TableDefinition.Free, HasSites: false, HasTtl: false, Warnings: []);
        if (DefinitionReader.Read(table, json, out var definition) is { } malformed)
        {
            return malformed;
        }

        if (DefaultMistakes.Find(json, stored, out var warnings) is { } mistake)
        {
            return mistake;
        }

        var hasTtl = json.TryGetProperty("leaderless", out var leaderless) && leaderless.TryGetProperty("ttl", out _);
        requested = new RequestedDefinition(definition, json.TryGetProperty("sites", out _), hasTtl, warnings);
        return null;
    }
}
