using System.Text.Json;
using System.Text.RegularExpressions;

namespace RaftCluster.Tests.Node.Http;

/// <summary>
/// Holds the types, words and members of JSON against a schema. Unlike a validator, it reports a member that the schema
/// does not name: the document must allow those, for later versions, but this version must have none.
/// </summary>
internal static class StrictSchema
{
    /// <summary>Lists the faults, and adds the schema of each member that it meets to <paramref name="met"/>.</summary>
    public static List<string> Check(
        JsonElement schema,
        JsonElement value,
        string place,
        List<JsonElement>? met = null
    ) => Check([schema], [], value, place, met);

    /// <summary>Takes the open schemas apart into those that must all hold, and tries each choice.</summary>
    private static List<string> Check(
        JsonElement[] open,
        JsonElement[] parts,
        JsonElement value,
        string place,
        List<JsonElement>? met
    )
    {
        if (open is [var first, .. var rest])
        {
            var schema = ApiDocument.Resolve(first);
            JsonElement[] choices = [.. Items(schema, "oneOf"), .. Items(schema, "anyOf")];
            return choices.Length > 0
                ? Check(
                    [choices.MinBy(choice => Check([choice, .. rest], parts, value, place, met: null).Count), .. rest],
                    parts,
                    value,
                    place,
                    met
                )
                : Check([.. Items(schema, "allOf"), .. rest], [.. parts, schema], value, place, met);
        }

        return !parts.All(part => Fits(part, value))
            ? [$"{place} may not be {value.GetRawText()}"]
            : value.ValueKind switch
            {
                JsonValueKind.Array =>
                [
                    .. value
                        .EnumerateArray()
                        .SelectMany(item => Check(Members(parts, "items"), [], item, $"{place}[]", met)),
                ],
                JsonValueKind.Object => CheckMembers(parts, value, place, met),
                _ => [],
            };
    }

    private static List<string> CheckMembers(
        JsonElement[] parts,
        JsonElement value,
        string place,
        List<JsonElement>? met
    )
    {
        var found = parts
            .SelectMany(part => Items(part, "required"))
            .Where(name => !value.TryGetProperty(name.GetString()!, out _))
            .Select(name => $"{place}.{name} is missing")
            .ToList();
        var properties = Members(parts, "properties");
        foreach (var member in value.EnumerateObject())
        {
            var schemas =
                properties.Length > 0 ? Members(properties, member.Name) : Members(parts, "additionalProperties");
            met?.AddRange(schemas);
            found.AddRange(
                properties.Length > 0 && schemas.Length == 0
                    ? [$"{place}.{member.Name} is not described"]
                    : Check(schemas, [], member.Value, $"{place}.{member.Name}", met)
            );
        }

        return found;
    }

    private static bool Fits(JsonElement schema, JsonElement value) =>
        schema
            .EnumerateObject()
            .All(keyword =>
                keyword.Name switch
                {
                    "type" => Items(schema, "type").Any(type => Is(type.GetString(), value)),
                    "enum" or "const" => Items(schema, keyword.Name).Any(word => JsonElement.DeepEquals(word, value)),
                    "pattern" => value.ValueKind != JsonValueKind.String
                        || Regex.IsMatch(value.GetString()!, keyword.Value.GetString()!),
                    _ => true,
                }
            );

    private static bool Is(string? type, JsonElement value) =>
        type switch
        {
            "integer" => value.ValueKind == JsonValueKind.Number && value.TryGetInt64(out _),
            "boolean" => value.ValueKind is JsonValueKind.True or JsonValueKind.False,
            _ => value.ValueKind.ToString().Equals(type, StringComparison.OrdinalIgnoreCase),
        };

    private static JsonElement[] Items(JsonElement schema, string keyword) =>
        !schema.TryGetProperty(keyword, out var value) ? []
        : value.ValueKind == JsonValueKind.Array ? [.. value.EnumerateArray()]
        : [value];

    private static JsonElement[] Members(JsonElement[] objects, string name) =>
        [.. objects.SelectMany(each => Items(each, name))];
}
