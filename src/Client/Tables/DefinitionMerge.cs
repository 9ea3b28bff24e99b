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
    private static readonly string[] _leaderlessSettings = ["n", "w", "r", "sloppy", "ttl"];

    /// <summary>Parses a definition. Returns null if it can't be merged, so that the node reports the error.</summary>
    internal static JsonObject? Read(ReadOnlySpan<byte> definition)
    {
        try
        {
            return
                JsonNode.Parse(definition, documentOptions: new() { AllowDuplicateProperties = false })
                    is JsonObject read
                && (read["columns"] is null || ColumnsOf(read) is not null)
                ? read
                : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Returns the existing definition plus what the requested one adds.</summary>
    /// <param name="found">The existing definition.</param>
    /// <param name="requested">The definition that the program requests.</param>
    /// <param name="onlyAdds">Whether the table also keeps the settings for which the program has other values.</param>
    /// <returns>Null when nothing is missing.</returns>
    internal static JsonObject? Of(JsonObject found, JsonObject requested, bool onlyAdds)
    {
        // ReportedMembers are the status that a node adds, such as the row count. They are no part of the definition.
        var before = (JsonObject)found.DeepClone();
        foreach (var name in TableDefinition.ReportedMembers)
        {
            before.Remove(name);
        }

        var existingColumns = ColumnsOf(found) ?? [];
        var requestedColumns = ColumnsOf(requested);
        // A program that lacks some columns is an older build, so where both specify a value, the table's wins.
        var isOlder = existingColumns.Keys.Any(name => requestedColumns?.ContainsKey(name) != true);
        var merged = (JsonObject)before.DeepClone();
        foreach (var (name, value) in requested)
        {
            if (value is not null && !TableDefinition.ReportedMembers.Contains(name))
            {
                merged[name] =
                    name == "columns"
                        ? Columns(existingColumns, requestedColumns!, isOlder)
                        : Member(name, before[name], value, isOlder, onlyAdds).DeepClone();
            }
        }

        // "key" says where keys come from, and defaults to "given". A table can't change it. So always send the
        // program's value, even if it omits it, for the node to reject a mismatch.
        merged["key"] = requested["key"]?.DeepClone() ?? "given";
        before["key"] ??= "given";
        if (JsonNode.DeepEquals(merged, before))
        {
            return null;
        }

        if (found["builtIn"] is not null)
        {
            // The only built-in table is kv. Its definition is its quota alone.
            merged.Remove("name");
            merged.Remove("key");
        }

        return merged;
    }

    /// <summary>Returns the settings in which a table differs from the program's definition.</summary>
    internal static List<string> DifferingSettings(JsonObject table, JsonObject requested)
    {
        var differing = _settings.Where(name => !JsonNode.DeepEquals(table[name], requested[name])).ToList();
        if (table["leaderless"] is JsonObject existing)
        {
            var specified = requested["leaderless"] as JsonObject ?? [];
            differing.AddRange(
                from setting in _leaderlessSettings
                where !JsonNode.DeepEquals(SettingOf(existing, setting), SettingOf(specified, setting))
                select $"leaderless.{setting}"
            );
        }

        return differing;
    }

    /// <summary>Merges one property of the definition other than its columns.</summary>
    private static JsonNode Member(string name, JsonNode? found, JsonNode requested, bool isOlder, bool onlyAdds) =>
        (name, found, requested) switch
        {
            // The table does not have the property yet.
            (_, null, _) => requested,
            // An older build never changes a quota, and a merge that only adds never lowers one.
            ("maxRows" or "maxBytes", _, _) when isOlder || (onlyAdds && Number(requested) < Number(found)) => found,
            ("sites", JsonArray existing, JsonArray specified) => Sites(existing, specified),
            // The rows' homes may have moved since the program was built.
            ("home", _, _) => found,
            // An operator may have tuned the quorums, and a merge that only adds leaves them alone.
            ("leaderless", _, _) when onlyAdds => found,
            ("leaderless", JsonObject existing, JsonObject specified) => Leaderless(existing, specified),
            _ => requested,
        };

    private static JsonObject Leaderless(JsonObject found, JsonObject requested)
    {
        var merged = (JsonObject)found.DeepClone();
        // A sloppy table acknowledges writes below its quorums, which would undo the quorums that the program asks for.
        // If the program asks for sloppy too, the loop below adds it again.
        if (requested["w"] is not null && requested["r"] is not null)
        {
            merged.Remove("sloppy");
        }

        foreach (var (setting, _) in requested)
        {
            if (SettingOf(requested, setting) is not { } value)
            {
                // The program asks for the default, which a definition expresses by omitting the setting.
                merged.Remove(setting);
            }
            else if (!JsonNode.DeepEquals(SettingOf(found, setting), value))
            {
                merged[setting] = requested[setting]!.DeepClone();
            }
            else
            {
                // Both mean the same, as "60s" and "1m" do. Keep the stored spelling, so that it counts as no change.
                merged[setting] = found[setting]!.DeepClone();
            }
        }

        return merged;
    }

    /// <summary>Normalizes a setting of <c>leaderless</c> for comparison; null for its default.</summary>
    private static JsonNode? SettingOf(JsonObject settings, string name) =>
        settings[name] switch
        {
            // The defaults: sloppy is false, w and r are a majority (also spelled "quorum"), and the TTL is never.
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

    /// <summary>Returns the table's sites, followed by the requested ones that it lacks.</summary>
    private static JsonArray Sites(JsonArray found, JsonArray requested)
    {
        var added = requested.Where(site => !found.Any(known => JsonNode.DeepEquals(known, site)));
        return [.. found.Concat(added).Select(static site => site?.DeepClone())];
    }

    /// <summary>Returns the table's columns in their order, followed by the requested ones that it lacks.</summary>
    private static JsonArray Columns(
        OrderedDictionary<string, JsonObject> found,
        OrderedDictionary<string, JsonObject> requested,
        bool isOlder
    )
    {
        var columns = new JsonArray();
        foreach (var (name, column) in found)
        {
            columns.Add(
                requested.TryGetValue(name, out var other) ? Column(column, other, isOlder) : column.DeepClone()
            );
        }

        foreach (var (name, column) in requested)
        {
            if (!found.ContainsKey(name))
            {
                columns.Add(column.DeepClone());
            }
        }

        return columns;
    }

    /// <summary>Merges a column so that it accepts every value that either definition accepts.</summary>
    private static JsonObject Column(JsonObject found, JsonObject requested, bool isOlder)
    {
        var merged = (JsonObject)found.DeepClone();
        foreach (var (name, value) in requested)
        {
            // A column of any type, or a nullable one, is never narrowed. A default is never removed, and an older
            // build does not change it.
            var keepsExisting = name switch
            {
                "type" => Is(found[name], "any"),
                "nullable" => found[name]?.GetValueKind() is JsonValueKind.True,
                "default" => value is null || (isOlder && found[name] is not null),
                _ => false,
            };
            if (!keepsExisting)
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
            if (
                item is not JsonObject column
                || column["name"] is not JsonValue name
                || !name.TryGetValue<string>(out var text)
                || !columns.TryAdd(text, column)
            )
            {
                return null;
            }
        }

        return columns;
    }

    private static long? Number(JsonNode node) =>
        node is JsonValue value && value.TryGetValue<long>(out var number) ? number : null;

    private static bool Is(JsonNode? node, string text) =>
        node is JsonValue value && value.TryGetValue<string>(out var found) && found == text;
}
