using System.Buffers.Text;
using System.Net;
using System.Text;
using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>
/// The time until the next <see cref="RaftClusterClient.ForgetToken"/>. A write that began in it is never sent as
/// another user, who has other rights, and whose idempotency keys would not prevent a second application.
/// </summary>
internal sealed class SignInPeriod
{
    internal static readonly HttpRequestOptionsKey<SignInPeriod> Key = new(nameof(SignInPeriod));

    private const string SignedOut = """
        {"status":401,"code":"unauthenticated","outcome":"not-applied","retryable":false,
         "detail":"the client did not send the request, because the user who began it has signed out"}
        """;

    // Null until the period ends, and empty if it had no token.
    private volatile string? _lastToken;
    private WriteBatcher? _batcher;

    internal void End(string? lastToken) => _lastToken = lastToken ?? "";

    internal bool Allows(string? token) =>
        _lastToken is not { } last || (token is not null && UserOf(token) == UserOf(last));

    /// <summary>It has the form of a node's response, so an earlier attempt's unknown outcome stays unknown.</summary>
    internal static HttpResponseMessage Rejection() =>
        new(HttpStatusCode.Unauthorized)
        {
            Content = new StringContent(SignedOut, Encoding.UTF8, "application/problem+json"),
        };

    /// <summary>A batch has one token, so it must not mix the writes of two periods.</summary>
    internal WriteBatcher GetBatcher(RaftClusterOptions options, AttemptSender sender) =>
        LazyInitializer.EnsureInitialized(
            ref _batcher,
            () =>
                new WriteBatcher(
                    options,
                    (batch, endpoint, limit, end) =>
                        sender.SendAsync(batch with { SignIn = this }, endpoint, limit, end)
                )
        );

    /// <summary>A JWT's issuer and subject, or the NAME of NAME.SECRET, or else the token itself.</summary>
    private static (string? Issuer, string Name) UserOf(string token)
    {
        try
        {
            if (token.Split('.') is [_, var payload, _])
            {
                using var json = JsonDocument.Parse(Base64Url.DecodeFromChars(payload));
                var claims = json.RootElement;
                if (claims.TryGetProperty("iss", out var issuer) && claims.TryGetProperty("sub", out var subject))
                {
                    return (issuer.GetRawText(), subject.GetRawText());
                }
            }
        }
        catch (Exception opaque) when (opaque is FormatException or JsonException or InvalidOperationException)
        {
            // A token's name may contain a dot.
        }

        return (null, token.LastIndexOf('.') is > 0 and var dot ? token[..dot] : token);
    }
}
