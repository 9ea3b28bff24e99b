using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>
/// Rejects a value that would not be read back as it is. The serializer writes much that it can't read: a property that
/// copies a private list, a class without a usable constructor, a stack. Only trying it tells.
/// </summary>
internal static class ReadBack
{
    /// <summary>Throws what <see cref="FindFault"/> finds.</summary>
    internal static void Check(object? value, byte[] written, byte[] sent, JsonTypeInfo type)
    {
        if (FindFault(value, written, sent, type) is { } fault)
        {
            throw fault;
        }
    }

    /// <summary>Returns an exception if a read would fail, or give another value.</summary>
    /// <param name="value">The caller's value.</param>
    /// <param name="written">The value as the type wrote it. A lazy sequence may give its elements only once.</param>
    /// <param name="sent">The JSON that will be stored.</param>
    /// <param name="type">The value's type.</param>
    internal static NotSupportedException? FindFault(object? value, byte[] written, byte[] sent, JsonTypeInfo type)
    {
        byte[] read;
        try
        {
            read = JsonSerializer.SerializeToUtf8Bytes(TypedJson.Read(sent, type), type);
        }
        catch (Exception failed) when (failed is not OutOfMemoryException)
        {
            return new(
                $"This {type.Type.Name} could not be read back from a row, so nothing was written. {failed.Message}",
                failed
            );
        }

        if (written.AsSpan().SequenceEqual(read))
        {
            return null;
        }

        var again = TypedJson.Node(value, type);
        return FindLoss(JsonNode.Parse(written), JsonNode.Parse(read), again, new(type), "$") is { } path
            ? Unreadable(type.Type, path)
            : null;
    }

    internal static NotSupportedException Unreadable(Type type, string path) =>
        new(
            $"{type.Name}'s property {path} would not be read back from a row as it is. It needs a setter, which no "
                + "other setter may override. With a serializer context, that setter must be public, or the property "
                + "[JsonInclude]. Or mark it [JsonIgnore], and any field that has its data [JsonInclude]. "
                + "If it is computed from other properties, mark it "
                + "[JsonIgnore(Condition = JsonIgnoreCondition.WhenReading)]."
        );

    /// <summary>Has a type reject an object of a derived type, whose own data it would not even write.</summary>
    internal static void RejectDerived(JsonTypeInfo type)
    {
        if (type is { Kind: JsonTypeInfoKind.Object, PolymorphismOptions: null, Type.IsSealed: false })
        {
            type.OnSerializing += value => RejectIfLost(type, value.GetType());
        }
    }

    internal static bool IsOnlyWritten(JsonPropertyInfo? property) =>
        property?.AttributeProvider?.GetCustomAttributes(typeof(JsonIgnoreAttribute), inherit: false)
            is [JsonIgnoreAttribute { Condition: JsonIgnoreCondition.WhenReading }];

    private static void RejectIfLost(JsonTypeInfo declared, Type actual)
    {
        if (actual == declared.Type)
        {
            return;
        }

        // A proxy has no data of its own. A context can tell that only of the types that it lists.
        var isKnown = declared.Options.TryGetTypeInfo(actual, out var derived);
        var lost = derived?.Properties.FirstOrDefault(one =>
            one is { Get: not null } and ({ Set: not null } or { AssociatedParameter: not null })
            && declared.Properties.All(known => known.Name != one.Name)
        );
        if (!isKnown || lost is not null)
        {
            var what = lost is null ? "may lack some of its data" : $"lacks its property '{lost.Name}'";
            throw new NotSupportedException(
                $"A {actual.Name} can't be stored as a {declared.Type.Name}, which {what}. "
                    + $"Mark {declared.Type.Name} with [JsonDerivedType(typeof({actual.Name}), \"{actual.Name}\")]."
            );
        }
    }

    // "again" is the value, written a second time. What depends on the clock differs there too, and is not a loss.
    private static string? FindLoss(JsonNode? written, JsonNode? read, JsonNode? again, JsonShape shape, string path)
    {
        IEnumerable<string?> paths = (written, read, again) switch
        {
            (JsonObject fields, JsonObject found, JsonObject later) => fields
                .Select(static field => field.Key)
                .Union(found.Select(static field => field.Key))
                .Where(name => !IsOnlyWritten(shape.Property(fields, name)))
                .Select(name =>
                    FindLoss(fields[name], found[name], later[name], shape.Field(fields, name), $"{path}.{name}")
                ),
            (JsonArray list, JsonArray found, JsonArray later)
                when list.Count == found.Count && list.Count == later.Count => list.Select(
                (element, at) => FindLoss(element, found[at], later[at], shape.Element, $"{path}[{at}]")
            ),
            _ => !JsonNode.DeepEquals(written, read) && JsonNode.DeepEquals(written, again) ? [path] : [],
        };
        return paths.FirstOrDefault(static one => one is not null);
    }
}
