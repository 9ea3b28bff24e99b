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

    /// <summary>False for most types, whose reads then need no <see cref="FindUnread"/>.</summary>
    internal static bool MayLeaveUnread(JsonTypeInfo type) =>
        _mayLeaveUnread.GetValue(type, static root => new(HasUnreadable(new(root), []))).Value;

    /// <summary>The path of a value that is lost if <c>typed</c> replaces <c>stored</c>; null for none.</summary>
    internal static string? FindErased(JsonNode? stored, JsonNode? typed, JsonShape shape) =>
        Find(stored, typed, shape).FirstOrDefault(static one => one.Unread is null || IsBlank(one.Read))?.Path;

    /// <summary>
    /// The path of a value that the type has a property for, but has not read; null for none. A computed property also
    /// differs from its stored value once a patch has changed its inputs, and that is no loss.
    /// </summary>
    /// <remarks>
    /// A constructor may compute a read-only property from its arguments too. Unless the row is to be changed, such a
    /// property counts only if it was left blank.
    /// </remarks>
    internal static string? FindUnread(JsonNode? stored, JsonNode? typed, JsonShape shape, bool isToBeChanged) =>
        Find(stored, typed, shape)
            .FirstOrDefault(one =>
                one.Unread is { } property
                && (
                    IsBlank(one.Read) && !IsBlank(one.Stored)
                        ? HoldsData(property) || one.Stored is not JsonValue
                        : HoldsData(property) && (isToBeChanged || !one.HasArguments)
                )
            )
            ?.Path;

    private static bool HasUnreadable(JsonShape shape, HashSet<Type> seen)
    {
        if (shape.Type is not { } type || !seen.Add(type.Type))
        {
            return false;
        }

        var written = type.Properties.Where(static one => one is { Get: not null, CustomConverter: null });
        List<Type?> parts = [type.ElementType, .. written.Select(static one => one.PropertyType)];
        if (type.PolymorphismOptions is { } hierarchy)
        {
            parts.AddRange(hierarchy.DerivedTypes.Select(static one => one.DerivedType));
        }

        if (type is { Kind: JsonTypeInfoKind.Union, UnionCases: { } cases })
        {
            parts.AddRange(cases.Select(static one => one.CaseType));
        }

        // A context can't fill the private list or object that a getter returns.
        return type.Properties.Any(one =>
                one is { Get: not null, Set: null, AssociatedParameter: null }
                && (
                    HoldsData(one)
                    || (
                        type.Options.TypeInfoResolver is JsonSerializerContext
                        && shape.Of(one.PropertyType).Type is { Kind: not JsonTypeInfoKind.None }
                    )
                )
            ) || parts.Exists(part => HasUnreadable(shape.Of(part), seen));
    }

    private static bool HoldsData(JsonPropertyInfo property) =>
        property.AttributeProvider switch
        {
            PropertyInfo { SetMethod: null, GetMethod: { } getter } => getter.IsDefined(
                typeof(CompilerGeneratedAttribute)
            ),
            var member => member is not null,
        };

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
        foreach (var (name, value) in stored.Where(static one => one.Value is not null))
        {
            var (property, known) = (shape.Property(stored, name), typed);
            if (property is not null && shape.NameIn(typed, name) is null)
            {
                withDefaults ??= TypedJson.Rewrite(stored, TypedJson.Explicit(shape.Type!)) as JsonObject ?? typed;
                known = withDefaults;
            }

            if (shape.NameIn(known, name) is not { } knownName)
            {
                yield return new(value!, Unread: null, Read: null, HasArguments: false);
            }
            else if (
                property is { Set: null, AssociatedParameter: null }
                && !JsonNode.DeepEquals(shape.Field(stored, name).Normalize(value), known[knownName])
                && !ReadBack.IsOnlyWritten(property)
                && JsonNode.DeepEquals(ReadWithout(name)?[knownName], typed[knownName])
            )
            {
                var hasArguments = shape.Type!.Properties.Any(static one =>
                    one.AssociatedParameter is { IsMemberInitializer: false }
                );
                yield return new(value!, property, known[knownName], hasArguments);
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
    /// <param name="Stored">The stored value.</param>
    /// <param name="Unread">Its property, which has no setter; null if the type does not write the field.</param>
    /// <param name="Read">The value that this property has instead.</param>
    /// <param name="HasArguments">Whether a read passes other fields to the constructor of its object.</param>
    private sealed record Dropped(JsonNode Stored, JsonPropertyInfo? Unread, JsonNode? Read, bool HasArguments)
    {
        internal string Path => Stored.GetPath();
    }
}
