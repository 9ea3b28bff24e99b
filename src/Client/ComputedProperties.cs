using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>
/// Rejects a value whose computed property shows private data, as <c>_tags.ToArray()</c> does. The serializer writes
/// such a property, but never reads it, so the data would be gone after the next read.
/// </summary>
[RequiresUnreferencedCode(WebJson.UsesReflection)]
[RequiresDynamicCode(WebJson.UsesReflection)]
internal static class ComputedProperties
{
    /// <summary>The check runs inside the serializer, and calls it again.</summary>
    [ThreadStatic]
    private static bool _isChecking;

    /// <summary>No getter's code tells what it shows, so this reads the value back and compares.</summary>
    internal static void RejectLoss(JsonTypeInfo type, IEnumerable<string> names, object value)
    {
        if (_isChecking)
        {
            return;
        }

        _isChecking = true;
        try
        {
            var written = JsonSerializer.SerializeToNode(value, type)!;
            var read = JsonSerializer.SerializeToNode(written.Deserialize(type), type)!;

            // A property that depends on the clock also differs between two readings of one value.
            var lost = names.FirstOrDefault(name =>
                !JsonNode.DeepEquals(written[name], read[name])
                && JsonNode.DeepEquals(written[name], JsonSerializer.SerializeToNode(value, type)![name])
            );
            if (lost is not null)
            {
                throw ReadOnlyMembers.Unreadable(type.Type, lost);
            }
        }
        finally
        {
            _isChecking = false;
        }
    }
}
