using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>
/// Makes a serializer write the nulls and defaults that it omits. It asks each property's own rule, so it does not
/// matter whether that comes from the options, a modifier, or an attribute of the property or of its type.
/// </summary>
internal static class DefaultValues
{
    // A value other than the default for each common type: first those whose default is false or 0.
    private static readonly object[] _ones =
    [
        true,
        (byte)1,
        (sbyte)1,
        (short)1,
        (ushort)1,
        1,
        1u,
        1L,
        1ul,
        1f,
        1d,
        1m,
        Half.One,
        Int128.One,
        UInt128.One,
        TimeSpan.FromTicks(1),
    ];

    private static readonly object[] _others =
    [
        "1",
        Guid.AllBitsSet,
        DateTime.UnixEpoch,
        DateTimeOffset.UnixEpoch,
        DateOnly.MaxValue,
    ];

    /// <summary>
    /// False for what the options omit as read-only, and for wrappers such as <c>ImmutableArray</c>, whose default
    /// means "no value".
    /// </summary>
    internal static bool IsStorable(JsonPropertyInfo property) =>
        property is { Get: not null, IsExtensionData: false, PropertyType: var type }
        && (
            property.Set is not null
            || property.Options is { IgnoreReadOnlyProperties: false, IgnoreReadOnlyFields: false }
        )
        && type != typeof(JsonElement)
        && (type is not { IsValueType: true, IsGenericType: true } || Nullable.GetUnderlyingType(type) is not null);

    /// <summary>Whether the default is a value like any other. A null, an empty id or time means "not set".</summary>
    internal static bool IsZero(JsonPropertyInfo property) =>
        IsStorable(property)
        && (OneOf(property.PropertyType) is not null || property.PropertyType.Namespace is "System.Numerics");

    internal static bool IsRequired(JsonPropertyInfo property) =>
        property
            is { IsRequired: true }
                or {
                    Options.RespectRequiredConstructorParameters: true,
                    AssociatedParameter: { HasDefaultValue: false, IsMemberInitializer: false }
                };

    /// <summary>Has a property written also with its default. What its rule omits otherwise stays omitted.</summary>
    internal static void Include(JsonPropertyInfo property)
    {
        var allowsNull = property.IsGetNullable || !property.Options.RespectNullableAnnotations;
        if (property.ShouldSerialize is not { } rule)
        {
            // Any rule of the property overrides the condition in the options.
            property.ShouldSerialize = (_, value) => allowsNull || value is not null;
            return;
        }

        // A rule that omits another value too keeps the property out of the database, as for a secret.
        var type = Nullable.GetUnderlyingType(property.PropertyType) ?? property.PropertyType;
        var sample = OneOf(type) ?? Array.Find(_others, other => other.GetType() == type);
        var isStruct = type.IsValueType && type == property.PropertyType;
        property.ShouldSerialize = (owner, value) =>
            rule(owner, value)
            || ((value is null ? allowsNull : isStruct && IsDefault(value)) && (sample is null || rule(owner, sample)));
    }

    private static object? OneOf(Type type) =>
        type.IsEnum ? Enum.ToObject(type, 1) : Array.Find(_ones, one => one.GetType() == type);

    [UnconditionalSuppressMessage("Trimming", "IL2072", Justification = "A struct's default needs no constructor.")]
    private static bool IsDefault(object value) => value.Equals(RuntimeHelpers.GetUninitializedObject(value.GetType()));
}
