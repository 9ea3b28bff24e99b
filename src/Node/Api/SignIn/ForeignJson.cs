using System.Text.Json;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Api;

/// <summary>Reads JSON that an identity provider wrote, in which a member may be missing or of any type.</summary>
internal static class ForeignJson
{
    /// <summary>
    /// Parses strict JSON; null for anything else. That excludes a member that occurs twice, which two parsers could
    /// read differently.
    /// </summary>
    public static JsonElement? Parse(ReadOnlySpan<byte> utf8) =>
        StrictJson.Check(utf8) is null ? JsonElement.Parse(utf8, StrictJson.Options) : null;

    /// <summary>A member; null if it is missing, or the value is not an object.</summary>
    public static JsonElement? Member(this JsonElement json, string name) =>
        json.ValueKind == JsonValueKind.Object && json.TryGetProperty(name, out var member) ? member : null;

    /// <summary>A member that is a string; otherwise null.</summary>
    public static string? Text(this JsonElement json, string name) =>
        json.Member(name) is { ValueKind: JsonValueKind.String } text ? text.GetString() : null;
}
