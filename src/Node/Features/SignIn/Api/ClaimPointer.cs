using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;

namespace RaftCluster.Node.Features.SignIn;

/// <summary>Names a claim of a JWT by a JSON Pointer (RFC 6901). <c>sub</c> is short for <c>/sub</c>.</summary>
/// <param name="Segments">The names that lead to the claim, without escapes.</param>
internal sealed record ClaimPointer(string Text, ImmutableArray<string> Segments)
{
    public const string Form = "a name such as sub, or a JSON Pointer such as /realm/roles, with ~1 for a / in a name";

    /// <summary>The pointer to a claim at the top level.</summary>
    public static ClaimPointer Of(string name) => new(name, [name]);

    /// <summary>Parses a pointer; null if it is malformed.</summary>
    public static ClaimPointer? Parse(string text)
    {
        var segments = text.StartsWith('/') ? text[1..].Split('/') : [text];
        return segments.All(IsValid) ? new(text, [.. segments.Select(Unescape)]) : null;

        // A ~ must start one of the two escapes: ~0 for ~, or ~1 for /. Only the short form can contain a bare /.
        static bool IsValid(string segment) =>
            segment.Length > 0
            && !segment.Contains('/', StringComparison.Ordinal)
            && segment.Split('~').Skip(1).All(static rest => rest is ['0' or '1', ..]);

        static string Unescape(string segment) =>
            segment.Replace("~1", "/", StringComparison.Ordinal).Replace("~0", "~", StringComparison.Ordinal);
    }

    /// <summary>The claim's value, or its elements if it is an array. A missing claim has none.</summary>
    public IEnumerable<JsonElement> ValuesIn(JsonElement claims)
    {
        var value = claims;
        foreach (var segment in Segments)
        {
            value = Child(value, segment);
        }

        return value.ValueKind switch
        {
            JsonValueKind.Undefined => [],
            JsonValueKind.Array => value.EnumerateArray(),
            _ => [value],
        };
    }

    /// <summary>Whether the claim is or contains one of some strings.</summary>
    public bool HasAny(JsonElement claims, ImmutableArray<string> texts) =>
        ValuesIn(claims).Any(value => value.ValueKind == JsonValueKind.String && texts.Contains(value.GetString()!));

    /// <summary>A member of an object, or an element of an array by its index; undefined if there is none.</summary>
    private static JsonElement Child(JsonElement parent, string name) =>
        parent.ValueKind switch
        {
            JsonValueKind.Object when parent.TryGetProperty(name, out var member) => member,
            JsonValueKind.Array
                when int.TryParse(name, NumberStyles.None, CultureInfo.InvariantCulture, out var index)
                    && index < parent.GetArrayLength() => parent[index],
            _ => default,
        };
}
