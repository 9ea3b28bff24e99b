using System.Text.Json;
using System.Text.Json.Nodes;

namespace RaftCluster.Client;

/// <summary>
/// Merges a program's table definition into the existing one. Instances of a service start in any order, so an older
/// build must not undo what a newer one added: columns, their allowed values and their defaults. The merge also
/// preserves what the program does not mention: sharing, quotas, quorums, and properties that this client does not
/// know.
/// </summary>
internal static class DefinitionMerge
{
    private static readonly string[] _settings = ["maxRows", "maxBytes", "sites", "home"];
    private static readonly string[] _terms = ["n", "w", "r", "sloppy", "ttl"];

    /// <summary>Parses a definition. Returns null if it can't be merged, so that the node reports the error.</summary>
    internal static JsonObject? Read(ReadOnlySpan<byte> definition)
    {
        try
        {
            return JsonNode.Parse(definition, documentOptions: new() { AllowDuplicateProperties = false }) is JsonObject read
                && (read["columns"] is null || ColumnsOf(read) is not null) ? read : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Returns the existing definition plus what the requested one adds.</summary>
    /// <param name="found">The existing definition.</param>
    /// <param name="wanted">The definition that the program requests.</param>
    /// <param name="onlyAdds">Whether the table also keeps the settings for which the program has other values.</param>
    /// <returns>Null when nothing is missing.</returns>
    internal static JsonObject? Of(JsonObject found, JsonObject wanted, bool onlyAdds)
    {
        var before = (JsonObject)found.DeepClone();
        foreach (var name in TableDefinition.ReportedMembers)
        {
            before.Remove(name);
        }

        var there = ColumnsOf(found) ?? [];
var stated = ColumnsOf(wanted);
        // A program that lacks some columns is an older build, so where both specify a value, the table's wins.
        var isOlder = there.Keys.Any(name => stated?.ContainsKey(name) != true);
        var merged = (JsonObject)before.DeepClone();
        foreach (var (name, value) in wanted)
        {
            if (value is not null && !TableDefinition.ReportedMembers.Contains(name))
            {
                merged[name] = name == "columns"
                    ? Columns(there, stated!, isOlder)
                    : Member(name, before[name], value, isOlder, onlyAdds).DeepClone();
            }
        }

        // The key source defaults to "given". A table can't change it, so the node rejects a mismatch.
        merged["key"] = wanted["key"]?.DeepClone() ?? "given";
        before["key"] ??= "given";
        if (JsonNode.DeepEquals(merged, before))
        {
            return null;
        }

        if (found["builtIn"] is not null)
        {
            // The definition of kv is its quota alone.
            merged.Remove("name");
            merged.Remove("key");
        }

        return merged;
    }

    /// <summary>Returns the settings in which a table differs from the program's definition.</summary>
    internal static List<string> Kept(JsonObject table, JsonObject wanted)
    {
        var kept = _settings.Where(name => !JsonNode.DeepEquals(table[name], wanted[name])).ToList();
        if (table["leaderless"] is JsonObject there)
        {
            var stated = wanted["leaderless"] as JsonObject ?? [];
            kept.AddRange(
                from term in _terms
                where !JsonNode.DeepEquals(TermOf(there, term), TermOf(stated, term))
                select $"leaderless.{term}");
        }

        return kept;
    }

    /// <summary>Merges one property of the definition other than its columns.</summary>
    private static JsonNode Member(string name, JsonNode? found, JsonNode wanted, bool isOlder, bool onlyAdds) =>
        (name, found, wanted) switch
        {
            (_, null, _) => wanted,
            ("maxRows" or "maxBytes", _, _) when isOlder || (onlyAdds && Number(wanted) < Number(found)) => found,
            ("sites", JsonArray there, JsonArray stated) => Sites(there, stated),
            // The rows' homes may have moved since the program was built.
            ("home", _, _) => found,
            ("leaderless", _, _) when onlyAdds => found,
            ("leaderless", JsonObject there, JsonObject stated) => Leaderless(there, stated),
            _ => wanted,
        };

    private static JsonObject Leaderless(JsonObject found, JsonObject wanted)
    {
        var merged = (JsonObject)found.DeepClone();
        // A sloppy table acknowledges writes below its quorums, which would undo the quorums that the program asks for.
        if (wanted["w"] is not null && wanted["r"] is not null)
        {
            merged.Remove("sloppy");
        }

        foreach (var (term, _) in wanted)
        {
            if (TermOf(wanted, term) is not { } value)
            {
                merged.Remove(term);
            }
            else if (!JsonNode.DeepEquals(TermOf(found, term), value))
            {
                merged[term] = wanted[term]!.DeepClone();
            }
            else
            {
                merged[term] = found[term]!.DeepClone();
            }
        }

        return merged;
    }

    /// <summary>Normalizes a setting of <c>leaderless</c> for comparison; null for its default.</summary>
    private static JsonNode? TermOf(JsonObject terms, string name) => terms[name] switch
    {
        { } value when value.GetValueKind() is JsonValueKind.False => null,
        { } value when Is(value, "majority") || Is(value, "quorum") || Is(value, "never") => null,
        { } value when name == "ttl" && TimeOf(value) is { } time => time.Ticks,
        var value => value,
    };

    private static TimeSpan? TimeOf(JsonNode node)
    {
        try
        {
            return node.GetValueKind() is JsonValueKind.String ? WireTime.Parse(node.GetValue<string>()) : null;
        }
        catch (JsonException)
        {
            // The node says what is wrong with it.
            return null;
        }
    }

    private static JsonArray Sites(JsonArray found, JsonArray wanted)
    {
        var added = wanted.Where(site => !found.Any(known => JsonNode.DeepEquals(known, site)));
        return [.. found.Concat(added).Select(static site => site?.DeepClone())];
    }

    private static JsonArray Columns(
        OrderedDictionary<string, JsonObject> found, OrderedDictionary<string, JsonObject> wanted, bool isOlder)
    {
        var columns = new JsonArray();
        foreach (var (name, column) in found)
        {
            columns.Add(wanted.TryGetValue(name, out var other) ? Column(column, other, isOlder) : column.DeepClone());
        }

        foreach (var (name, column) in wanted)
        {
            if (!found.ContainsKey(name))
            {
                columns.Add(column.DeepClone());
            }
        }

        return columns;
    }

    /// <summary>Merges a column so that it accepts every value that either definition accepts.</summary>
    private static JsonObject Column(JsonObject found, JsonObject wanted, bool isOlder)
    {
        var merged = (JsonObject)found.DeepClone();
        foreach (var (name, value) in wanted)
        {
            var stays = name switch
            {
                "type" => Is(found[name], "any"),
                "nullable" => found[name]?.GetValueKind() is JsonValueKind.True,
                "default" => value is null || (isOlder && found[name] is not null),
                _ => false,
            };
            if (!stays)
            {
                merged[name] = value?.DeepClone();
            }
        }

        return merged;
    }

    /// <summary>Returns a definition's columns by name, in order; null if it has none or they are malformed.</summary>
    private static OrderedDictionary<string, JsonObject>? ColumnsOf(JsonObject definition)
    {
        if (definition["columns"] is not JsonArray list)
        {
            return null;
        }

        var columns = new OrderedDictionary<string, JsonObject>(StringComparer.Ordinal);
        foreach (var item in list)
        {
            if (item is not JsonObject column || column["name"] is not JsonValue name || !name.TryGetValue<string>(out var text)
                || !columns.TryAdd(text, column))
            {
                return null;
            }
        }

        return columns;
    }

    private static long? Number(JsonNode node) =>
        node is JsonValue value && value.TryGetValue<long>(out var number) ? number : null;

    private static bool Is(JsonNode? node, string text) => node is JsonValue value && value.TryGetValue<string>(out var found) && found == text;
}
