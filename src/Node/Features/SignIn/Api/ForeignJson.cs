using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using System.Text.Unicode;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.SignIn;

/// <summary>Reads JSON that an identity provider wrote, in which a member may be missing or of any type.</summary>
internal static partial class ForeignJson
{
    /// <summary>
    /// Parses strict JSON; null for anything else. That excludes a member that occurs twice, which two parsers could
    /// read differently.
    /// </summary>
    /// <remarks>
    /// A provider that truncates a user's name can leave half of a surrogate pair, which strict JSON rejects. It is
    /// replaced by a control character, so that the JWT stays usable unless that value is its subject or part of a
    /// scope. Neither may contain one. A printable replacement could make two different values equal.
    /// </remarks>
    public static JsonElement? Parse(ReadOnlySpan<byte> utf8)
    {
        var repaired = Repair(utf8);
        return StrictJson.Check(repaired) is null ? JsonElement.Parse(repaired, StrictJson.Options) : null;
    }

    /// <summary>
    /// Parses a document that the provider itself has served; null if it is not JSON. Of a repeated member the last
    /// counts, as RFC 7517 allows.
    /// </summary>
    public static JsonElement? ParseDocument(ReadOnlySpan<byte> utf8)
    {
        try
        {
            return Utf8.IsValid(utf8) ? JsonElement.Parse(Repair(utf8), StrictJson.Options) : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>A member; null if it is missing, or the value is not an object.</summary>
    public static JsonElement? Member(this JsonElement json, string name) =>
        json.ValueKind == JsonValueKind.Object && json.TryGetProperty(name, out var member) ? member : null;

    /// <summary>A member that is a string; otherwise null.</summary>
    public static string? Text(this JsonElement json, string name) =>
        json.Member(name) is { ValueKind: JsonValueKind.String } text ? text.GetString() : null;

    private static byte[] Repair(ReadOnlySpan<byte> utf8)
    {
        // Latin-1 maps each byte to one character and back.
        var text = Encoding.Latin1.GetString(utf8.StartsWith(Encoding.UTF8.Preamble) ? utf8[3..] : utf8);
        return Encoding.Latin1.GetBytes(
            Escapes().Replace(text, static escape => escape.Groups["half"].Success ? @"\u001a" : escape.Value)
        );
    }

    // Matches an escaped backslash or a complete surrogate pair, which both stay, or else a lone surrogate ("half").
    [GeneratedRegex(@"\\(\\|u[dD][89abAB]\w\w\\u[dD][c-fC-F]\w\w|(?<half>u[dD][89a-fA-F]\w\w))")]
    private static partial Regex Escapes();
}
