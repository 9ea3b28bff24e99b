using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace RaftCluster.Client;

/// <summary>
/// Merges a program's table definition into the existing one. Instances of a service start in any order, so an older
/// build must not undo what a newer one added: columns, their allowed values and their defaults. The merge also
/// preserves what the program does not mention: sharing, quotas, quorums, and properties that this client does not
/// know.
/// </summary>
/// <remarks>
/// <see cref="TableCatalog"/> reads the table's definition, merges with <see cref="Of"/>, and writes the result back.
/// For example, the table has the columns name and email, and the program asks for name and age. The result has all
/// three. The program lacks email, so it counts as an older build, which changes no existing quota or default.
/// </remarks>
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
        var before = WithoutStatus(found);

        var existingColumns = ColumnsOf(found) ?? [];
        var requestedColumns = ColumnsOf(requested);
        // A program that lacks some columns is an older build, so where both specify a value, the table's wins.
        var isOlderBuild = existingColumns.Keys.Any(name => requestedColumns?.ContainsKey(name) != true);
        var merged = (JsonObject)before.DeepClone();
        foreach (var (name, value) in requested)
        {
            if (value is not null && !TableDefinition.ReportedMembers.Contains(name))
            {
                merged[name] =
                    name == "columns"
                        ? MergeColumns(existingColumns, requestedColumns!, isOlderBuild)
                        : MergeProperty(name, before[name], value, isOlderBuild, onlyAdds).DeepClone();
            }
        }

        // "key" says where keys come from, and defaults to "given". It can never change. The program's value is sent
        // even if it is the default, so that the node rejects a program which expects other keys than the table has.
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

    /// <summary>The columns that a table lacks, as a definition that accepts any values; null for none.</summary>
    internal static byte[]? OfMissingColumns(JsonObject found, JsonObject requested)
    {
        if (ColumnsOf(found) is not { } existing || ColumnsOf(requested) is not { } wanted)
        {
            return null;
        }

        JsonNode[] missing =
        [
            .. wanted
                .Keys.Except(existing.Keys)
                .Select(static name => new JsonObject
                {
                    ["name"] = name,
                    ["type"] = "any",
                    ["nullable"] = true,
                }),
        ];
        return missing.Length == 0
            ? null
            : Encoding.UTF8.GetBytes(new JsonObject { ["columns"] = new JsonArray(missing) }.ToJsonString());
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
                where !JsonNode.DeepEquals(NormalizedSetting(existing, setting), NormalizedSetting(specified, setting))
                select $"leaderless.{setting}"
            );
        }

        return differing;
    }

    /// <summary>Copies a definition without the status that a node adds to it, such as the row count.</summary>
    private static JsonObject WithoutStatus(JsonObject definition)
    {
        var copy = (JsonObject)definition.DeepClone();
        foreach (var name in TableDefinition.ReportedMembers)
        {
            copy.Remove(name);
        }

        return copy;
    }

    /// <summary>Merges one property of the definition other than its columns.</summary>
    private static JsonNode MergeProperty(
        string name,
        JsonNode? found,
        JsonNode requested,
        bool isOlderBuild,
        bool onlyAdds
    ) =>
        (name, found, requested) switch
        {
            // The table does not have the property yet.
            (_, null, _) => requested,
            // An older build never changes a quota, and a merge that only adds never lowers one.
            ("maxRows" or "maxBytes", _, _) when isOlderBuild || (onlyAdds && Number(requested) < Number(found)) =>
                found,
            ("sites", JsonArray existing, JsonArray specified) => MergeSites(existing, specified),
            // The rows' homes may have moved since the program was built.
            ("home", _, _) => found,
            // An operator may have tuned the quorums, and a merge that only adds leaves them alone. It takes a longer
            // default TTL, because rows would otherwise expire before the program expects it.
            ("leaderless", JsonObject existing, JsonObject specified) when onlyAdds && RaisesTtl(existing, specified) =>
                MergeLeaderless(existing, new JsonObject { ["ttl"] = specified["ttl"]!.DeepClone() }),
            ("leaderless", _, _) when onlyAdds => found,
            ("leaderless", JsonObject existing, JsonObject specified) => MergeLeaderless(existing, specified),
            _ => requested,
        };

    /// <summary>Whether the program specifies a longer default TTL. A table without one has the longest.</summary>
    private static bool RaisesTtl(JsonObject found, JsonObject requested) =>
        found["ttl"] is { } stored
        && requested["ttl"] is { } specified
        && (Is(specified, "never") || TimeOf(specified) > TimeOf(stored));

    /// <summary>Applies the quorums and other settings that the program specifies, and keeps the rest.</summary>
    private static JsonObject MergeLeaderless(JsonObject found, JsonObject requested)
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
            if (NormalizedSetting(requested, setting) is not { } value)
            {
                // The program asks for the default, which a definition expresses by omitting the setting.
                merged.Remove(setting);
            }
            else if (!JsonNode.DeepEquals(NormalizedSetting(found, setting), value))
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
    private static JsonNode? NormalizedSetting(JsonObject settings, string name) =>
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
    private static JsonArray MergeSites(JsonArray found, JsonArray requested)
    {
        var added = requested.Where(site => !found.Any(known => JsonNode.DeepEquals(known, site)));
        return [.. found.Concat(added).Select(static site => site?.DeepClone())];
    }

    /// <summary>Returns the table's columns in their order, followed by the requested ones that it lacks.</summary>
    private static JsonArray MergeColumns(
        OrderedDictionary<string, JsonObject> found,
        OrderedDictionary<string, JsonObject> requested,
        bool isOlderBuild
    )
    {
        var columns = new JsonArray();
        foreach (var (name, column) in found)
        {
            columns.Add(
                requested.TryGetValue(name, out var specified)
                    ? MergeColumn(column, specified, isOlderBuild)
                    : column.DeepClone()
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
    private static JsonObject MergeColumn(JsonObject found, JsonObject requested, bool isOlderBuild)
    {
        var merged = (JsonObject)found.DeepClone();
        foreach (var (name, value) in requested)
        {
            // A column of any type, or a nullable one, is never narrowed. A default is never removed, and an older
            // build does not change it.
            var keepsExisting = name switch
            {
                "type" or "format" => Is(found["type"], "any"),
                "nullable" => found[name]?.GetValueKind() is JsonValueKind.True,
                "default" => value is null || (isOlderBuild && found[name] is not null),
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
    internal static OrderedDictionary<string, JsonObject>? ColumnsOf(JsonObject definition)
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
