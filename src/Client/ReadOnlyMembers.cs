using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>
/// Reads stored values into members without a public setter. The serializer writes those, but skips them when it
/// reads, so an update would overwrite them with their initial values.
/// </summary>
[RequiresUnreferencedCode(WebJson.UsesReflection)]
[RequiresDynamicCode(WebJson.UsesReflection)]
internal static class ReadOnlyMembers
{
    private const BindingFlags Declared =
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    /// <summary>Whether the serializer writes the member, and skips it when it reads, unasked.</summary>
    internal static bool IsSkipped(JsonPropertyInfo property) =>
        property is { Get: not null, Set: null, AssociatedParameter: null }
        && (property.AttributeProvider as System.Reflection.MemberInfo)
            ?.GetCustomAttribute<JsonIgnoreAttribute>()
            ?.Condition
            is not JsonIgnoreCondition.WhenReading;

    /// <summary>Null for a computed property.</summary>
    /// <exception cref="NotSupportedException">The member has data that can't be read back.</exception>
    internal static Action<object, object?>? SetterOf(JsonPropertyInfo property) =>
        property.AttributeProvider switch
        {
            PropertyInfo { SetMethod: not null } settable => settable.SetValue,
            PropertyInfo getOnly when FieldBehind(getOnly) is { } field => SetterOf(property, field),
            FieldInfo field => SetterOf(property, field),
            _ => null,
        };

    /// <summary>Whether the type has a field that is neither public nor that of a public automatic property.</summary>
    internal static bool HasPrivateData(Type? type) =>
        type is not null
        && (
            type.GetFields(Declared)
                .Where(static field => !field.IsPublic)
                .ExceptBy(type.GetProperties().Select(BackingFieldOf), static field => field.Name)
                .Any() || HasPrivateData(type.BaseType)
        );

    /// <summary>Rejects a member that the serializer would write, but could never read.</summary>
    internal static void RejectWrapper(JsonPropertyInfo property)
    {
        if (IsWrapper(property.PropertyType) && (property.Set is not null || property.AssociatedParameter is not null))
        {
            throw Unreadable(property.DeclaringType, property.Name);
        }
    }

    internal static NotSupportedException Unreadable(Type type, string property) =>
        new(
            $"{type.Name}'s property '{property}' can't be read back from a row. Let it return a private field "
                + "unchanged, as in 'IReadOnlyList<T> Tags => _tags'. Or mark it [JsonIgnore], and any field that has "
                + "its data [JsonInclude]."
        );

    private static string BackingFieldOf(PropertyInfo property) => $"<{property.Name}>k__BackingField";

    /// <summary>Null if the property is computed, or only a second name of another member.</summary>
    private static FieldInfo? FieldBehind(PropertyInfo property)
    {
        var type = property.DeclaringType!;
        var field = type.GetField(BackingFieldOf(property), Declared) ?? FieldReturnedBy(property);
        var isOwn =
            field is { IsPublic: false }
            && !field.IsDefined(typeof(JsonIncludeAttribute))
            && !type.GetProperties(Declared).Any(other => other.CanWrite && FieldReturnedBy(other) == field);
        return isOwn ? field : null;
    }

    /// <summary>
    /// The field of a getter that is exactly <c>_tags</c> or <c>_tags.AsReadOnly()</c>. Only its code tells: reading the
    /// result of <c>_price * 1.2m</c> back into its field would corrupt it.
    /// </summary>
    private static FieldInfo? FieldReturnedBy(PropertyInfo property)
    {
        const byte LoadThis = 0x02,
            LoadField = 0x7B,
            Call = 0x28,
            CallVirtual = 0x6F,
            Return = 0x2A;

        // A debug build begins a block with a no-op, and returns through a local variable.
        var code = (property.GetMethod?.GetMethodBody()?.GetILAsByteArray()).AsSpan().TrimStart((byte)0);
        if (code is not [LoadThis, LoadField, _, _, _, _, .. var rest])
        {
            return null;
        }

        var (module, generics) = (property.Module, property.DeclaringType!.GetGenericArguments());
        if (
            rest is [Call or CallVirtual, _, _, _, _, ..]
            && module.ResolveMethod(BitConverter.ToInt32(rest[1..]), generics, null)?.Name == "AsReadOnly"
        )
        {
            rest = rest[5..];
        }

        return
            rest is [Return] or [0x0A, 0x2B, 0x00, 0x06, Return]
            && module.ResolveField(BitConverter.ToInt32(code[2..]), generics, null) is { } field
            && (field.FieldType == property.PropertyType || HoldsElementsOf(field.FieldType, property.PropertyType))
            ? field
            : null;
    }

    private static bool HoldsElementsOf(Type field, Type property) =>
        MutableCollectionOf(field) is { } collection
        && property.IsAssignableTo(typeof(IEnumerable<>).MakeGenericType(collection.GenericTypeArguments));

    private static Action<object, object?> SetterOf(JsonPropertyInfo property, FieldInfo field)
    {
        var type = property.PropertyType;
        var collection = MutableCollectionOf(field.FieldType);

        // A read-only view may show another field, which the type's own methods change.
        if (collection is null && type.IsAbstract)
        {
            throw Unreadable(property.DeclaringType, property.Name);
        }

        // An initializer may name a static collection, which all rows would then share.
        var statics = field.DeclaringType!.GetFields(
            BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic
        );
        return (owner, value) =>
        {
            if (
                collection is not null
                && field.GetValue(owner) is { } target
                && !Array.Exists(statics, one => ReferenceEquals(one.GetValue(null), target))
            )
            {
                Fill(target, collection, value as IEnumerable);
            }
            else if (value is not null)
            {
                field.SetValue(owner, value);
            }
        };
    }

    /// <summary>The instance stays, because it may have a comparer, or be observed.</summary>
    private static void Fill(object target, Type collection, IEnumerable? elements)
    {
        var add = collection.GetMethod(nameof(ICollection<>.Add))!;
        _ = collection.GetMethod(nameof(ICollection<>.Clear))!.Invoke(target, parameters: null);
        foreach (var element in elements ?? Array.Empty<object>())
        {
            _ = add.Invoke(target, [element]);
        }
    }

    /// <summary>The type's <see cref="ICollection{T}"/>; null if it has none that can be filled.</summary>
    private static Type? MutableCollectionOf(Type type) =>
        type is { IsArray: true } or { Namespace: "System.Collections.Immutable" } || IsWrapper(type)
            ? null
            : type.GetInterfaces()
                .Append(type)
                .FirstOrDefault(one => one.IsGenericType && one.GetGenericTypeDefinition() == typeof(ICollection<>));

    /// <summary>The serializer can't create these.</summary>
    private static bool IsWrapper(Type type) =>
        type.Namespace == "System.Collections.ObjectModel"
        && type.Name.StartsWith("ReadOnly", StringComparison.Ordinal);
}
