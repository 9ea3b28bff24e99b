using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>Rejects the collections that a JSON array or object does not give back as they were.</summary>
[RequiresUnreferencedCode(WebJson.UsesReflection)]
[RequiresDynamicCode(WebJson.UsesReflection)]
internal static class LossyCollections
{
    private const BindingFlags OwnPublic = BackingFields.Declared & ~BindingFlags.NonPublic;

    /// <summary>A member of each collection type that JSON would lose; null for none. Every write asks.</summary>
    private static readonly ConcurrentDictionary<Type, string?> _lostMembers = new();

    /// <summary>Checks a declared collection now, and each class that takes its place when that is written.</summary>
    internal static void Reject(JsonTypeInfo collection)
    {
        RejectStack(collection.ElementType!);
        RejectOwnData(collection.Type);
        collection.OnSerializing += static value => RejectOwnData(value.GetType());
    }

    internal static void RejectStack(Type type)
    {
        if (
            WithBases(type)
                .Any(static each =>
                    each.Namespace?.StartsWith("System.Collections", StringComparison.Ordinal) == true
                    && each.Name.Contains("Stack", StringComparison.Ordinal)
                )
        )
        {
            throw new NotSupportedException($"A {type.Name} is read in the reverse order. Use a list.");
        }
    }

    private static void RejectOwnData(Type type)
    {
        if (_lostMembers.GetOrAdd(type, FindLostMember) is { } lost)
        {
            throw new NotSupportedException(
                $"{type.Name} is a collection, so only its elements are stored, and not its property {lost}. "
                    + "Keep the elements in a property of a plain class, or mark that property [JsonIgnore]."
            );
        }
    }

    private static string? FindLostMember(Type type) =>
        IsOfLibrary(type) ? null : WithBases(type).SelectMany(DataOf).FirstOrDefault()?.Name;

    // The public fields of an iterator are the compiler's.
    private static IEnumerable<System.Reflection.MemberInfo> DataOf(Type type) =>
        IsOfLibrary(type) || type.IsDefined(typeof(CompilerGeneratedAttribute))
            ? []
            : type.GetProperties(OwnPublic)
                .Where(HoldsData)
                .Concat<System.Reflection.MemberInfo>(type.GetFields(OwnPublic))
                .Where(static one =>
                    one.GetCustomAttribute<JsonIgnoreAttribute>() is not { Condition: JsonIgnoreCondition.Always }
                );

    // A collection's interfaces describe its elements, and a capacity that is set by code only sizes its storage.
    private static bool HoldsData(PropertyInfo property) =>
        property switch
        {
            _ when property.GetIndexParameters() is not [] => false,
            { Name: "Count" or "IsReadOnly" or "Comparer" or "Keys" or "Values" }
                when property.GetSetMethod() is null => false,
            { GetMethod: null } => false,
            _ when property.GetMethod.IsDefined(typeof(CompilerGeneratedAttribute)) => true,
            { Name: "Capacity" } => false,
            _ => property.CanWrite || BackingFields.FieldReturnedBy(property) is not null,
        };

    private static bool IsOfLibrary(Type type) =>
        type.IsArray
        || type.Namespace is "System"
        || type.Namespace?.StartsWith("System.", StringComparison.Ordinal) == true;

    private static IEnumerable<Type> WithBases(Type type)
    {
        for (var each = type; each is not null; each = each.BaseType)
        {
            yield return each;
        }
    }
}
