using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftCluster.Client;

/// <summary>An identity provider whose JWTs the cluster accepts, and the rights that they give.</summary>
/// <param name="Issuer">What <c>iss</c> must equal.</param>
/// <param name="Audience">What <c>aud</c> must be or contain.</param>
public record IssuerDefinition(string Issuer, string Audience)
{
    /// <summary>The audiences that are accepted too.</summary>
    public IReadOnlyList<string>? OtherAudiences { get; init; }

    /// <summary>The claim that has the audience, such as <c>client_id</c>; null for <c>aud</c>.</summary>
    public string? AudienceClaim { get; init; }

    /// <summary>What the header <c>typ</c> must be, such as <c>at+jwt</c>; null for any access or ID token.</summary>
    public string? TokenType { get; init; }

    /// <summary>A JWKS of public keys; null to let the leader fetch them.</summary>
    public JsonElement? Keys { get; init; }

    /// <summary>Where the keys are fetched; null for OIDC discovery.</summary>
    public Uri? KeysUrl { get; init; }

    /// <summary>The authority of the provider's certificate, as PEM; null for those of the nodes' system.</summary>
    public string? Ca { get; init; }

    /// <summary>The rules that turn claims into rights. All that match a JWT add up.</summary>
    public IReadOnlyList<IssuerRule>? Rules { get; init; }

    /// <summary>The subjects that are shut out before their JWTs expire.</summary>
    public IReadOnlyList<string>? Deny { get; init; }

    /// <summary>The limits of each subject, by the names of <see cref="LimitNames"/>.</summary>
    public IReadOnlyDictionary<string, long?>? Limits { get; init; }

    /// <summary>The limits of single subjects, which take precedence over those of the issuer and its rules.</summary>
    public IReadOnlyDictionary<string, IReadOnlyDictionary<string, long?>>? SubjectLimits { get; init; }
}

/// <summary>The right that a JWT with certain claims gets.</summary>
/// <param name="Role">What it may do. <see cref="TokenRole.Site"/> is rejected.</param>
/// <param name="On">The rows that the role is limited to, such as <c>notes/{sub}/</c>; null for all.</param>
/// <param name="When">
/// Claims, as JSON Pointers, each with a value that it must be or contain; null for every JWT. The suffix
/// <c>~word</c>, as in <c>scope~word</c>, tests one word of a string.
/// </param>
public sealed record IssuerRule(
    TokenRole Role,
    IReadOnlyList<string>? On = null,
    IReadOnlyDictionary<string, JsonElement>? When = null
)
{
    /// <summary>Whether placeholders take integers, and percent-encode <c>/</c>, <c>#</c> and <c>%</c>.</summary>
    public bool? Encode { get; init; }

    /// <summary>Whether it allows leases, and so the renewal of locks, although it is limited to rows.</summary>
    public bool? Leases { get; init; }

    /// <summary>The limits of each subject that it matches, which take precedence over the issuer's.</summary>
    public IReadOnlyDictionary<string, long?>? Limits { get; init; }

    /// <summary>The bytes of keys and values that each of its scopes may hold; null for no limit.</summary>
    public long? MaxBytes { get; init; }
}

/// <summary>An issuer as the cluster has it. A changed copy can be defined again.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Issuer">What <c>iss</c> must equal.</param>
/// <param name="Audience">What <c>aud</c> must be or contain.</param>
/// <param name="KeyIds">The <c>kid</c> of each usable key.</param>
/// <param name="Error">Why the last fetch failed, or which keys are skipped; null if all is well.</param>
/// <param name="Revision">The revision of its last change.</param>
public sealed record IssuerInfo(
    string Name,
    string Issuer,
    string Audience,
    IReadOnlyList<string> KeyIds,
    string? Error,
    long Revision
) : IssuerDefinition(Issuer, Audience)
{
    /// <summary>Whether a restore has disabled it. Nodes reject its JWTs until it is enabled.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool Disabled { get; init; }
}
