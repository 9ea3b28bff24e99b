using System.Text.Json.Nodes;

namespace RaftCluster.Client;

/// <summary>Finds the stored element that each element of a changed list has come from.</summary>
/// <remarks>
/// For a changed element this is a guess, so it decides only whether a field is written, and never its value.
/// </remarks>
internal static class ElementOrigins
{
    /// <summary>Returns pairs of an old and a new position. An element that the caller has added is in none.</summary>
    /// <param name="stored">The stored list.</param>
    /// <param name="before">The list as the type writes it before the change.</param>
    /// <param name="after">The same after the change.</param>
    /// <param name="shape">The type of the elements.</param>
    internal static List<(int From, int To)> Find(JsonArray stored, JsonArray before, JsonArray after, JsonShape shape)
    {
        // A set may have reordered the elements, and then a position says nothing about the stored element.
        var unused = Enumerable
            .Range(0, before.Count == stored.Count ? stored.Count : 0)
            .Where(at => stored[at] is JsonObject or JsonArray)
            .Where(at => RowOverlay.Agree((before[at], shape.Normalize(stored[at]), stored[at])))
            .GroupBy(at => Text(before[at]))
            .ToDictionary(static equal => equal.Key, static equal => new Queue<int>(equal));
        List<(int From, int To)> pairs = [];
        List<int> added = [];
        foreach (var (to, element) in after.Index())
        {
            if (unused.TryGetValue(Text(element), out var equal) && equal.TryDequeue(out var from))
            {
                pairs.Add((from, to));
            }
            else
            {
                added.Add(to);
            }
        }

        // A changed element keeps its key, and a nested list its position. Any other is new, and is written whole.
        var removed = unused.Values.SelectMany(static equal => equal).ToHashSet();
        var owners = removed.ToLookup(from => KeyOf(stored[from], before[from], shape));
        foreach (var to in added)
        {
            var from =
                after[to] is JsonArray
                    ? to
                    : Fields(after[to])
                        .Where(field => owners[field].Count() == 1)
                        .Select(field => owners[field].First())
                        .FirstOrDefault(-1);
            if (removed.Remove(from))
            {
                pairs.Add((from, to));
            }
        }

        return pairs;
    }

    /// <summary>The first stored field that is text or an id. Other numbers are equal by chance.</summary>
    private static (string Name, string Value)? KeyOf(JsonNode? stored, JsonNode? read, JsonShape shape) =>
        Fields(read)
            .Where(field => stored is JsonObject fields && shape.NameIn(fields, field.Name) is not null)
            .Where(static field => !field.Name.StartsWith('$') && field.Value is not ("true" or "false" or "null"))
            .Where(static field =>
                field.Value[0] == '"' || field.Name.EndsWith("id", StringComparison.OrdinalIgnoreCase)
            )
            .Cast<(string, string)?>()
            .FirstOrDefault();

    private static string Text(JsonNode? node) => node?.ToJsonString() ?? "null";

    private static IEnumerable<(string Name, string Value)> Fields(JsonNode? element) =>
        (element as JsonObject)?.Select(static field => (field.Key, Text(field.Value))) ?? [];
}
