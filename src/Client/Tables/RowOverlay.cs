using System.Text.Json.Nodes;

namespace RaftCluster.Client;

/// <summary>
/// Carries a typed change over to stored JSON. The stored JSON may have members that the type lacks, at any depth, and
/// they stay.
/// </summary>
internal static class RowOverlay
{
    /// <summary>Returns a copy of <paramref name="stored"/> with the difference of the other two.</summary>
    internal static JsonObject Apply(JsonObject stored, JsonObject before, JsonObject after)
    {
        var result = stored.DeepClone().AsObject();

        // The type may have read a name in another letter case than it writes.
        var spellings = stored
            .Select(static member => member.Key)
            .Where(name => !before.ContainsKey(name) && !after.ContainsKey(name))
            .ToHashSet(StringComparer.OrdinalIgnoreCase);
        foreach (var (name, _) in before.Where(member => !after.ContainsKey(member.Key)))
        {
            _ = result.Remove(StoredName(name));
        }

        foreach (var (name, value) in after)
        {
            if (!before.TryGetPropertyValue(name, out var old))
            {
                // The discriminator of a derived type must stay first.
                _ = result.Remove(name);
                result.Insert(after.GetAt(0).Key == name ? 0 : result.Count, name, value?.DeepClone());
            }
            else if (!JsonNode.DeepEquals(old, value))
            {
                result[StoredName(name)] = Changed(stored[StoredName(name)], old, value);
            }
        }

        return result;

        string StoredName(string name) =>
            !stored.ContainsKey(name) && spellings.TryGetValue(name, out var other) ? other : name;
    }

    private static JsonNode? Changed(JsonNode? stored, JsonNode? before, JsonNode? after) =>
        (stored, before, after) switch
        {
            (JsonObject found, JsonObject old, JsonObject value) when CanRemove(found, old, value) => Apply(
                found,
                old,
                value
            ),
            (JsonArray found, JsonArray old, JsonArray value) => Apply(found, old, value),
            _ => after?.DeepClone(),
        };

    /// <summary>False if a removed member is stored under another name, as a dictionary's key may be.</summary>
    private static bool CanRemove(JsonObject stored, JsonObject before, JsonObject after) =>
        before.All(member => member.Value is null || after.ContainsKey(member.Key) || stored.ContainsKey(member.Key));

    /// <summary>Keeps the stored form of each unchanged element, wherever it has moved.</summary>
    private static JsonArray Apply(JsonArray stored, JsonArray before, JsonArray after)
    {
        var unchanged = before
            .Zip(stored)
            .Where(static pair => pair.First is JsonObject or JsonArray && Agree(pair.First, pair.Second))
            .GroupBy(static pair => pair.First!.ToJsonString(), static pair => pair.Second)
            .ToDictionary(static equal => equal.Key, static equal => new Queue<JsonNode?>(equal));
        return new JsonArray([.. after.Select(element => StoredForm(element)?.DeepClone())]);

        JsonNode? StoredForm(JsonNode? element) =>
            element is not null && unchanged.TryGetValue(element.ToJsonString(), out var equal) && equal.Count > 0
                ? equal.Dequeue()
                : element;
    }

    /// <summary>Whether the stored element has all of the typed one. A set may have reordered the elements.</summary>
    private static bool Agree(JsonNode? typed, JsonNode? stored) =>
        (typed, stored) switch
        {
            (JsonObject one, JsonObject other) => one.All(member =>
                other.TryGetPropertyValue(member.Key, out var value) ? Agree(member.Value, value) : member.Value is null
            ),
            (JsonArray one, JsonArray other) => one.Count == other.Count
                && one.Zip(other, Agree).All(static agrees => agrees),
            _ => JsonNode.DeepEquals(typed, stored),
        };
}
