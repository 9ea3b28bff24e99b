using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>The JSON metadata of the overloads that take none: reflection, with .NET's web defaults.</summary>
[RequiresUnreferencedCode(UsesReflection)]
[RequiresDynamicCode(UsesReflection)]
internal static class WebJson
{
    internal const string UsesReflection = "It reads rows by reflection. Use the overload that takes a JsonTypeInfo.";

    /// <summary>With exactly the web defaults, as subscriptions have always read their events.</summary>
    internal static JsonTypeInfo<T> TypeOf<T>() => TypeIn<T>(static () => JsonSerializerOptions.Web);

    /// <summary>
    /// For rows that are read, changed and written back. The web defaults alone would skip public fields, and never
    /// read a property without a public setter, so that an update would overwrite its value.
    /// </summary>
    internal static JsonTypeInfo<T> RowTypeOf<T>() => TypeIn<T>(RowOptions);

    private static JsonSerializerOptions RowOptions()
    {
        if (ReadBack.CheckedOptions is null)
        {
            var options = new JsonSerializerOptions(JsonSerializerDefaults.Web)
            {
                IncludeFields = true,
                TypeInfoResolver = new DefaultJsonTypeInfoResolver { Modifiers = { KeepAllData } },
            };
            options.MakeReadOnly();
            ReadBack.Register(options);
        }

        return ReadBack.CheckedOptions!;
    }

    private static JsonTypeInfo<T> TypeIn<T>(Func<JsonSerializerOptions> options) =>
        JsonSerializer.IsReflectionEnabledByDefault
            ? options().GetTypeInfo<T>()
            : throw new NotSupportedException(
                $"Rows can't be mapped to {typeof(T).Name} by reflection, because this application has turned it off "
                    + "for JSON, as PublishAot and PublishTrimmed do. Add the type to a JsonSerializerContext, and use "
                    + "the overload that takes its JsonTypeInfo."
            );

    private static void KeepAllData(JsonTypeInfo type)
    {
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

            if (property.ShouldSerialize is not null)
            {
                WriteIfInitialized(type, property);
            }
        }

        if (type is { Kind: JsonTypeInfoKind.Object, PolymorphismOptions: null, Type.IsSealed: false })
        {
            type.OnSerializing += value => RejectDerived(type, value.GetType());
        }
    }

    /// <summary>An omitted null would be read as the initializer, so it is written despite its attribute.</summary>
    private static void WriteIfInitialized(JsonTypeInfo type, JsonPropertyInfo property)
    {
        var isWritten = property.ShouldSerialize!;
        bool? isInitialized = null;
        property.ShouldSerialize = (owner, value) =>
            isWritten(owner, value) || (isInitialized ??= InitialValue() is { } initial && isWritten(owner, initial));

        object? InitialValue() =>
            type.CreateObject is { } create ? property.Get!(create()) : property.AssociatedParameter?.DefaultValue;
    }

    private static void RejectDerived(JsonTypeInfo declared, Type actual)
    {
        if (actual == declared.Type)
        {
            return;
        }

        // A derived type that has data of its own would be stored without it. A proxy has none.
        var lost = declared
            .Options.GetTypeInfo(actual)
            .Properties.FirstOrDefault(one =>
                one is { Get: not null } and ({ Set: not null } or { AssociatedParameter: not null })
                && declared.Properties.All(known => known.Name != one.Name)
            );
        if (lost is not null)
        {
            throw new NotSupportedException(
                $"A {actual.Name} can't be stored as a {declared.Type.Name}, which lacks its property '{lost.Name}'. "
                    + $"Mark {declared.Type.Name} with [JsonDerivedType(typeof({actual.Name}), \"{actual.Name}\")]."
            );
        }
    }
}
