using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>
/// Decides which fields an update adds to a row. A field that is absent, and that the caller has left unchanged, stays
/// absent at any depth, unless the row would then be read back with another value than the caller's.
/// </summary>
internal static class AbsentFields
{
    /// <summary>Returns the row with only those new fields that have changed, or that it needs.</summary>
    /// <param name="row">The stored row with the caller's changes.</param>
    /// <param name="change">The row as it is stored, and as the type writes it before and after the change.</param>
    /// <param name="wanted">The caller's value, with its nulls and defaults.</param>
    /// <param name="read">Returns a row as the type reads it, with its nulls and defaults.</param>
    /// <param name="shape">The row's type.</param>
    /// <returns>Null if the type can't read such a row.</returns>
    internal static JsonObject? Keep(
        JsonObject row,
        Change change,
        JsonObject wanted,
        Func<JsonObject, JsonObject> read,
        JsonShape shape
    )
    {
        var result = row.DeepClone().AsObject();
        Restore(result, change, shape);
        try
        {
            while (Complete(result, wanted, read(result), shape, byLevel: true))
            {
                // Only the next reading shows which fields a new object needs.
            }

            return result;
        }
        catch (Exception failed) when (failed is not OutOfMemoryException)
        {
            // A constructor may reject an object that has only some of its fields.
            return null;
        }
    }

    /// <summary>Adds to a stored value what it needs to be read as the wanted one.</summary>
    /// <param name="stored">The JSON to store.</param>
    /// <param name="wanted">The caller's value, with its nulls and defaults.</param>
    /// <param name="found">How the type reads the JSON so far; null if it can't.</param>
    /// <param name="shape">The value's type.</param>
    /// <param name="byLevel">Whether to add an object without its properties, which the next call completes.</param>
    /// <returns>Whether it has added such an object.</returns>
    internal static bool Complete(JsonNode? stored, JsonNode? wanted, JsonNode? found, JsonShape shape, bool byLevel)
    {
        var isPartial = false;
        shape = shape.Case(wanted);
        if ((stored, wanted) is (JsonArray list, JsonArray elements) && list.Count == elements.Count)
        {
            foreach (var (at, element) in elements.Index())
            {
                var read = (found as JsonArray)?.ElementAtOrDefault(at);
                isPartial |= Complete(list[at], element, read, shape.Element, byLevel);
            }
        }

        if ((stored, wanted) is not (JsonObject target, JsonObject fields))
        {
            return isPartial;
        }

        foreach (var (name, value) in fields)
        {
            var property = shape.Property(fields, name);
            if (property is not null && IsHidden(property, found))
            {
                continue;
            }

            var (read, storedName) = ((found as JsonObject)?[name], shape.NameIn(target, name));
            if (
                storedName is not null
                && (target[storedName], value) is (JsonObject, JsonObject) or (JsonArray, JsonArray)
            )
            {
                isPartial |= Complete(target[storedName], value, read, shape.Field(fields, name), byLevel);
            }
            else if (
                property is not null
                && (
                    found is null
                    || !JsonNode.DeepEquals(read, value)
                    || (storedName is null && MustBeStored(property, value))
                )
            )
            {
                var added = target[storedName ?? name] = value?.DeepClone();
                if (byLevel && storedName is null && (read, added) is (JsonObject, JsonObject))
                {
                    Restore(added, new(Stored: null, value, value), shape.Field(fields, name));
                    isPartial = true;
                }
            }
        }

        return isPartial;
    }

    /// <summary>Whether a property's rule omits the value that was read, although that is not its default.</summary>
    private static bool IsHidden(JsonPropertyInfo property, JsonNode? found) =>
        found is JsonObject fields
        && !fields.ContainsKey(property.Name)
        && property.ShouldSerialize is not null
        && DefaultValues.IsStorable(property);

    /// <summary>
    /// An initializer such as <c>DateTime.Today</c> gives another value tomorrow, although two readings agree now. So
    /// any time counts as generated, except those that stand for "not set".
    /// </summary>
    private static bool MustBeStored(JsonPropertyInfo property, JsonNode? value)
    {
        var type = Nullable.GetUnderlyingType(property.PropertyType) ?? property.PropertyType;
        var isTime = type == typeof(DateTime) || type == typeof(DateTimeOffset) || type == typeof(DateOnly);
        return property.IsRequired
            || (
                isTime
                && (property.Set is not null || property.AssociatedParameter is not null)
                && value?.ToJsonString() is ['"', _, _, _, _, '-', ..] time
                && time[1..5] is not ("0001" or "1970" or "9999")
            );
    }

    /// <summary>
    /// A new parent object and a changed list element come whole from the serializer. This makes their unchanged fields
    /// absent or present, as they were.
    /// </summary>
    private static void Restore(JsonNode? row, Change change, JsonShape shape)
    {
        shape = shape.Case(change.After);
        if (shape.Type is null || JsonNode.DeepEquals(row, change.Stored))
        {
            return;
        }

        if ((row, change) is (JsonArray list, (JsonArray storedList, JsonArray oldList, JsonArray newList)))
        {
            foreach (var (from, to) in ElementOrigins.Find(storedList, oldList, newList, shape.Element))
            {
                Restore(list[to], new(storedList[from], oldList[from], newList[to]), shape.Element);
            }
        }

        if ((row, change) is not (JsonObject target, (JsonObject or null, JsonObject before, JsonObject after)))
        {
            return;
        }

        foreach (var (name, value) in change.Stored as JsonObject ?? [])
        {
            if (
                shape.Property(after, name) is { } property
                && DefaultValues.IsStorable(property)
                && !before.ContainsKey(property.Name)
                && shape.NameIn(target, name) is null
            )
            {
                target[name] = value?.DeepClone();
            }
        }

        foreach (var (name, value) in after.Where(field => before.ContainsKey(field.Key)))
        {
            var field = shape.Field(after, name);
            if (change.Stored is JsonObject stored && shape.NameIn(stored, name) is { } storedName)
            {
                var written = target[shape.NameIn(target, name) ?? name];
                Restore(written, new(stored[storedName], before[name], value), field);
            }
            else if (shape.Property(after, name) is not null)
            {
                if (JsonNode.DeepEquals(before[name], value))
                {
                    _ = target.Remove(name);
                }
                else
                {
                    Restore(target[name], new(Stored: null, before[name], value), field);
                }
            }
        }
    }

    /// <summary>One place in a row: as it is stored, and as the type writes it before and after a change.</summary>
    internal readonly record struct Change(JsonNode? Stored, JsonNode? Before, JsonNode? After);
}
