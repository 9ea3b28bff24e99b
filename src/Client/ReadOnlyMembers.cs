using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Text.Json;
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
    /// <summary>Creates a member's setter; null if it needs none, as a computed property does.</summary>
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
            PropertyInfo getOnly when BackingFields.Of(getOnly) is { } field => SetterOf(
                property,
                field,
                hasArguments,
                hasSetterCode
            ),
            FieldInfo field => SetterOf(property, field, hasArguments, hasSetterCode),
            _ => null,
        };

    private static Action<object, object?> SetterOf(
        JsonPropertyInfo property,
        FieldInfo field,
        bool hasArguments,
        bool hasSetterCode
    )
    {
        // Another property's setter may derive this field. An init accessor may even write a read-only one.
        if (hasSetterCode)
        {
            throw Ambiguous(property);
        }

        // Nothing tells "Full { get; } = First + Last" from "Id { get; } = Guid.NewGuid()". Reading the first would
        // keep it outdated after a patch of First, and not reading the second would replace it.
        if (MutableCollectionOf(field.FieldType) is { } collection)
        {
            // Whether each object has its own collection. The first object that is read decides that for all.
            bool? isUnshared = null;
            return (owner, value) =>
            {
                var initial = field.GetValue(owner);
                isUnshared ??= !ReferenceEquals(
                    initial,
                    ValueInSecondInstance(owner, field, property.Options) ?? initial
                );

                // A read skips the constructors of a struct, so it can't see what they would put there.
                var mayBeFilled = initial is IEnumerable elements
                    ? isUnshared.Value && elements.Cast<object>().Any()
                    : owner is ValueType;
                if (hasArguments && mayBeFilled)
                {
                    throw Ambiguous(property);
                }

                field.SetValue(owner, Refill(initial, isUnshared.Value, field.FieldType, collection, value));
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
    private static object? ValueInSecondInstance(object owner, FieldInfo field, JsonSerializerOptions options)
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
    private static object? Refill(object? initial, bool isUnshared, Type declared, Type collection, object? elements)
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

        var target = (isUnshared ? initial : null) ?? CreateLike(initial, type);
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
    internal static Type? MutableCollectionOf(Type type) =>
        type is { IsArray: true } or { Namespace: "System.Collections.Immutable" }
        || type.Name.StartsWith("ReadOnly", StringComparison.Ordinal)
            ? null
            : type.GetInterfaces()
                .Append(type)
                .FirstOrDefault(one => one.IsGenericType && one.GetGenericTypeDefinition() == typeof(ICollection<>));
}
