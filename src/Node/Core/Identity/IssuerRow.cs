using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Identity;

/// <summary>
/// What a <see cref="RevocationNotice"/> needs of a row of <see cref="SystemTables.Issuers"/>. The feature for JWTs
/// reads the rest.
/// </summary>
/// <param name="Iss">The value of <c>iss</c> in its JWTs.</param>
internal sealed record IssuerRow(string Name, string Iss, string Audience, HashSet<string> Denied)
{
    /// <summary>No node can read a row that denies more subjects.</summary>
    public const int MaxDenied = 1000;

    /// <summary>The id of the notice of its deletion, which matches only a copy of it.</summary>
    public string Id => RevocationNotice.Digest("issuer", Name, Iss, Audience);

    public static IssuerRow Of(Row row) => Read(Encoding.UTF8.GetString(row.Key.Span), row.Value);

    public static IssuerRow Read(string name, ReadOnlyMemory<byte> stored)
    {
        var definition = JsonElement.Parse(stored.Span).GetProperty("definition");
        return new(
            name,
            definition.GetProperty("issuer").GetString()!,
            definition.GetProperty("audience").GetString()!,
            definition.TryGetProperty("deny", out var denied) && denied.ValueKind == JsonValueKind.Array
                ? [.. denied.EnumerateArray().Select(static subject => subject.GetString()!)]
                : []
        );
    }

    /// <summary>A stored row with another list of denied subjects.</summary>
    public static byte[] WithDenied(ReadOnlyMemory<byte> stored, IEnumerable<string> subjects)
    {
        var row = JsonNode.Parse(stored.Span)!;
        row["definition"]!["deny"] = new JsonArray([.. subjects.Select(static subject => (JsonNode?)subject)]);
        return JsonText.Write(json => row.WriteTo(json));
    }

    /// <summary>A subject is the same user wherever <c>iss</c> is the same, whatever a site calls the issuer.</summary>
    public string IdOfDenial(string subject) => RevocationNotice.Digest("deny", Iss, subject);

    /// <summary>Whether a notice denies one of its subjects that it still admits.</summary>
    public bool Lacks(RevocationNotice notice) =>
        notice.Subject is { } subject && !Denied.Contains(subject) && notice.Id == IdOfDenial(subject);
}
