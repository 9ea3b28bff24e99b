using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>
/// Applies a change of a typed object to the stored JSON, as a three-way merge. The stored JSON may have fields that
/// the type lacks, at any depth, and they stay.
/// </summary>
/// <remarks>
/// <c>before</c> and <c>after</c> are the object as the type writes it. For example, <c>{"a":1,"x":9}</c> is stored,
/// and a type without x changes <c>{"a":1}</c> to <c>{"a":2}</c>. The result is <c>{"a":2,"x":9}</c>.
/// </remarks>
internal static class RowOverlay
{
    /// <summary>Returns a copy of <paramref name="stored"/> with the difference of the other two.</summary>
    /// <remarks><paramref name="onLoss"/> gets the path of a field that the type lacks and the copy loses.</remarks>
    internal static JsonObject Apply(
        JsonObject stored,
        JsonObject before,
        JsonObject after,
        JsonShape shape,
        Action<string> onLoss
    )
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

        // Another derived type or case also ends the properties that the serializer has omitted.
        var (previous, current) = (shape.Case(before), shape.Case(after));
        foreach (var name in spellings)
        {
            if (previous.Property(before, name) is not null && current.Property(after, name) is null)
            {
                _ = result.Remove(name);
            }
        }

        foreach (var (name, value) in after)
        {
            var isNew = !before.TryGetPropertyValue(name, out var old);
            var isDiscriminator = name == current.Type?.PolymorphismOptions?.TypeDiscriminatorPropertyName;
            if (isNew || (isDiscriminator && !JsonNode.DeepEquals(old, value)))
            {
                // Write the field afresh. The discriminator of a derived type must stay first.
                _ = result.Remove(current.NameIn(stored, name) ?? name);
                var isFirst = after.GetAt(0).Key == name && current.Property(after, name) is null;
                result.Insert(isFirst ? 0 : result.Count, name, value?.DeepClone());
            }
            else if (!JsonNode.DeepEquals(old, value))
            {
                result[StoredName(name)] = ApplyToValue(
                    stored[StoredName(name)],
                    old,
                    value,
                    current.Field(after, name),
                    onLoss
                );
            }
        }

        return result;

