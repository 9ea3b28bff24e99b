using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>What the serializer knows of one place in a row: nothing below a custom converter.</summary>
internal readonly record struct JsonShape(JsonTypeInfo? Type)
{
    /// <summary>The shape of a list's elements, or of a dictionary's values.</summary>
    internal JsonShape Element => Of(Type?.ElementType);

    private StringComparer Names =>
        Type is { Kind: JsonTypeInfoKind.Object, Options.PropertyNameCaseInsensitive: true }
            ? StringComparer.OrdinalIgnoreCase
            : StringComparer.Ordinal;

    /// <summary>The shape of another type under the same options.</summary>
    internal JsonShape Of(Type? other) =>
        new(
            other is not null
            && Type is not null
            && Type.Options.TryGetTypeInfo(Nullable.GetUnderlyingType(other) ?? other, out var found)
                ? found
                : null
        );

    /// <summary>The property behind a field, in the derived type that the object names.</summary>
    internal JsonPropertyInfo? Property(JsonObject value, string name)
    {
        var (type, names) = (Type, Names);
        if (type?.PolymorphismOptions is { } options && value[options.TypeDiscriminatorPropertyName] is { } tag)
        {
            var derived = options.DerivedTypes.FirstOrDefault(one =>
                one.TypeDiscriminator?.ToString() == tag.ToString()
            );
            type = Of(derived.DerivedType).Type ?? type;
        }

        return type?.Properties.FirstOrDefault(property => names.Equals(property.Name, name));
    }

    internal JsonShape Field(JsonObject value, string name) =>
        Type?.Kind is JsonTypeInfoKind.Dictionary
            ? Element
            : Of(Property(value, name) is { CustomConverter: null } property ? property.PropertyType : null);

    /// <summary>The name under which the type finds a field in a stored object; null if it finds none.</summary>
    internal string? NameIn(JsonObject stored, string name)
    {
        var names = Names;
        if (stored.ContainsKey(name))
        {
            return name;
        }

        return names == StringComparer.Ordinal ? null : stored.LastOrDefault(one => names.Equals(one.Key, name)).Key;
    }

    /// <summary>A stored value as the type writes it after reading it.</summary>
    internal JsonNode? Normalize(JsonNode? stored)
    {
        try
        {
            return Type is null || stored is null
                ? stored
                : JsonNode.Parse(JsonSerializer.SerializeToUtf8Bytes(stored.Deserialize(Type), Type));
        }
        catch (Exception unreadable) when (unreadable is JsonException or NotSupportedException)
        {
            return stored;
        }
    }

    /// <summary>The path of a stored field that the type lacks; null if there is none.</summary>
    /// <param name="stored">The stored value.</param>
    /// <param name="typed">The same value after <see cref="Normalize"/>.</param>
    internal string? FindUnknown(JsonNode? stored, JsonNode? typed)
    {
        var shape = this;
        IEnumerable<string?> paths = (stored, typed) switch
        {
            (JsonArray list, _) => list.Select(one => shape.Element.FindUnknown(one, shape.Element.Normalize(one))),
            (JsonObject fields, JsonObject known) => fields.Select(one =>
                (shape.NameIn(known, one.Key), shape.Property(fields, one.Key)) switch
                {
                    ({ } name, _) => shape.Field(fields, name).FindUnknown(one.Value, known[name]),
                    (_, { Get: not null }) => null,
                    _ => one.Value?.GetPath(),
                }
            ),
            _ => [],
        };
        return paths.FirstOrDefault(static path => path is not null);
    }
}
