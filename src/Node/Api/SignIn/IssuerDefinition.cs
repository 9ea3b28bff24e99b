using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Api;

/// <summary>What an administrator specified about an identity provider.</summary>
/// <param name="Iss">The value of <c>iss</c> in its JWTs.</param>
/// <param name="Audience">What <c>aud</c> must be or contain.</param>
/// <param name="Keys">Its keys; null if they are fetched.</param>
/// <param name="KeysUrl">Where the keys are fetched; null for OIDC discovery.</param>
/// <param name="Ca">The certificates to trust for the fetch, as PEM; null for those of the system.</param>
/// <param name="Rules">The rules that turn claims into rights.</param>
/// <param name="Deny">The subjects that are shut out.</param>
/// <param name="Limits">The limits of each subject.</param>
/// <param name="Json">The object that it was read from.</param>
internal sealed record IssuerDefinition(
    string Iss,
    string Audience,
    KeySet? Keys,
    string? KeysUrl,
    string? Ca,
    ImmutableArray<IssuerRule> Rules,
    FrozenSet<string> Deny,
    CallerLimits Limits,
    JsonElement Json
)
{
    public const int MaxRules = 64;
    public const int MaxDenied = 1000;

    /// <summary>The members that only responses have. They are ignored, so that a response can be sent back.</summary>
    private static readonly string[] _readOnlyMembers = ["name", "keyIds", "error", "revision"];

    /// <summary>Parses a definition.</summary>
    public static ValidationError? Parse(JsonElement json, out IssuerDefinition definition)
    {
        // The definition keeps the element, so it must outlive the caller's document.
        json = json.Clone();
        var reader = new ObjectReader(json);
        definition = new(
            RequiredText("issuer"),
            RequiredText("audience"),
            reader.Parse<KeySet?>("keys", KeySet.Parse!, absent: null),
            reader.Text("keysUrl"),
            reader.Text("ca"),
            reader.List<IssuerRule>("rules", min: 0, MaxRules, IssuerRule.Parse),
            reader.List<string>("deny", min: 0, MaxDenied, ObjectReader.ParseText).ToFrozenSet(StringComparer.Ordinal),
            CallerLimits.Read(reader),
            json
        );
        if (definition is { Keys: not null } and ({ KeysUrl: not null } or { Ca: not null }))
        {
            reader.Fail(
                definition.Ca is null ? "keysUrl" : "ca",
                "is for fetching keys, so it can't stand beside keys"
            );
        }

        // Mark these as read, because End rejects every member that was not.
        Array.ForEach(_readOnlyMembers, name => reader.Optional(name));
        reader.End();
        return reader.Fault;

        string RequiredText(string name)
        {
            var text = reader.Text(name);
            if (string.IsNullOrEmpty(text))
            {
                reader.Fail(name, "is missing");
            }

            return text ?? "";
        }
    }

    /// <summary>Whether another definition fetches its keys from the same place.</summary>
    public bool FetchesLike(IssuerDefinition other) =>
        (Keys, other.Keys) is (null, null) && (Iss, KeysUrl) == (other.Iss, other.KeysUrl);

    /// <summary>Writes its members as they were specified.</summary>
    public void WriteMembers(Utf8JsonWriter json)
    {
        foreach (var member in Json.EnumerateObject().Where(static member => !_readOnlyMembers.Contains(member.Name)))
        {
            member.WriteTo(json);
        }
    }
}
