using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>Detects a JSON context with the wrong naming policy, which would read every property as null.</summary>
internal static class Spelling
{
    /// <summary>
    /// Throws if none of the row's names matches a property of the type, but one would match in another spelling, as
    /// <c>user_name</c> and <c>UserName</c> do.
    /// </summary>
    internal static void Check(ReadOnlySpan<byte> json, JsonTypeInfo type)
    {
        if (type.Kind is not JsonTypeInfoKind.Object || type.Options.PropertyNameCaseInsensitive)
        {
            return;
        }

        var reader = new Utf8JsonReader(
            json,
            new()
            {
                CommentHandling = JsonCommentHandling.Skip,
                AllowTrailingCommas = true,
                MaxDepth = type.Options.MaxDepth,
            }
        );
        string? advice = null;
        for (_ = reader.Read(); reader.Read() && reader.TokenType is JsonTokenType.PropertyName; reader.Skip())
        {
            var name = reader.GetString()!;
            foreach (var property in type.Properties)
            {
                if (property.Name == name || property.IsExtensionData)
                {
                    return;
                }

                if (Letters(property.Name).Equals(Letters(name), StringComparison.OrdinalIgnoreCase))
                {
                    advice ??= $"The row has '{name}', and {type.Type.Name} expects '{property.Name}'";
                }
            }
        }

        if (advice is not null)
        {
            throw new JsonException(
                $"{advice}, so no property would be read. Set PropertyNamingPolicy in the context's "
                    + "JsonSourceGenerationOptions, for example to CamelCase."
            );
        }
    }

    private static string Letters(string name) => name.Replace("_", "", StringComparison.Ordinal);
}
