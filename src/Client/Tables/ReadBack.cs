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
    private static JsonSerializerOptions? _checkedOptions;

    /// <summary>The options of the overloads that take no metadata. A caller's own metadata is never checked.</summary>
    internal static JsonSerializerOptions? CheckedOptions => _checkedOptions;

    /// <summary>The first caller's options stay, so that no thread goes on with unchecked ones.</summary>
    internal static void Register(JsonSerializerOptions options) =>
        Interlocked.CompareExchange(ref _checkedOptions, options, comparand: null);

    internal static bool Applies(JsonTypeInfo type) => type.Options == CheckedOptions;

    /// <summary>Serializes a row, and checks it if its metadata is ours.</summary>
    internal static byte[] Serialize<T>(T row, JsonTypeInfo<T> type)
    {
        var json = JsonSerializer.SerializeToUtf8Bytes(row, type);
        if (Applies(type))
        {
            Check(row, json, type);
        }

        return json;
    }

    /// <summary>Checks the columns that a caller has made of a row, and returns them.</summary>
    internal static JsonObject Checked<T>(JsonObject columns, T row, JsonTypeInfo<T> type)
    {
        if (Applies(type))
        {
            Check(row, MergePatch.Bytes(columns), type);
        }

        return columns;
    }

    /// <summary>Takes the JSON that will be sent, because a lazy sequence may give its elements only once.</summary>
    /// <exception cref="NotSupportedException">A read would fail, or give another value.</exception>
    internal static void Check(object? value, byte[] written, JsonTypeInfo type)
    {
        byte[] read;
        try
        {
            read = JsonSerializer.SerializeToUtf8Bytes(JsonSerializer.Deserialize(written, type), type);
        }
        catch (Exception failed) when (failed is not OutOfMemoryException)
        {
            throw new NotSupportedException(
                $"This {type.Type.Name} could not be read back from a row, so nothing was written. {failed.Message}",
                failed
            );
        }

        if (written.AsSpan().SequenceEqual(read))
        {
            return;
        }

        var again = JsonSerializer.SerializeToNode(value, type);
        if (FindLoss(JsonNode.Parse(written), JsonNode.Parse(read), again, new(type), "$") is { } path)
        {
            throw Unreadable(type.Type, path);
        }
    }

    internal static NotSupportedException Unreadable(Type type, string path) =>
        new(
            $"{type.Name}'s property {path} would not be read back from a row as it is. It needs a setter, which may be "
                + "private. No other setter may change it, and no attribute may omit it if it has an initializer. Or "
                + "mark it [JsonIgnore], and any field that has its data [JsonInclude]."
        );

    internal static bool IsOnlyWritten(JsonPropertyInfo? property) =>
        property?.AttributeProvider?.GetCustomAttributes(typeof(JsonIgnoreAttribute), inherit: false)
            is [JsonIgnoreAttribute { Condition: JsonIgnoreCondition.WhenReading }];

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
