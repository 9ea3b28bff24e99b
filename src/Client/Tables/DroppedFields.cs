using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>Finds the stored values that a type drops when it reads JSON and writes it again.</summary>
/// <remarks>In each method, <c>typed</c> is <c>stored</c> as the type writes it after reading it.</remarks>
internal static class DroppedFields
{
    private static readonly ConditionalWeakTable<JsonTypeInfo, StrongBox<bool>> _mayLeaveUnread = [];
    private static readonly ConditionalWeakTable<JsonPropertyInfo, StrongBox<bool>> _showsField = [];

    /// <summary>False for most types, whose reads then need no <see cref="FindUnread"/>.</summary>
    internal static bool MayLeaveUnread(JsonTypeInfo type) =>
        _mayLeaveUnread.GetValue(type, static root => new(new JsonShape(root).Reaches(HasUnreadable))).Value;

    /// <summary>The path of a value that is lost if <c>typed</c> replaces <c>stored</c>; null for none.</summary>
    internal static string? FindErased(JsonNode? stored, JsonNode? typed, JsonShape shape) =>
        Find(stored, typed, shape).FirstOrDefault(static one => one.Unread is null || IsBlank(one.Read))?.Path;

    /// <summary>
    /// The path of a value that the type has a property for, but has not read; null for none. A computed property also
    /// differs from its stored value once a patch has changed its inputs, and that is no loss.
    /// </summary>
    internal static string? FindUnread(JsonNode? stored, JsonNode? typed, JsonShape shape) =>
        Find(stored, typed, shape)
            .FirstOrDefault(static one =>
                one.Unread is not null
                && (one.IsData || (one.Stored is not JsonValue && IsBlank(one.Read) && !IsBlank(one.Stored)))
            )
            ?.Path;

    // A context can't fill the private list or object that a getter copies.
    private static bool HasUnreadable(JsonTypeInfo type) =>
        type.Properties.Any(one =>
            one is { Get: not null, Set: null, AssociatedParameter: null }
            && (
                HoldsData(one, type)
                || (
                    type.Options.TypeInfoResolver is JsonSerializerContext
                    && new JsonShape(type).Of(one.PropertyType).Type is { Kind: not JsonTypeInfoKind.None }
                )
            )
        );

    private static bool HoldsData(JsonPropertyInfo property, JsonTypeInfo owner) =>
        property.AttributeProvider switch
        {
            PropertyInfo { SetMethod: null, GetMethod: { } getter } getOnly => getter.IsDefined(
                typeof(CompilerGeneratedAttribute)
            ) || _showsField.GetValue(property, _ => new(ShowsField(getOnly, owner))).Value,
            var member => member is not null,
        };

    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "A getter that is kept keeps its field.")]
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "Without the getter's IL, it gets no further.")]
    private static bool ShowsField(PropertyInfo property, JsonTypeInfo owner)
    {
        try
        {
            return HiddenFields.AreShownBy(property, owner);
        }
        catch (NotSupportedException)
        {
            // Native AOT has no IL, so there any getter may show a field.
            return true;
        }
    }

    private static bool MayBePopulated(JsonPropertyInfo property, JsonShape owner) =>
        (
            property.ObjectCreationHandling
            ?? owner.Type?.PreferredPropertyObjectCreationHandling
            ?? owner.Of(property.DeclaringType).Type?.PreferredPropertyObjectCreationHandling
            ?? property.Options.PreferredObjectCreationHandling
        ) is JsonObjectCreationHandling.Populate;

    private static bool IsBlank(JsonNode? value) =>
        value?.ToJsonString() is null or "false" or "0" or "\"\"" or "[]" or "{}";

    private static IEnumerable<Dropped> Find(JsonNode? stored, JsonNode? typed, JsonShape shape) =>
        (stored, typed) switch
        {
            _ when JsonNode.DeepEquals(stored, typed) => [],
            (JsonArray list, _) => FindInList(list, shape.Case(list).Element),
            (JsonObject fields, JsonObject known) => FindInObject(fields, known, shape.Case(fields)),
            _ => [],
        };

    // A set may reorder its elements, so each is read alone.
    private static IEnumerable<Dropped> FindInList(JsonArray stored, JsonShape element) =>
        stored
            .Where(static one => one is JsonObject or JsonArray)
            .SelectMany(one => Find(one, element.Normalize(one), element));

    private static IEnumerable<Dropped> FindInObject(JsonObject stored, JsonObject typed, JsonShape shape)
    {
        JsonObject? withDefaults = null;
        foreach (var (name, value) in stored)
        {
            var (property, known) = (shape.Property(stored, name), typed);
            if (value is null)
            {
                // A declared column is null until it is set, so a null is a value only where the type allows one.
                if (
                    property is { Set: null, AssociatedParameter: null, IsGetNullable: true }
                    && typed[property.Name] is JsonValue initial
                    && HoldsData(property, shape.TypeOf(stored)!)
                    && !ReadBack.IsOnlyWritten(property)
                )
                {
                    yield return new($"{stored.GetPath()}.{name}", Stored: null, property, initial, IsData: true);
                }

                continue;
            }

            if (property is not null && shape.NameIn(typed, name) is null)
            {
                withDefaults ??= TypedJson.Rewrite(stored, TypedJson.Explicit(shape.Type!)) as JsonObject ?? typed;
                known = withDefaults;
            }

            if (shape.NameIn(known, name) is not { } knownName)
            {
                yield return new(value.GetPath(), value, Unread: null, Read: null);
            }
            else if (
                property is { Set: null, AssociatedParameter: null }
                && !JsonNode.DeepEquals(shape.Field(stored, name).Normalize(value), known[knownName])
                && !ReadBack.IsOnlyWritten(property)
                && (
                    value is JsonValue
                    || !MayBePopulated(property, shape)
                    || JsonNode.DeepEquals(ReadWithout(name)?[knownName], typed[knownName])
                )
            )
            {
                var isData = HoldsData(property, shape.TypeOf(stored)!);
                yield return new(value.GetPath(), value, property, known[knownName], isData);
            }
            else
            {
                foreach (var nested in Find(value, known[knownName], shape.Field(stored, name)))
                {
                    yield return nested;
                }
            }
        }

        // The serializer may fill a collection that has no setter. Then the stored field makes a difference.
        JsonObject? ReadWithout(string omitted)
        {
            var rest = stored.DeepClone().AsObject();
            _ = rest.Remove(omitted);
            return shape.Normalize(rest) as JsonObject;
        }
    }

    /// <summary>A value that the type would not write again.</summary>
    /// <param name="Path">Its place in the row.</param>
    /// <param name="Stored">The stored value.</param>
    /// <param name="Unread">Its property, which has no setter; null if the type does not write the field.</param>
    /// <param name="Read">The value that this property has instead.</param>
    /// <param name="IsData">Whether that property is not computed from others.</param>
    private sealed record Dropped(
        string Path,
        JsonNode? Stored,
        JsonPropertyInfo? Unread,
        JsonNode? Read,
        bool IsData = false
    );
}
