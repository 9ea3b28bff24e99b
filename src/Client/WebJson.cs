using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>The JSON metadata of the overloads that take none: reflection, with .NET's web defaults.</summary>
internal static class WebJson
{
    internal const string UsesReflection = "It reads rows by reflection. Use the overload that takes a JsonTypeInfo.";

    [RequiresUnreferencedCode(UsesReflection)]
    [RequiresDynamicCode(UsesReflection)]
    internal static JsonTypeInfo<T> TypeOf<T>() =>
        JsonSerializer.IsReflectionEnabledByDefault
            ? (JsonTypeInfo<T>)JsonSerializerOptions.Web.GetTypeInfo(typeof(T))
            : throw new NotSupportedException(
                $"Rows can't be mapped to {typeof(T).Name} by reflection, because this application has turned it off "
                    + "for JSON, as PublishAot and PublishTrimmed do. Add the type to a JsonSerializerContext, and use "
                    + "the overload that takes its JsonTypeInfo."
            );
}
