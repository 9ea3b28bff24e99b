using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>
/// Variants of the caller's serializer settings, for where those would lose a value. A null or default that the
/// serializer omits comes back as the column's default, or as the value of the property's initializer.
/// </summary>
internal static class TypedJson
{
    private static readonly ConditionalWeakTable<JsonSerializerOptions, JsonSerializerOptions> _explicit = [];
    private static readonly ConditionalWeakTable<JsonSerializerOptions, JsonSerializerOptions> _forPuts = [];
    private static readonly ConditionalWeakTable<JsonSerializerOptions, JsonSerializerOptions> _lenient = [];
    private static readonly ConditionalWeakTable<JsonSerializerOptions, JsonSerializerOptions> _fieldOptions = [];
    private static readonly ConditionalWeakTable<JsonTypeInfo, JsonTypeInfo> _withFields = [];

    /// <summary>
    /// The same type, but with its public fields, such as a tuple's. A context has their metadata even if its options
    /// leave them out.
    /// </summary>
    internal static JsonTypeInfo<T> WithFields<T>(JsonTypeInfo<T> type) =>
        type.Options.IncludeFields ? type : (JsonTypeInfo<T>)_withFields.GetValue(type, IncludeFields);

    /// <summary>The same type, but it writes nulls and defaults.</summary>
    internal static JsonTypeInfo Explicit(JsonTypeInfo type) =>
        Variant(type, _explicit, static property => IncludeIf(DefaultValues.IsStorable(property), property));

    /// <summary>The same type, but it writes false, 0 and all required properties.</summary>
    internal static JsonTypeInfo ForPuts(JsonTypeInfo type) =>
        Variant(type, _forPuts, static property => IncludeIf(DefaultValues.IsZero(property), property));

    /// <summary>The same type, but it also reads objects that lack a required property.</summary>
    internal static JsonTypeInfo Lenient(JsonTypeInfo type) =>
        Variant(type, _lenient, static property => property.IsRequired = false);

    /// <summary>Also reads an object to whose end a merge patch has added the discriminator.</summary>
    internal static object? Read(ReadOnlySpan<byte> json, JsonTypeInfo type)
    {
        try
        {
            return JsonSerializer.Deserialize(json, type);
        }
        catch (JsonException) when (!type.Options.AllowOutOfOrderMetadataProperties)
        {
            return JsonSerializer.Deserialize(json, Explicit(type));
        }
    }

    /// <summary>Reads a stored value, and passes it to a function. Null if either fails.</summary>
    internal static TResult? TryRead<TResult>(JsonNode stored, JsonTypeInfo type, Func<object, TResult?> use)
        where TResult : class
    {
        try
        {
            return Read(Bytes(stored), type) is { } value ? use(value) : null;
        }
        catch (Exception failed) when (failed is not OutOfMemoryException)
        {
            // The constructors, getters and converters of the caller's type may throw anything.
            return null;
        }
    }

    /// <summary>A stored value as the type writes it after reading it; null if that fails.</summary>
    internal static JsonNode? Rewrite(JsonNode stored, JsonTypeInfo type) =>
        TryRead(stored, type, value => Node(value, type));

    /// <summary>
    /// Serializes a row with its nulls and defaults. A column that a rule omits with another value is included only if
    /// <paramref name="before"/> has it, since the rule may be there to keep a secret out of the database.
    /// </summary>
    internal static JsonObject Columns(object value, JsonTypeInfo type, JsonObject before)
    {
        JsonObject columns;
        try
        {
            columns = Node(value, Explicit(type))!.AsObject();
        }
        catch (Exception failed) when (failed is not OutOfMemoryException)
        {
            // A converter or getter may fail on an uninitialized struct, which the caller's settings never show it.
            columns = Node(value, ForPuts(type))!.AsObject();
        }

        foreach (
            var property in type.Properties.Where(one => before.ContainsKey(one.Name) && !columns.ContainsKey(one.Name))
        )
        {
            if (DefaultValues.IsStorable(property))
            {
                columns[property.Name] = Node(property.Get!(value), type.Options.GetTypeInfo(property.PropertyType));
            }
        }

        return columns;
    }

    /// <summary>Avoids <c>SerializeToNode</c>, whose objects may ignore the case of a dictionary's keys.</summary>
    internal static JsonNode? Node(object? value, JsonTypeInfo type) =>
        JsonNode.Parse(JsonSerializer.SerializeToUtf8Bytes(value, type));

    internal static byte[] Bytes(JsonNode json) => Encoding.UTF8.GetBytes(json.ToJsonString());

    private static JsonTypeInfo IncludeFields(JsonTypeInfo type)
    {
        if (!IsResolved(type))
        {
            return type;
        }

        var options = _fieldOptions.GetValue(type.Options, static given => new(given) { IncludeFields = true });
        options.MakeReadOnly();
        var whole = options.GetTypeInfo(type.Type);
        var mayHaveField = new JsonShape(whole).Reaches(static part =>
            part.Type == typeof(object) || part.Properties.Any(static one => one.AttributeProvider is FieldInfo)
        );
        return mayHaveField ? whole : type;
    }

    private static void IncludeIf(bool isWanted, JsonPropertyInfo property)
    {
        if (isWanted || DefaultValues.IsRequired(property))
        {
            DefaultValues.Include(property);
        }
    }

    /// <summary>Each variant also reads a discriminator at any position, and rejects unlisted derived types.</summary>
    private static JsonTypeInfo Variant(
        JsonTypeInfo type,
        ConditionalWeakTable<JsonSerializerOptions, JsonSerializerOptions> variants,
        Action<JsonPropertyInfo> modify
    ) =>
        IsResolved(type)
            ? variants.GetValue(type.Options, options => Derive(options, modify)).GetTypeInfo(type.Type)
            : type;

    /// <summary>False for metadata that the caller has built by hand, which its options can't derive again.</summary>
    private static bool IsResolved(JsonTypeInfo type) =>
        type.Options.TryGetTypeInfo(type.Type, out var resolved) && HasSameProperties(resolved, type);

    private static bool HasSameProperties(JsonTypeInfo one, JsonTypeInfo other) =>
        one == other || one.Properties.Select(Describe).SequenceEqual(other.Properties.Select(Describe));

    private static (string, Type?, bool, bool) Describe(JsonPropertyInfo property) =>
        (property.Name, property.CustomConverter?.GetType(), property.Get is null, property.ShouldSerialize is null);

    private static JsonSerializerOptions Derive(JsonSerializerOptions options, Action<JsonPropertyInfo> modify)
    {
        var derived = new JsonSerializerOptions(options)
        {
            AllowOutOfOrderMetadataProperties = true,
            TypeInfoResolver = JsonTypeInfoResolver
                .Combine(options.TypeInfoResolver, ElementJson.Default)
                .WithAddedModifier(type =>
                {
                    // Otherwise a recursive type may still be written by generated code, which ignores these rules.
                    type.OriginatingResolver = null;
                    ReadBack.RejectDerived(type);
                    foreach (var property in type.Properties)
                    {
                        modify(property);
                    }
                }),
        };
        derived.MakeReadOnly();
        return derived;
    }
}

/// <summary>A property of type <c>object</c> is read back as an element, which the caller's context may lack.</summary>
[JsonSerializable(typeof(JsonElement))]
internal sealed partial class ElementJson : JsonSerializerContext;
