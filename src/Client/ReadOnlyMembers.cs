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

    /// <summary>Null for a member that needs none, such as a computed property.</summary>
    /// <exception cref="NotSupportedException">The member has data that can't be read back.</exception>
    internal static Action<object, object?>? SetterOf(JsonPropertyInfo property)
    {
        var member = property.AttributeProvider as System.Reflection.MemberInfo;
        var isIgnored = member?.GetCustomAttribute<JsonIgnoreAttribute>()?.Condition is JsonIgnoreCondition.WhenReading;
        return member switch
        {
            _ when isIgnored || property.AssociatedParameter is not null => null,
            PropertyInfo { SetMethod: not null } settable => settable.SetValue,
            PropertyInfo getOnly when FieldBehind(getOnly) is { } field => SetterOf(property, field),
            PropertyInfo computed when UsesUnstoredField(computed) => throw Unreadable(property),
            FieldInfo field => SetterOf(property, field),
            _ => null,
        };
    }

    /// <summary>Rejects a member that the serializer would write, but could never read.</summary>
    internal static void RejectWrapper(JsonPropertyInfo property)
    {
        if (IsWrapper(property.PropertyType) && (property.Set is not null || property.AssociatedParameter is not null))
        {
            throw Unreadable(property);
        }
    }

    /// <summary>Null if the property is computed, or only a second name of another member.</summary>
    private static FieldInfo? FieldBehind(PropertyInfo property)
    {
        var type = property.DeclaringType!;
        var field = type.GetField($"<{property.Name}>k__BackingField", Declared) ?? FieldReturnedBy(property);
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

    /// <summary>Whether a getter uses private data that no member stores, as <c>_tags.ToArray()</c> does.</summary>
    private static bool UsesUnstoredField(PropertyInfo property)
    {
        var type = property.DeclaringType!;
        var code = property.GetMethod?.GetMethodBody()?.GetILAsByteArray() ?? [];
        return type.GetFields(Declared)
            .Where(static field => !field.IsPublic && !field.IsDefined(typeof(JsonIncludeAttribute)))
            .Where(field => code.AsSpan().IndexOf(BitConverter.GetBytes(field.MetadataToken)) >= 0)
            .Except(type.GetProperties(Declared).Select(FieldReturnedBy))
            .Any();
    }

    private static bool HoldsElementsOf(Type field, Type property) =>
        MutableCollectionOf(field) is { } collection
        && property.IsAssignableTo(typeof(IEnumerable<>).MakeGenericType(collection.GenericTypeArguments));

    private static NotSupportedException Unreadable(JsonPropertyInfo property) =>
        new(
            $"{property.DeclaringType.Name}'s property '{property.Name}' can't be read back from a row. Let it return a "
                + "private field unchanged, as in 'IReadOnlyList<T> Tags => _tags'. Or mark it [JsonIgnore], and any "
                + "field that has its data [JsonInclude]."
        );

    private static Action<object, object?> SetterOf(JsonPropertyInfo property, FieldInfo field)
    {
        var type = property.PropertyType;
        var collection = MutableCollectionOf(field.FieldType);

        // A read-only view may show another field, which the type's own methods change.
        if (collection is null && type.IsAbstract)
        {
            throw Unreadable(property);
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
