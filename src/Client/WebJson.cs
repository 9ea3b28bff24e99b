using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>The JSON metadata of the overloads that take none: reflection, with .NET's web defaults.</summary>
[RequiresUnreferencedCode(UsesReflection)]
[RequiresDynamicCode(UsesReflection)]
internal static class WebJson
{
    internal const string UsesReflection = "It reads rows by reflection. Use the overload that takes a JsonTypeInfo.";

    private static JsonSerializerOptions? _options;

    /// <summary>
    /// The web defaults alone would skip public fields, and never read a property without a public setter, so that an
    /// update would overwrite its value.
    /// </summary>
    internal static JsonTypeInfo<T> RowTypeOf<T>() =>
        JsonSerializer.IsReflectionEnabledByDefault
            ? LazyInitializer.EnsureInitialized(ref _options, CreateOptions).GetTypeInfo<T>()
            : throw new NotSupportedException(
                $"Rows can't be mapped to {typeof(T).Name} by reflection, because this application has turned it off "
                    + "for JSON, as PublishAot and PublishTrimmed do. Add the type to a JsonSerializerContext, and use "
                    + "the overload that takes its JsonTypeInfo."
            );

    private static JsonSerializerOptions CreateOptions()
    {
        var options = new JsonSerializerOptions(JsonSerializerDefaults.Web)
        {
            IncludeFields = true,
            TypeInfoResolver = new DefaultJsonTypeInfoResolver { Modifiers = { KeepAllData } },
        };
        options.MakeReadOnly();
        return options;
    }

    private static void KeepAllData(JsonTypeInfo type)
    {
        // The web defaults read numbers from strings, so a text would match both cases of a union of int and string.
        if (type.Kind is JsonTypeInfoKind.Union)
        {
            type.NumberHandling ??= JsonNumberHandling.Strict;
        }

        if (type.Kind is JsonTypeInfoKind.Enumerable or JsonTypeInfoKind.Dictionary)
        {
            LossyCollections.Reject(type);
        }

        // Any constructor may have made the stored row, such as the primary one of a struct, which a read skips.
        string?[] arguments =
        [
            .. type
                .Type.GetConstructors(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic)
                .SelectMany(static constructor => constructor.GetParameters())
                .Where(parameter => parameter.ParameterType != type.Type)
                .Select(static parameter => parameter.Name),
        ];
        var hasSetterCode = type.Properties.Any(static one =>
            one is { Get: not null, AttributeProvider: PropertyInfo { SetMethod: { } setter } }
            && !setter.IsDefined(typeof(CompilerGeneratedAttribute))
        );
        foreach (var property in type.Properties.Where(static one => one is { Get: not null, Set: null }))
        {
            var name = (property.AttributeProvider as System.Reflection.MemberInfo)?.Name;
            var mayBeDerived = arguments is not [] && !arguments.Contains(name, StringComparer.OrdinalIgnoreCase);
            property.Set = ReadOnlyMembers.SetterOf(property, mayBeDerived, hasSetterCode);
        }

        foreach (var property in type.Properties.Where(static one => one.Get is not null))
        {
            if (property is { CustomConverter: null } and ({ Set: not null } or { AssociatedParameter: not null }))
            {
                LossyCollections.RejectStack(property.PropertyType);
            }
        }
    }
}
