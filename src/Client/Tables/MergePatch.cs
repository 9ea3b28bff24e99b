using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>
/// Builds JSON merge patches (RFC 7396) from typed rows, so that columns the type lacks stay unchanged.
/// </summary>
internal static class MergePatch
{
    /// <summary>
    /// Returns a patch with every property of a value, including those that serialization omits, such as nulls.
    /// </summary>
    internal static JsonObject Full<T>(T value, JsonTypeInfo<T> type)
    {
        var patch = Object(value, type);
        JsonObject? full = null;
        foreach (var member in type.Properties)
        {
            // Add each readable property that the serializer has omitted: its value, or null, which clears the column.
            if (member is { Get: { } get, IsExtensionData: false } && !patch.ContainsKey(member.Name))
            {
                patch[member.Name] = get(value!) is { } omitted
                    ? (full ??= TypedJson.Columns(value, type, before: []))[member.Name]?.DeepClone()
                        ?? JsonSerializer.SerializeToNode(omitted, type.Options.GetTypeInfo(member.PropertyType))
                    : null;
            }
        }

        return patch;
    }

    /// <summary>Returns the patch that turns one value into another, omitting what is unchanged.</summary>
    internal static JsonObject Between(JsonObject before, JsonObject after)
    {
        var patch = new JsonObject();
        foreach (var (name, _) in before)
        {
            if (!after.ContainsKey(name))
            {
                // In a merge patch, null removes a property.
                patch[name] = null;
            }
        }

        foreach (var (name, value) in after)
        {
            if (!before.TryGetPropertyValue(name, out var old) || !JsonNode.DeepEquals(old, value))
            {
                // A nested object is merged into the existing one, so it needs a patch that names its removed
                // properties.
                patch[name] = (old, value) is (JsonObject oldObject, JsonObject newObject)
                    ? Between(oldObject, newObject)
                    : value?.DeepClone();
            }
        }

        return patch;
    }

    /// <summary>Avoids <c>SerializeToNode</c>, whose objects may ignore the case of a dictionary's keys.</summary>
    internal static JsonObject Object<T>(T value, JsonTypeInfo<T> type) =>
        JsonNode.Parse(JsonSerializer.SerializeToUtf8Bytes(value, type)) as JsonObject
        ?? throw new ArgumentException(
            $"A row must be a JSON object, but {typeof(T).Name} is not serialized as one.",
            nameof(value)
        );

    internal static byte[] Bytes(JsonObject patch) => System.Text.Encoding.UTF8.GetBytes(patch.ToJsonString());
}
