using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;

namespace RaftCluster.Client;

/// <summary>Finds the field in which a property without a setter stores its value, from its getter's IL.</summary>
[RequiresUnreferencedCode(WebJson.UsesReflection)]
[RequiresDynamicCode(WebJson.UsesReflection)]
internal static class BackingFields
{
    internal const BindingFlags Declared =
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    /// <summary>Null if the property is computed, or only a second name of another member.</summary>
    internal static FieldInfo? Of(PropertyInfo property)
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
    /// The field of a getter that is exactly <c>_tags</c> or <c>_tags.AsReadOnly()</c>; otherwise null. Reading the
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
        ReadOnlyMembers.MutableCollectionOf(field) is { } collection
        && property.IsAssignableTo(typeof(IEnumerable<>).MakeGenericType(collection.GenericTypeArguments));
}
