using System.Text.Json.Nodes;

namespace RaftCluster.Client;

/// <summary>
/// Decides for <see cref="TypedPatch{T}"/> whether the caller has changed a column that the stored row lacks. The
/// type's initializer has filled in such a column, so comparing objects does not tell. Each method corrects
/// <c>before</c>, the row that the caller's value is compared with. <c>held</c> is the object that the read returned.
/// </summary>
internal static class MissingColumns
{
    private static HashSet<string> NamesOf(JsonObject row) =>
        row.Select(static column => column.Key).ToHashSet(StringComparer.OrdinalIgnoreCase);

    /// <summary>
    /// The caller may have assigned a missing column its default, which leaves no trace in the object. So each such
    /// column counts as changed. Returns whether any had a default.
    /// </summary>
    internal static bool AssumeAssigned(JsonObject before, JsonObject stored, JsonObject after)
    {
        var (names, hadDefaults) = (NamesOf(stored), false);
        foreach (var (name, _) in after.Where(column => column.Value is not null && !names.Contains(column.Key)))
        {
            hadDefaults |= before[name] is not null;
            _ = before.Remove(name);
        }

        return hadDefaults;
    }

    /// <summary>
    /// A coarse clock gives two readings in a row the same value. So a missing column that any initializer fills counts
    /// as changed only if the copy differs from the held object.
    /// </summary>
    internal static void KeepInitialized(JsonObject before, JsonObject stored, JsonObject held)
    {
        var names = NamesOf(stored);
        foreach (var (name, value) in before.Where(column => !names.Contains(column.Key)).ToList())
        {
            if (value is JsonValue && value.ToJsonString() is not ("0" or "false" or "\"\""))
            {
                before[name] = held[name]?.DeepClone();
            }
        }
    }

    /// <summary>
    /// An initializer such as <c>Guid.NewGuid()</c> gives a missing member another value at each reading. That is no
    /// change by the caller, so the first reading takes the held value wherever the second differs.
    /// </summary>
    internal static void KeepGenerated(JsonNode? first, JsonNode? second, JsonNode? held)
    {
        if ((first, second, held) is (JsonArray elements, JsonArray secondElements, JsonArray heldElements))
        {
            foreach (var (element, secondElement, heldElement) in elements.Zip(secondElements, heldElements))
            {
                KeepGenerated(element, secondElement, heldElement);
            }
        }
        else if ((first, second, held) is (JsonObject members, JsonObject secondMembers, JsonObject heldMembers))
        {
            foreach (var (name, value) in members.ToList())
            {
                if (value is JsonValue && !JsonNode.DeepEquals(value, secondMembers[name]))
                {
                    members[name] = heldMembers[name]?.DeepClone();
                }
                else
                {
                    KeepGenerated(value, secondMembers[name], heldMembers[name]);
                }
            }
        }
    }
}
