using System.Text.Json;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// Redacts the body of a subscription request for the audit log. Only members that are known to hold no secret keep
/// their values, because a misplaced or misspelt secret is logged before the request is rejected.
/// </summary>
internal static class HiddenSecrets
{
    private const string Hidden = "(hidden)";

    private static readonly HashSet<string> _safeMembers =
    [
        "table",
        "prefix",
        "on",
        "where",
        "changed",
        "order",
        "by",
        "origin",
        "from",
        "hold",
        "claimFor",
        "retries",
        "onFailure",
        "format",
        "keyColumn",
        "dead",
        "timeout",
        "concurrency",
        "most",
        "owner",
    ];

    /// <summary>Writes a body without its secrets.</summary>
    public static void Write(Utf8JsonWriter json, JsonElement body)
    {
        if (body.ValueKind != JsonValueKind.Object)
        {
            json.WriteStringValue(Hidden);
            return;
        }

        json.WriteStartObject();
        foreach (var member in body.EnumerateObject())
        {
            json.WritePropertyName(member.Name);
            if (member.Name == "push")
            {
                // A webhook's settings are an object with both safe members and secrets.
                Write(json, member.Value);
            }
            else if (member.Name == "url")
            {
                json.WriteStringValue(ServerOf(member.Value));
            }
            else if (_safeMembers.Contains(member.Name))
            {
                member.Value.WriteTo(json);
            }
            else
            {
                json.WriteStringValue(Hidden);
            }
        }

        json.WriteEndObject();
    }

    /// <summary>A URL's scheme, host and port. For many receivers, its path or query is the credential.</summary>
    private static string ServerOf(JsonElement url) =>
        url.ValueKind == JsonValueKind.String
        && UrlText.TryParse(url.GetString(), out var address)
        && address is { Scheme: "http" or "https" }
            ? $"{address.Scheme}://{address.Authority}/{Hidden}"
            : Hidden;
}
