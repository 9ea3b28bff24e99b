using System.Collections;
using System.Collections.Specialized;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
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
    internal static Action<object, object?>? SetterOf(JsonPropertyInfo property) =>
        property.AttributeProvider switch
        {
            _ when property.AssociatedParameter is not null || ReadBack.IsOnlyWritten(property) => null,
            PropertyInfo { SetMethod: not null } settable => settable.SetValue,
            PropertyInfo getOnly when FieldBehind(getOnly) is { } field => SetterOf(property, field),
            FieldInfo field => SetterOf(property, field),
            _ => null,
        };

    /// <summary>Null if the property is computed, or only a second name of another member.</summary>
    private static FieldInfo? FieldBehind(PropertyInfo property)
    {
        var type = property.DeclaringType!;
        var field = property.GetMethod!.IsDefined(typeof(CompilerGeneratedAttribute))
            ? type.GetField($"<{property.Name}>k__BackingField", Declared)
            : FieldReturnedBy(property);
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
        if (MutableCollectionOf(field.FieldType) is { } collection)
        {
            return (owner, value) => field.SetValue(owner, Copy(value, field, field.GetValue(owner), collection));
        }

        // A read-only view may show another field, which the type's own methods change.
        return property.PropertyType.IsAbstract && property.PropertyType.IsAssignableTo(typeof(IEnumerable))
            ? throw ReadBack.Unreadable(property.DeclaringType, property.Name)
            : field.SetValue;
    }

    /// <summary>
    /// Puts stored elements into a collection with the type and comparer of the field's initial one. An initializer may
    /// name a collection that other objects share, so that one is filled itself only if its owner may observe it.
    /// </summary>
    private static object? Copy(object? elements, FieldInfo field, object? initial, Type collection)
    {
        if (initial is null && (elements is null || field.FieldType.IsInstanceOfType(elements)))
        {
            return elements;
        }

        var type = initial?.GetType() ?? field.FieldType;
        if (MutableCollectionOf(type) is null)
        {
            return elements ?? initial;
        }

        var copy = initial is INotifyCollectionChanged ? initial : CreateLike(initial, type);
        _ = collection.GetMethod(nameof(ICollection<>.Clear))!.Invoke(copy, parameters: null);
        var add = collection.GetMethod(nameof(ICollection<>.Add))!;
        foreach (var element in elements as IEnumerable ?? Array.Empty<object>())
        {
            _ = add.Invoke(copy, [element]);
        }

        return copy;
    }

    private static object? CreateLike(object? initial, Type type) =>
        initial is not null
        && type.GetProperty("Comparer") is { } comparer
        && type.GetConstructor([comparer.PropertyType]) is { } withComparer
            ? withComparer.Invoke([comparer.GetValue(initial)])
            : Activator.CreateInstance(type, nonPublic: true);

    /// <summary>The type's <see cref="ICollection{T}"/>; null if it has none that can be filled.</summary>
    private static Type? MutableCollectionOf(Type type) =>
        type is { IsArray: true } or { Namespace: "System.Collections.Immutable" }
        || type.Name.StartsWith("ReadOnly", StringComparison.Ordinal)
            ? null
            : type.GetInterfaces()
                .Append(type)
                .FirstOrDefault(one => one.IsGenericType && one.GetGenericTypeDefinition() == typeof(ICollection<>));
}
