using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>
/// Converts rows where the caller's serializer settings would lose a value. A null or default that the serializer omits
/// comes back as the column's default, or as the value of the property's initializer.
/// </summary>
internal static class TypedJson
{
    private static readonly ConditionalWeakTable<JsonSerializerOptions, JsonSerializerOptions> _explicit = [];
    private static readonly ConditionalWeakTable<JsonSerializerOptions, JsonSerializerOptions> _lenient = [];
    private static readonly ConditionalWeakTable<JsonSerializerOptions, JsonSerializerOptions> _required = [];

    /// <summary>The same type, but it writes nulls and defaults, and reads a discriminator at any position.</summary>
    internal static JsonTypeInfo<T> Explicit<T>(JsonTypeInfo<T> type) =>
        IsResolved(type) ? _explicit.GetValue(type.Options, Derive).GetTypeInfo<T>() : type;

    /// <summary>The same type, but it writes the nulls and defaults of required properties.</summary>
    internal static JsonTypeInfo<T> WithRequired<T>(JsonTypeInfo<T> type) =>
        type is not { Kind: JsonTypeInfoKind.Object, Properties.Count: 0, PolymorphismOptions: null }
        && type.Options.TryGetTypeInfo(typeof(T), out var resolved)
        && resolved == type
            ? _required.GetValue(type.Options, static options => Derive(options, IsRequired)).GetTypeInfo<T>()
            : type;

    /// <summary>The same type, but it also reads objects that lack a required property.</summary>
    internal static JsonTypeInfo<T> Lenient<T>(JsonTypeInfo<T> type) =>
        IsResolved(type) ? _lenient.GetValue(type.Options, Relax).GetTypeInfo<T>() : type;

    /// <summary>Also reads an object to whose end a merge patch has added the discriminator.</summary>
    internal static T? Read<T>(ReadOnlySpan<byte> json, JsonTypeInfo<T> type)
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

    /// <summary>
    /// Serializes a row with its nulls and defaults. A column that a custom rule omits is included only if
    /// <paramref name="before"/> has it, since the rule may be there to keep a secret out of the database.
    /// </summary>
    internal static JsonObject Columns<T>(T value, JsonTypeInfo<T> type, JsonObject before)
    {
        JsonObject columns;
        try
        {
            columns = MergePatch.Object(value, Explicit(type));
        }
        catch (Exception failed) when (failed is not OutOfMemoryException)
        {
            // A converter or getter may fail on an uninitialized struct, which the caller's settings never show it.
            columns = MergePatch.Object(value, type);
        }

        foreach (
            var property in type.Properties.Where(one => before.ContainsKey(one.Name) && !columns.ContainsKey(one.Name))
        )
        {
            if (IsStorable(property))
            {
                columns[property.Name] = JsonSerializer.SerializeToNode(
                    property.Get!(value!),
                    type.Options.GetTypeInfo(property.PropertyType)
                );
            }
        }

        return columns;
    }

    /// <summary>Serializes a row as usual, but keeps what has changed to null or a default.</summary>
    internal static JsonObject Changed<T>(T value, JsonTypeInfo<T> type, JsonObject before)
    {
        var after = MergePatch.Object(value, type);
        Restore(before, after, Columns(value, type, before));
        return after;
    }

    /// <summary>False if the serializer may omit the property with another value than null or the default.</summary>
    internal static bool IsOmittedOnlyIfDefault(JsonPropertyInfo property) =>
        IsStorable(property) && !HasCustomRule(property);

    private static void Restore(JsonObject before, JsonObject after, JsonObject full)
    {
        foreach (var (name, value) in full.Where(one => before.ContainsKey(one.Key)))
        {
            if (!after.TryGetPropertyValue(name, out var written))
            {
                after[name] = value?.DeepClone();
            }
            else if ((before[name], written, value) is (JsonObject old, JsonObject changed, JsonObject all))
            {
                Restore(old, changed, all);
            }
        }
    }

    /// <summary>False for metadata that the caller has built by hand, which its options can't derive again.</summary>
    private static bool IsResolved(JsonTypeInfo type) =>
        type.Options.TryGetTypeInfo(type.Type, out var resolved) && HasSameProperties(resolved, type);

    private static bool HasSameProperties(JsonTypeInfo one, JsonTypeInfo other) =>
        one == other || one.Properties.Select(Describe).SequenceEqual(other.Properties.Select(Describe));

    private static (string, Type?, bool, bool) Describe(JsonPropertyInfo property) =>
        (property.Name, property.CustomConverter?.GetType(), property.Get is null, property.ShouldSerialize is null);

    private static bool IsRequired(JsonPropertyInfo property) =>
        property
            is { IsRequired: true }
                or {
                    Options.RespectRequiredConstructorParameters: true,
                    AssociatedParameter: { HasDefaultValue: false, IsMemberInitializer: false }
                };

    private static JsonSerializerOptions Derive(JsonSerializerOptions options) => Derive(options, static _ => true);

    private static JsonSerializerOptions Derive(JsonSerializerOptions options, Func<JsonPropertyInfo, bool> writes)
    {
        var derived = new JsonSerializerOptions(options)
        {
            AllowOutOfOrderMetadataProperties = true,
            TypeInfoResolver = options.TypeInfoResolver!.WithAddedModifier(type =>
            {
                // Otherwise a recursive type may still be written by generated code, which ignores these rules.
                type.OriginatingResolver = null;
                foreach (var property in type.Properties.Where(one => writes(one) && IsOmittedOnlyIfDefault(one)))
                {
                    var allowsNull = property.IsGetNullable || !type.Options.RespectNullableAnnotations;
                    property.ShouldSerialize = (_, value) => allowsNull || value is not null;
                }
            }),
        };
        derived.MakeReadOnly();
        return derived;
    }

    private static JsonSerializerOptions Relax(JsonSerializerOptions options)
    {
        var relaxed = new JsonSerializerOptions(options)
        {
            TypeInfoResolver = options.TypeInfoResolver!.WithAddedModifier(static type =>
            {
                foreach (var property in type.Properties)
                {
                    property.IsRequired = false;
                }
            }),
        };
        relaxed.MakeReadOnly();
        return relaxed;
    }

    private static bool HasCustomRule(JsonPropertyInfo property) =>
        property.ShouldSerialize is not null
        && property.AttributeProvider?.GetCustomAttributes(typeof(JsonIgnoreAttribute), inherit: false)
            is not [
                JsonIgnoreAttribute
                {
                    Condition: JsonIgnoreCondition.WhenWritingNull or JsonIgnoreCondition.WhenWritingDefault
                },
            ];

    /// <summary>
    /// False for computed properties, and for wrappers such as <c>ImmutableArray</c>, whose default means "no value".
    /// </summary>
    private static bool IsStorable(JsonPropertyInfo property) =>
        property is { Get: not null, IsExtensionData: false, PropertyType: var type }
        && (
            property.Set is not null
            || (property.AssociatedParameter is not null && !property.Options.IgnoreReadOnlyProperties)
        )
        && type != typeof(JsonElement)
        && (type is not { IsValueType: true, IsGenericType: true } || Nullable.GetUnderlyingType(type) is not null);
}
