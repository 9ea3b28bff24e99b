using System.Text.Json;

namespace RaftCluster.Shared;

/// <summary>
/// Decides whether two sites define a token, an issuer or a role alike. Each stores the JSON as it was sent, so the
/// order, the escapes and the empty fields may differ.
/// </summary>
internal static class AccessText
{
    /// <summary>The lists whose items add up, in whatever order. Any other list keeps its order.</summary>
    private static readonly string[] _sets =
    [
        "deny",
        "key_ops",
        "keys",
        "on",
        "otherAudiences",
        "permissions",
        "roles",
        "rules",
        "without",
    ];

    /// <summary>A text that is equal for definitions with the same meaning.</summary>
    public static string Of(JsonElement definition) => TextOf(definition, "", ignored: []);

    /// <summary>The same for only some of a definition's fields, within which the ignored names don't count.</summary>
    public static string Of(JsonElement definition, string[] fields, params string[] ignored) =>
        string.Join(
            ',',
            fields.Select(name => definition.TryGetProperty(name, out var value) ? TextOf(value, name, ignored) : "")
        );

    // In a rule's conditions, "ignored" is null: their names and values are a JWT's, and all count.
    private static string TextOf(JsonElement value, string name, string[]? ignored)
    {
        switch (value.ValueKind)
        {
            case JsonValueKind.Object:
                var inner = name == "when" ? null : ignored;
                var fields = value
                    .EnumerateObject()
                    .Where(field => inner?.Contains(field.Name) != true)
                    .Select(field => (field.Name, Text: TextOf(field.Value, field.Name, inner)))
                    .Where(field => inner is null || field.Text is not ("null" or "[]" or "{}"))
                    .OrderBy(static field => field.Name, StringComparer.Ordinal)
                    .Select(static field => $"\"{JsonEncodedText.Encode(field.Name)}\":{field.Text}");
                return $"{{{string.Join(',', fields)}}}";
            case JsonValueKind.Array:
                var items = value.EnumerateArray().Select(item => TextOf(item, "", ignored));
                var isSet = ignored is not null && _sets.Contains(name);
                return $"[{string.Join(',', isSet ? items.Distinct().Order(StringComparer.Ordinal) : items)}]";
            case JsonValueKind.String:
                return $"\"{JsonEncodedText.Encode(value.GetString()!)}\"";
            default:
                return value.GetRawText();
        }
    }
}
