using System.Text.Json;
using System.Text.Json.Nodes;

namespace RaftCluster.Client;

/// <summary>Finds the changes of a typed row that a merge patch (RFC 7396) can't express.</summary>
internal static class MergePatchLimits
{
    /// <summary>The required properties that a patch sets to null, each with the object that has it.</summary>
    internal static IEnumerable<(JsonObject Parent, string Name)> RequiredNulls(
        JsonNode? patch,
        JsonNode? wanted,
        JsonShape shape
    ) =>
        (patch, wanted) is (JsonObject changes, JsonObject fields)
            ? changes.SelectMany(one =>
                one.Value is null
                && fields.ContainsKey(one.Key)
                && shape.Property(fields, one.Key) is { IsRequired: true }
                    ? [(changes, one.Key)]
                    : RequiredNulls(one.Value, fields[one.Key], shape.Field(fields, one.Key))
            )
            : [];

    /// <summary>Whether the patched row reads as the wanted one.</summary>
    internal static bool IsExact(
        JsonObject patch,
        JsonObject stored,
        JsonObject wanted,
        JsonShape shape,
        Func<JsonObject, JsonObject> asTyped
    ) => !LosesNull(patch, wanted, asTyped) && !AddsDiscriminator(stored, wanted, shape);

    /// <summary>
    /// A merge patch can't store a null inside a column. That matters if the type reads a missing member as something
    /// else, as a dictionary does.
    /// </summary>
    private static bool LosesNull(JsonObject patch, JsonObject wanted, Func<JsonObject, JsonObject> asTyped)
    {
        var patched = wanted.DeepClone().AsObject();
        if (patch.Sum(column => RemoveNulls(column.Value, patched[column.Key])) == 0)
        {
            return false;
        }

        try
        {
            var (found, expected) = (asTyped(patched), asTyped(wanted));
            return !patch.All(column => JsonNode.DeepEquals(found[column.Key], expected[column.Key]));
        }
        catch (JsonException)
        {
            // The type requires the member.
            return true;
        }
    }

    /// <summary>Removes the members that a patch sets to null, as a node does. Returns how many there were.</summary>
    private static int RemoveNulls(JsonNode? patch, JsonNode? value) =>
        (patch, value) is (JsonObject changes, JsonObject members)
            ? changes.Sum(change =>
                change.Value is null && members.Remove(change.Key) ? 1 : RemoveNulls(change.Value, members[change.Key])
            )
            : 0;

    /// <summary>A merge patch appends new fields, but most readers need the discriminator first.</summary>
    private static bool AddsDiscriminator(JsonNode? stored, JsonNode? wanted, JsonShape shape) =>
        (stored, wanted) is (JsonObject old, JsonObject fields)
        && fields.Any(one =>
            old.TryGetPropertyValue(one.Key, out var value)
                ? AddsDiscriminator(value, one.Value, shape.Field(fields, one.Key))
                : one.Key == shape.Type?.PolymorphismOptions?.TypeDiscriminatorPropertyName
        );
}
