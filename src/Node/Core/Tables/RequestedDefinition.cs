using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;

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
    /// <summary>The placeholder that the methods below return with an error.</summary>
    public static RequestedDefinition None { get; } =
        new(TableDefinition.Free, HasSites: false, HasTtl: false, Warnings: []);

    /// <summary>Whether the request has <c>conflicts</c>.</summary>
    public bool HasRule { get; init; }

    /// <summary>Whether it is the union of an existing table's definition and the one that an ensure wants.</summary>
    public bool IsEnsure { get; init; }

    /// <summary>
    /// Reads a request that adds, changes or drops one column. It edits the JSON of the stored definition, and then
    /// validates that as if the caller had sent all of it.
    /// </summary>
    /// <param name="column">The column, whose name is optional; null to drop it.</param>
    public static ValidationError? ReadColumn(
        string table,
        string name,
        JsonElement? column,
        TableDefinition stored,
        out RequestedDefinition requested
    )
    {
        requested = None;
        var reader = column is null ? null : new ObjectReader(column.Value);
        if (reader?.Text("name") is { } specified && specified != name)
        {
            reader.Fail("name", $"must match the name in the path, '{name}'");
        }

        if (reader?.Fault is { } fault)
        {
            return fault;
        }

        // Replace the column at its position, or append it if it is new.
        var definition = JsonNode.Parse(DefinitionWriter.ForCaller(stored), documentOptions: StrictJson.Options)!;
        var columns = (definition["columns"] ??= new JsonArray()).AsArray();
        var at = stored.IndexOf(name) is >= 0 and var found ? found : columns.Count;
        if (at < columns.Count)
        {
            columns.RemoveAt(at);
        }

        if (column is not null)
        {
            columns.Insert(at, JsonObject.Create(column.Value));
            columns[at]!["name"] = name;
        }

        // Check the JSON again: the column is now nested two levels deeper than in the request, and may be too deep.
        var text = JsonText.Write(json => definition.WriteTo(json));
        using var whole = StrictJson.Check(text) is null ? JsonDocument.Parse(text, StrictJson.Options) : null;
        var error = whole is null ? StrictJson.Check(text) : Read(table, whole.RootElement, stored, out requested);

        // The caller has sent only the column, so an error in columns[2].type is reported as one in type.
        var path = $"{JsonPaths.Item("columns", at)}.";
        return error?.Path.StartsWith(path, StringComparison.Ordinal) == true
            ? error with
            {
                Path = error.Path[path.Length..],
            }
            : error;
    }

    /// <summary>Reads the body of a request.</summary>
    /// <param name="json">The body, which is strict JSON already.</param>
    /// <param name="stored">The table's current definition; null for a new table.</param>
    /// <param name="reader">A reader of the body that has taken further members; null for none.</param>
    /// <returns>The validation error; null if there is none.</returns>
    public static ValidationError? Read(
        string table,
        JsonElement json,
        TableDefinition? stored,
        out RequestedDefinition requested,
        ObjectReader? reader = null
    )
    {
        requested = None;
        if (DefinitionReader.Read(table, reader ?? new(json, inTextOrder: true), out var definition) is { } malformed)
        {
            return malformed;
        }

        if (DefaultMistakes.Find(json, stored, out var warnings) is { } mistake)
        {
            return mistake;
        }

        var hasTtl = json.TryGetProperty("leaderless", out var leaderless) && leaderless.TryGetProperty("ttl", out _);
        requested = new RequestedDefinition(definition, json.TryGetProperty("sites", out _), hasTtl, warnings)
        {
            HasRule = json.TryGetProperty("conflicts", out _),
        };
        return null;
    }
}
