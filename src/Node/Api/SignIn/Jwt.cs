using System.Buffers.Text;
using System.Text.Json;
using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;

namespace RaftCluster.Node.Api;

/// <summary>A parsed JWT (RFC 7519). Nothing in it can be trusted before <see cref="IsSignedBy"/> says so.</summary>
/// <param name="Text">The JWT as it was sent.</param>
/// <param name="Header">Its header.</param>
/// <param name="Claims">Its claims.</param>
internal sealed record Jwt(string Text, JsonElement Header, JsonElement Claims)
{
    /// <summary>The maximum length of a JWT.</summary>
    public const int MaxLength = 16 << 10;

    private const int MaxQuotedLength = 100;

    private static readonly JsonWebTokenHandler _handler = new();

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

    /// <summary>Whether <c>aud</c> is or contains an audience.</summary>
    public bool IsFor(string audience) =>
        new ClaimPointer(Text: "aud", Segments: ["aud"])
            .ValuesIn(Claims)
            .Any(value => value.ValueKind == JsonValueKind.String && value.ValueEquals(audience));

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
    public bool IsSignedBy(IEnumerable<SigningKey> keys)
    {
        // JwtCallers checks the claims itself, by the cluster's clock and again at each use of a cached JWT.
#pragma warning disable CA5404
        var parameters = new TokenValidationParameters
        {
            IssuerSigningKeys = [.. keys.Select(static key => key.Key)],
            ValidAlgorithms = KeySet.Algorithms,
            CryptoProviderFactory = _crypto,
            ValidateIssuer = false,
            ValidateAudience = false,
            ValidateLifetime = false,
        };
#pragma warning restore CA5404

        // The library is asynchronous only to fetch keys through a configuration manager. It has none here, so the task
        // is already complete.
        return _handler.ValidateTokenAsync(Text, parameters) is { IsCompletedSuccessfully: true, Result.IsValid: true };
    }
}
