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

    /// <summary>For a union, the shape of the case that the serializer reads a value as. Otherwise this one.</summary>
    internal JsonShape Case(JsonNode? value) =>
        Type is { Kind: JsonTypeInfoKind.Union, UnionDeconstructor: { } deconstruct } && value is not null
            ? Of(TypedJson.TryRead(value, Type, read => deconstruct(read).CaseType))
            : this;

    /// <summary>The object's derived type or case.</summary>
    internal JsonTypeInfo? TypeOf(JsonObject value)
    {
        var type = Case(value).Type;
        if (type?.PolymorphismOptions is { } options && value[options.TypeDiscriminatorPropertyName] is { } tag)
        {
            var derived = options.DerivedTypes.FirstOrDefault(one =>
                one.TypeDiscriminator?.ToString() == tag.ToString()
            );
            type = Of(derived.DerivedType).Type ?? type;
        }

        return type;
    }

    /// <summary>The property behind a field, in the object's derived type or case.</summary>
    internal JsonPropertyInfo? Property(JsonObject value, string name)
    {
        var own = new JsonShape(TypeOf(value));
        return own.Type?.Properties.FirstOrDefault(property => own.Names.Equals(property.Name, name));
    }

    internal JsonShape Field(JsonObject value, string name)
    {
        var own = Case(value);
        return own.Type?.Kind is JsonTypeInfoKind.Dictionary
            ? own.Element
            : Of(own.Property(value, name) is { CustomConverter: null } property ? property.PropertyType : null);
    }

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
    internal JsonNode? Normalize(JsonNode? stored) =>
        Type is null || stored is null ? stored : TypedJson.Rewrite(stored, Type) ?? stored;

    /// <summary>Whether this type, or one that its values may contain, meets a condition.</summary>
    internal bool Reaches(Func<JsonTypeInfo, bool> condition) => Reaches(condition, []);

    private bool Reaches(Func<JsonTypeInfo, bool> condition, HashSet<Type> seen)
    {
        if (Type is not { } type || !seen.Add(type.Type))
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

        return condition(type) || parts.Select(Of).Any(part => part.Reaches(condition, seen));
    }
}