        string StoredName(string name) =>
            !stored.ContainsKey(name) && spellings.TryGetValue(name, out var other) ? other : name;
    }

    private static JsonNode? ApplyToValue(
        JsonNode? stored,
        JsonNode? before,
        JsonNode? after,
        JsonShape shape,
        Action<string> onLoss
    ) =>
        (stored, before, after) switch
        {
            (JsonObject found, JsonObject old, JsonObject value) when CanRemove(found, old, value, shape.Case(old)) =>
                Apply(found, old, value, shape, onLoss),
            (JsonArray found, JsonArray old, JsonArray value) => Apply(
                found,
                old,
                value,
                shape.Case(value).Element,
                onLoss
            ),
            (JsonObject found, JsonObject old, JsonObject { Count: > 0 } value) => Respell(
                found,
                old,
                value,
                shape.Case(old),
                onLoss
            ),
            _ => after?.DeepClone(),
        };

    /// <summary>Gives a dictionary's stored keys the serializer's spelling, to find the removed entries.</summary>
    private static JsonNode Respell(
        JsonObject stored,
        JsonObject before,
        JsonObject after,
        JsonShape shape,
        Action<string> onLoss
    )
    {
        if (shape.Type?.Kind is JsonTypeInfoKind.Dictionary)
        {
            var entries = new JsonObject();
            foreach (var (key, value) in stored)
            {
                var typed = shape.Normalize(new JsonObject { [key] = value?.DeepClone() });
                entries[typed is JsonObject { Count: 1 } entry ? entry.GetAt(0).Key : key] = value?.DeepClone();
            }

            if (CanRemove(entries, before, after, shape))
            {
                return Apply(entries, before, after, shape, path => onLoss(stored.GetPath() + path[1..]));
            }
        }

        // The spelling is unknown, as below a custom converter, so only a replacement is sure to remove the member.
        var known = before.Select(static one => one.Key).ToHashSet(StringComparer.OrdinalIgnoreCase);
        Report(
            stored.Select(one =>
                known.TryGetValue(one.Key, out var name) ? FindLost(name, one.Value) : one.Value?.GetPath()
            ),
            onLoss
        );
        return after.DeepClone();

        string? FindLost(string name, JsonNode? member) =>
            after.ContainsKey(name) ? DroppedFields.FindErased(member, before[name], shape.Element) : null;
    }

    private static void Report(IEnumerable<string?> paths, Action<string> onLoss)
    {
        if (paths.FirstOrDefault(static path => path is not null) is { } lost)
        {
            onLoss(lost);
        }
    }

    /// <summary>False if a removed member is stored under another name, as a dictionary's key may be.</summary>
    private static bool CanRemove(JsonObject stored, JsonObject before, JsonObject after, JsonShape shape) =>
        shape.Type?.Kind is JsonTypeInfoKind.Object
        || before.All(member =>
            member.Value is null || after.ContainsKey(member.Key) || stored.ContainsKey(member.Key)
        );

    /// <summary>
    /// Merges a list. Elements have no ids, so each new one is matched by its JSON with a stored one, wherever that
    /// was. A match keeps its stored form. Any other element is written as the type writes it.
    /// </summary>
    private static JsonArray Apply(
        JsonArray stored,
        JsonArray before,
        JsonArray after,
        JsonShape shape,
        Action<string> onLoss
    )
    {
        // An initializer may give each reading another value, so prefer the caller's reading. That is not possible if
        // a set has reordered the elements.
        var typed = stored.Select(element => element is JsonValue ? element : shape.Normalize(element)).ToList();
        var isInOrder = shape.Type is not null && before.Count == stored.Count && before.Zip(typed, stored).All(Agree);
        var unmatchedByJson = stored
            .Index()
            .Where(static one => one.Item is JsonObject or JsonArray)
            .GroupBy(one => AsRead(one.Index)?.ToJsonString() ?? "", static one => one.Index)
            .ToDictionary(static equal => equal.Key, static equal => new Queue<int>(equal));
        var hasNewElement = false;
        var result = new JsonArray([.. after.Select(element => StoredForm(element)?.DeepClone())]);

        // A stored element without a match may have been changed and not removed, and then loses its unknown fields.
        if (hasNewElement)
        {
            var unmatched = unmatchedByJson.Values.SelectMany(static equal => equal);
            Report(unmatched.Select(at => DroppedFields.FindErased(stored[at], AsRead(at), shape)), onLoss);
        }

        return result;

        JsonNode? AsRead(int at) => IsSameElement(at) ? before[at] : typed[at];

        // Whether before[at] was read from stored[at]. Without type metadata, that must have all its fields.
        bool IsSameElement(int at) =>
            isInOrder || (shape.Type is null && at < before.Count && Agree((before[at], stored[at], before[at])));

        JsonNode? StoredForm(JsonNode? element)
        {
            if (
                element is not null
                && unmatchedByJson.TryGetValue(element.ToJsonString(), out var equal)
                && equal.Count > 0
            )
            {
                return stored[equal.Dequeue()];
            }

            hasNewElement = true;
            return element;
        }
    }

    /// <summary>Whether two readings are equal in all fields that the stored element has.</summary>
    internal static bool Agree((JsonNode? First, JsonNode? Second, JsonNode? Stored) element) =>
        JsonNode.DeepEquals(element.First, element.Second)
        || element switch
        {
            (JsonObject first, JsonObject second, JsonObject stored) => first.All(one =>
                JsonNode.DeepEquals(one.Value, second[one.Key])
                || stored
                    .Where(other => other.Key.Equals(one.Key, StringComparison.OrdinalIgnoreCase))
                    .All(other => Agree((one.Value, second[one.Key], other.Value)))
            ),
            (JsonArray first, JsonArray second, JsonArray stored) => first.Count == second.Count
                && first.Zip(second, stored).All(Agree),
            _ => false,
        };
}
