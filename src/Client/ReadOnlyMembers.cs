using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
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
    internal const BindingFlags Declared =
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    /// <summary>Null for a member that needs none, such as a computed property.</summary>
    /// <param name="property">The member.</param>
    /// <param name="hasArguments">Whether its type's constructors have parameters, and none has its name.</param>
    /// <param name="hasSetterCode">Whether a read calls a setter of its type that is not an automatic one.</param>
    /// <exception cref="NotSupportedException">The member has data that can't be read back.</exception>
    internal static Action<object, object?>? SetterOf(
        JsonPropertyInfo property,
        bool hasArguments,
        bool hasSetterCode
    ) =>
        property.AttributeProvider switch
        {
            _ when property.AssociatedParameter is not null || ReadBack.IsOnlyWritten(property) => null,
            PropertyInfo { SetMethod: not null } settable => settable.SetValue,
            PropertyInfo getOnly when FieldBehind(getOnly) is { } field => SetterOf(
                property,
                field,
                hasArguments,
                hasSetterCode
            ),
            FieldInfo field => SetterOf(property, field, hasArguments, hasSetterCode),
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
    internal static FieldInfo? FieldReturnedBy(PropertyInfo property)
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

    private static Action<object, object?> SetterOf(
        JsonPropertyInfo property,
        FieldInfo field,
        bool hasArguments,
        bool hasSetterCode
    )
    {
        // Another property's setter can change it, and an init accessor even if it is read-only.
        if (hasSetterCode)
        {
            throw Ambiguous(property);
        }

        // Nothing tells "Full { get; } = First + Last" from "Id { get; } = Guid.NewGuid()". Reading the first would
        // keep it outdated after a patch of First, and not reading the second would replace it.
        if (MutableCollectionOf(field.FieldType) is { } collection)
        {
            bool? isOwn = null;
            return (owner, value) =>
            {
                var initial = field.GetValue(owner);
                isOwn ??= !ReferenceEquals(initial, InTwinOf(owner, field, property.Options) ?? initial);

                // A read skips the constructors of a struct, so it can't see what they would put there.
                var mayBeFilled = initial is IEnumerable elements
                    ? isOwn.Value && elements.Cast<object>().Any()
                    : owner is ValueType;
                if (hasArguments && mayBeFilled)
                {
                    throw Ambiguous(property);
                }

                field.SetValue(owner, Refill(initial, isOwn.Value, field.FieldType, collection, value));
            };
        }

        // A read-only view may show another field, which the type's own methods change.
        if (property.PropertyType.IsAbstract && property.PropertyType.IsAssignableTo(typeof(IEnumerable)))
        {
            throw ReadBack.Unreadable(property.DeclaringType, property.Name);
        }

        if (hasArguments)
        {
            throw Ambiguous(property);
        }

        // A declared column is null until it is set, which must not put a null where the type has none.
        return (owner, value) =>
            field.SetValue(owner, value ?? (property.IsGetNullable ? null : field.GetValue(owner)));
    }

    private static NotSupportedException Ambiguous(JsonPropertyInfo property) =>
        new(
            $"{property.DeclaringType.Name}'s property {property.Name} is read-only, and a constructor or setter may "
                + "derive it from other properties. To read it from the row, give it a setter, such as 'private init'. "
                + "To derive it, compute it in its getter, or mark it [JsonIgnore]."
        );

    /// <summary>
    /// The field of another object that is constructed from the same arguments. If that has the same collection, an
    /// initializer names one that objects share. Null if there can be no such object.
    /// </summary>
    private static object? InTwinOf(object owner, FieldInfo field, JsonSerializerOptions options)
    {
        var type = options.GetTypeInfo(owner.GetType());
        try
        {
            object?[] arguments =
            [
                .. type
                    .Properties.Where(static one => one.AssociatedParameter is { IsMemberInitializer: false })
                    .OrderBy(static one => one.AssociatedParameter!.Position)
                    .Select(one => one.Get?.Invoke(owner)),
            ];
            return field.GetValue(
                type.CreateObject?.Invoke() ?? (type.ConstructorAttributeProvider as ConstructorInfo)?.Invoke(arguments)
            );
        }
        catch (Exception failed) when (failed is not OutOfMemoryException)
        {
            // A getter has changed an argument into one that the constructor rejects.
            return null;
        }
    }

    /// <summary>
    /// Returns a collection of the stored elements. It is the initial one if the object owns that, because the
    /// constructor may have wrapped it or subscribed to it.
    /// </summary>
    private static object? Refill(object? initial, bool isOwn, Type declared, Type collection, object? elements)
    {
        if (initial is null && (elements is null || declared.IsInstanceOfType(elements)))
        {
            return elements;
        }

        var type = initial?.GetType() ?? declared;
        if (MutableCollectionOf(type) is null)
        {
            return elements ?? initial;
        }

        var target = (isOwn ? initial : null) ?? CreateLike(initial, type);
        _ = collection.GetMethod(nameof(ICollection<>.Clear))!.Invoke(target, parameters: null);
        var add = collection.GetMethod(nameof(ICollection<>.Add))!;
        foreach (var element in elements as IEnumerable ?? Array.Empty<object>())
        {
            _ = add.Invoke(target, [element]);
        }

        return target;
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
