using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Features.SignIn;

/// <summary>
/// What an administrator specified about an issuer: an identity provider whose JWTs the cluster accepts. It says how to
/// verify those JWTs, and which rights they give. A subject is a user, as the claim <c>sub</c> names it.
/// </summary>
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
    public const int MaxDenied = IssuerRow.MaxDenied;
    public const int MaxOtherAudiences = 64;
    public const int MaxLimitedSubjects = 1000;

    /// <summary>The members that only responses have. They are ignored, so that a response can be sent back.</summary>
    private static readonly string[] _readOnlyMembers = ["name", "keyIds", "error", "revision", Enabling.Field];

    public ImmutableArray<string> OtherAudiences { get; init; } = [];

    public ClaimPointer AudienceClaim { get; init; } = ClaimPointer.Of("aud");

    /// <summary>What the header <c>typ</c> must be; null for any access token or ID token.</summary>
    public string? TokenType { get; init; }

    /// <summary>The limits of single subjects, which take precedence over all others.</summary>
    public Dictionary<string, CallerLimits> SubjectLimits { get; init; } = [];

    public static ValidationError? Parse(JsonElement json, out IssuerDefinition definition)
    {
        // The definition keeps the element, so it must outlive the caller's document.
        json = json.Clone();
        var reader = new ObjectReader(json);
        if (reader.Kind("audience") == JsonValueKind.Array)
        {
            reader.Fail("audience", "must not be a list: specify one audience, and put the others into otherAudiences");
        }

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
        )
        {
            OtherAudiences = reader.List<string>("otherAudiences", min: 0, MaxOtherAudiences, ObjectReader.ParseText),
            AudienceClaim = reader.Parse("audienceClaim", ParseClaim, absent: ClaimPointer.Of("aud")),
            TokenType = reader.Text("tokenType"),
            SubjectLimits = reader.Parse<Dictionary<string, CallerLimits>>("subjectLimits", ParseSubjectLimits, []),
        };
        if (definition is { Keys: not null } and ({ KeysUrl: not null } or { Ca: not null }))
        {
            reader.Fail(
                definition.Ca is null ? "keysUrl" : "ca",
                "is only used to fetch keys, so it can't be combined with keys"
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

    /// <summary>Writes its members as they were specified, but its keys in the form of <see cref="JwkForm"/>.</summary>
    public void WriteMembers(Utf8JsonWriter json)
    {
        foreach (var member in Json.EnumerateObject().Where(static member => !_readOnlyMembers.Contains(member.Name)))
        {
            if (Keys is not null && member.NameEquals("keys"))
            {
                json.WritePropertyName("keys");
                JwkForm.WriteSet(json, member.Value);
            }
            else
            {
                Write(json, member, isLimit: false);
            }
        }
    }

    /// <summary>
    /// Copies a member, but writes a limit such as <c>2000.0</c> as <c>2000</c>, because clients read limits as
    /// integers. It descends into the rules and the objects of limits; <paramref name="isLimit"/> is true inside the
    /// latter.
    /// </summary>
    private static void Write(Utf8JsonWriter json, JsonProperty member, bool isLimit)
    {
        isLimit |= member.Name is "limits" or "subjectLimits" or "maxBytes";
        if (isLimit && WholeNumber.Of(member.Value) is { } number)
        {
            json.WriteNumber(member.Name, number);
        }
        else if (isLimit && member.Value.ValueKind == JsonValueKind.Object)
        {
            json.WritePropertyName(member.Name);
            WriteObject(member.Value);
        }
        else if (member.Name == "rules" && member.Value.ValueKind == JsonValueKind.Array)
        {
            json.WriteStartArray(member.Name);
            member.Value.EnumerateArray().ToList().ForEach(WriteObject);
            json.WriteEndArray();
        }
        else
        {
            member.WriteTo(json);
        }

        void WriteObject(JsonElement value)
        {
            json.WriteStartObject();
            value.EnumerateObject().ToList().ForEach(inner => Write(json, inner, isLimit));
            json.WriteEndObject();
        }
    }

    private static ValidationError? ParseClaim(JsonElement json, out ClaimPointer claim)
    {
        claim = (json.ValueKind == JsonValueKind.String ? ClaimPointer.Parse(json.GetString()!) : null)!;
        return claim is null
            ? new ValidationError("", $"is not a valid claim name: expected {ClaimPointer.Form}")
            : null;
    }

    private static ValidationError? ParseSubjectLimits(JsonElement json, out Dictionary<string, CallerLimits> limits)
    {
        limits = new(StringComparer.Ordinal);
        if (json.ValueKind != JsonValueKind.Object || json.GetPropertyCount() > MaxLimitedSubjects)
        {
            return new ValidationError(
                "",
                $"must be an object that maps at most {MaxLimitedSubjects} subjects to their limits"
            );
        }

        foreach (var subject in json.EnumerateObject())
        {
            if (CallerLimits.None.Merge(subject.Value, out var ofSubject) is { } fault)
            {
                return fault.In(JsonPaths.Member("", subject.Name));
            }

            limits[subject.Name] = ofSubject;
        }

        return null;
    }
}
