using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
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
            FieldInfo field => SetterOf(property, field),
            _ => null,
        };
    }

    /// <summary>The compiler's field, or one that is named as <c>_tags</c> is for <c>Tags</c>.</summary>
    private static FieldInfo? FieldBehind(PropertyInfo property)
    {
        var camel = JsonNamingPolicy.CamelCase.ConvertName(property.Name);
        string[] names = [$"<{property.Name}>k__BackingField", $"_{camel}", camel];
        return names
            .Select(name => property.DeclaringType!.GetField(name, Declared))
            .FirstOrDefault(field =>
                field is { IsPublic: false }
                && (field.FieldType == property.PropertyType || HoldsElementsOf(field.FieldType, property.PropertyType))
            );
    }

    private static bool HoldsElementsOf(Type field, Type property) =>
        MutableCollectionOf(field) is { } collection
        && property.IsAssignableTo(typeof(IEnumerable<>).MakeGenericType(collection.GenericTypeArguments));

    private static Action<object, object?> SetterOf(JsonPropertyInfo property, FieldInfo field)
    {
        var type = property.PropertyType;
        var collection = MutableCollectionOf(field.FieldType);

        // A read-only view may show another field, which the type's own methods change.
        if (IsWrapper(type) || (collection is null && type.IsAbstract))
        {
            throw new NotSupportedException(
                $"{field.DeclaringType!.Name}'s property '{property.Name}' can't be read back from a row. Give it a "
                    + "setter, which may be private, and a type such as IReadOnlyList<T>, or mark it [JsonIgnore]."
            );
        }

        return (owner, value) =>
        {
            if (collection is not null && field.GetValue(owner) is { } target)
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
