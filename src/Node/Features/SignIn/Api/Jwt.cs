using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Microsoft.IdentityModel.Tokens;

namespace RaftCluster.Node.Features.SignIn;

/// <summary>A parsed JWT (RFC 7519). Nothing in it can be trusted before <see cref="IsSignedBy"/> says so.</summary>
internal sealed record Jwt(string Text, JsonElement Header, JsonElement Claims)
{
    public const int MaxLength = 16 << 10;

    private const int MaxQuotedLength = 100;

    // Media types in IANA's registry for events, proofs, requests and statements, none of which is an access token.
    private static readonly HashSet<string> _otherTypes =
    [
        "LOGOUT+JWT",
        "SECEVENT+JWT",
        "DPOP+JWT",
        "OAUTH-AUTHZ-REQ+JWT",
        "TOKEN-INTROSPECTION+JWT",
        "CLIENT-AUTHENTICATION+JWT",
        "ENTITY-STATEMENT+JWT",
        "EXPLICIT-REGISTRATION-RESPONSE+JWT",
        "RESOLVE-RESPONSE+JWT",
        "TRUST-MARK+JWT",
        "TRUST-MARK-DELEGATION+JWT",
        "JWK-SET+JWT",
        "PROVIDED-CLAIMS+JWT",
        "STATUSLIST+JWT",
        "EAT+JWT",
        "KB+JWT",
        "VC+JWT",
        "VP+JWT",
    ];

    // The library's cache would retain the keys that an issuer has dropped.
    private static readonly CryptoProviderFactory _crypto = new() { CacheSignatureProviders = false };

    /// <summary>
    /// Whether a token has three parts, of which the first may be a JSON object in base64. There, an object starts with
    /// <c>ey</c>, or with <c>ew</c> if a line break or a tab follows its brace.
    /// </summary>
    public static bool LooksLikeOne(ReadOnlySpan<char> token) =>
        token is ['e', 'y' or 'w', ..] && token.Count('.') == 2;

    /// <summary>Parses a token that <see cref="LooksLikeOne"/>; null if it is malformed.</summary>
    public static Jwt? Parse(string text)
    {
        var parts = text.Split('.');
        return Decode(parts[0]) is { } header && Decode(parts[1]) is { } claims ? new(text, header, claims) : null;

        static JsonElement? Decode(string part) =>
            Base64Url.IsValid(part)
            && ForeignJson.Parse(Base64Url.DecodeFromChars(part)) is { ValueKind: JsonValueKind.Object } json
                ? json
                : null;
    }

    /// <summary>Quotes a text from a JWT or a provider for a message, shortened and in printable ASCII.</summary>
    public static string Quote(string? text) =>
        text is null
            ? "(none)"
            : $"'{string.Concat(text.Take(MaxQuotedLength).Select(static c => c is >= ' ' and <= '~' ? c : '?'))}'";

    /// <summary>Why it is not meant as a bearer's credential (RFC 8725, 3.11; RFC 9449, 7.2); null if it is.</summary>
    /// <param name="requiredType">What <c>typ</c> must be; null for any that has no other known purpose.</param>
    public string? FindOtherPurpose(string? requiredType)
    {
        var type = ShortType(Header.Text("typ") ?? "");
        var fits = requiredType is null ? !_otherTypes.Contains(type) : type == ShortType(requiredType);
        if (!fits)
        {
            return $"its typ is {Quote(Header.Text("typ"))}";
        }

        if (Claims.Member("events")?.Member("http://schemas.openid.net/event/backchannel-logout") is not null)
        {
            return "it is a logout token";
        }

        return Claims.Member("cnf") is { ValueKind: JsonValueKind.Object }
            ? "its cnf asks for a proof of possession, which nodes do not check"
            : null;

        static string ShortType(string text) =>
            text.ToUpperInvariant().Replace("APPLICATION/", "", StringComparison.Ordinal);
    }

    /// <summary>
    /// The time in a claim such as <c>exp</c>, which is in seconds since 1970; null if it is missing or not a number.
    /// It is clamped, so that no number causes an exception.
    /// </summary>
    public DateTimeOffset? TimeOf(string claim) =>
        Claims.Member(claim) is { ValueKind: JsonValueKind.Number } number && number.TryGetDouble(out var seconds)
            ? DateTimeOffset.FromUnixTimeMilliseconds(
                (long)(Math.Clamp(seconds, 0, DateTimeOffset.MaxValue.ToUnixTimeSeconds()) * 1000)
            )
            : null;

    /// <summary>Verifies the signature. The header can name no other key than these, and nothing is fetched.</summary>
    /// <remarks>The library's handler is not used, because it reports an unusual claim as a wrong signature.</remarks>
    public bool IsSignedBy(SigningKey key, string algorithm)
    {
        var dot = Text.LastIndexOf('.');
        var signature = Text.AsSpan(dot + 1);
        if (!Base64Url.IsValid(signature, out var length) || length == 0)
        {
            return false;
        }

        var verifier = _crypto.CreateForVerifying(key.Key, algorithm);
        try
        {
            return verifier.Verify(Encoding.UTF8.GetBytes(Text, 0, dot), Base64Url.DecodeFromChars(signature));
        }
        catch (CryptographicException)
        {
            return false;
        }
        finally
        {
            _crypto.ReleaseSignatureProvider(verifier);
        }
    }
}
