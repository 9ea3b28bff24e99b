using System.Text.Json.Nodes;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>Compares and merges a subscription definition from the command line with the stored one.</summary>
internal static class DefinitionJson
{
    /// <summary>What the node stores for a member that is left out.</summary>
    private const string Defaults = """
        {"on":["insert","update","delete"],"order":"key","origin":"own","hold":"96h","claimFor":"30s",
         "retries":["5s","5m","30m","2h","5h","10h","14h","20h","24h"],"onFailure":"dead","format":"json",
         "push.timeout":"15s","push.concurrency":16,"push.most":1}
        """;

    /// <summary>Returns the properties that the specified definition would change, such as <c>push.url</c>.</summary>
    internal static List<string> Differences(JsonObject stored, JsonObject specified)
    {
        var before = Flatten(stored);
        var after = Flatten(specified);
        var names = before.Keys.Union(after.Keys);
        return [.. names.Where(name => before.GetValueOrDefault(name) != after.GetValueOrDefault(name))];
    }

    /// <summary>
    /// Returns the stored settings that the specified definition omits, with their values, such as <c>where a:eq:1</c>.
    /// </summary>
    internal static IEnumerable<string> Removals(JsonObject stored, JsonObject specified) =>
        from name in Differences(stored, specified)
        let after = Find(specified, name)
        from value in Find(stored, name) switch
        {
            JsonObject headers => headers
                .Select(static header => header.Key)
                .Except(
                    (after as JsonObject ?? []).Select(static header => header.Key),
                    StringComparer.OrdinalIgnoreCase
                ),
            JsonArray list when name is "where" or "changed" => TextsOf(list).Except(TextsOf(after)),
            var before when before is null || after is not null => [],
            // A URL may have a secret, and deployments log what they print.
            _ when name == "push.url" => [""],
            JsonArray list => [string.Join(',', TextsOf(list))],
            var before => [$"{before}"],
        }
        select $"{name} {value}".TrimEnd();

    private static JsonNode? Find(JsonObject definition, string name) =>
        name.Split('.') is ["push", var inner] ? (definition["push"] as JsonObject)?[inner] : definition[name];

    private static IEnumerable<string> TextsOf(JsonNode? list) =>
        (list as JsonArray ?? []).Select(static item => $"{item}");

    /// <summary>Returns the stored definition, overridden by the specified properties. Headers are merged.</summary>
    internal static JsonObject Merge(JsonObject stored, JsonObject specified)
    {
        var merged = stored.DeepClone().AsObject();
        foreach (var (name, value) in specified)
        {
            // Header names are case-insensitive.
            var known = merged.FirstOrDefault(member => member.Key.Equals(name, StringComparison.OrdinalIgnoreCase));
            merged[known.Key ?? name] =
                known.Value is JsonObject inner && value is JsonObject more ? Merge(inner, more) : value?.DeepClone();
        }

        return merged;
    }

    /// <summary>
    /// Normalizes each property to comparable text, with the defaults filled in and those of <c>push</c> as
    /// <c>push.NAME</c>. It omits what the stored definition does not show: the secret, the owner, and <c>from</c>,
    /// which applies only at creation.
    /// </summary>
    private static Dictionary<string, string> Flatten(JsonObject definition)
    {
        var members = new Dictionary<string, JsonNode?>(JsonNode.Parse(Defaults)!.AsObject());
        foreach (var (name, value) in definition.Where(static member => member.Value is not null))
        {
            members[name] = value;
        }

        foreach (var (name, value) in definition["push"] as JsonObject ?? [])
        {
            members[$"push.{name}"] = value ?? members.GetValueOrDefault($"push.{name}");
        }

        return members
            .Where(static member => member.Key is not ("from" or "owner" or "push" or "push.secret"))
            .Select(static member => (member.Key, Text: TextOf(member.Key, member.Value)))
            .Where(static member => member.Text.Length > 0)
            .ToDictionary(static member => member.Key, static member => member.Text);
    }

    private static string TextOf(string name, JsonNode? value) =>
        value switch
        {
            null => "",
            // The node never returns the values of headers, so only their names are compared.
            JsonObject headers => string.Join('\n', headers.Select(static one => one.Key.ToUpperInvariant()).Order()),
            // The order of retries matters, and an empty list differs from none. All other lists are sets.
            JsonArray list when name == "retries" => $"[{string.Join('\n', list.Select(item => TextOf(name, item)))}]",
            JsonArray list => string.Join('\n', list.Select(item => TextOf(name, item)).Distinct().Order()),
            // Times are compared by their values, so that 60s equals 1m.
            _ when name is "hold" or "claimFor" or "retries" or "push.timeout"
                    && Measures.TryReadTime(value.ToString(), out var time) => time.ToString(),
            _ => value.ToString(),
        };
}
