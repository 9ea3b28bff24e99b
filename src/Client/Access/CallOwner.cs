using System.Buffers.Text;
using System.Net;
using System.Text;
using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>
/// The user who began a call. None of its writes is sent as another user, who has other rights, and whose idempotency
/// keys would not prevent a second application.
/// </summary>
/// <remarks>Only a JWT identifies a user: a service rotates its token by taking one with another name.</remarks>
/// <param name="period">The period in which the call began; null if its tokens come from a provider.</param>
internal sealed class CallOwner(SignInPeriod? period)
{
    internal static readonly HttpRequestOptionsKey<(CallOwner Owner, bool IsWrite)> Key = new(nameof(CallOwner));

    private const string SignedOut = """
        {"status":401,"code":"unauthenticated","outcome":"not-applied","retryable":false,
         "detail":"the client did not send the request, because the user who began it has signed out"}
        """;

    // The last token that the call was sent with.
    private string? _sent;

    internal SignInPeriod? Period => period;

    /// <summary>Whether the call's next request may be sent with a token.</summary>
    internal bool Allows(string? token, bool isWrite)
    {
        var sent = Interlocked.CompareExchange(ref _sent, token, null);

        // A read that has not been sent yet has nothing of the previous user, so it may outlast its period.
        var isAllowed = period is null
            ? MayFollow(sent, token)
            : MayFollow(period.LastToken, token) || (!isWrite && MayFollow(sent, token));
        if (isAllowed)
        {
            Volatile.Write(ref _sent, token);
        }

        return isAllowed;
    }

    /// <summary>It has the form of a node's response, so an earlier attempt's unknown outcome stays unknown.</summary>
    internal static HttpResponseMessage Rejection() =>
        new(HttpStatusCode.Unauthorized)
        {
            Content = new StringContent(SignedOut, Encoding.UTF8, "application/problem+json"),
        };

    /// <summary>A JWT's issuer and subject; null for any other token.</summary>
    internal static (string Issuer, string Subject)? UserOf(string? token)
    {
        try
        {
            if (token?.Split('.') is [_, var payload, _])
            {
                using var json = JsonDocument.Parse(Base64Url.DecodeFromChars(payload));
                var claims = json.RootElement;
                if (claims.TryGetProperty("iss", out var issuer) && claims.TryGetProperty("sub", out var subject))
                {
                    return (issuer.ToString(), subject.ToString());
                }
            }
        }
        catch (Exception opaque) when (opaque is FormatException or JsonException or InvalidOperationException)
        {
            // A token's name may contain a dot.
        }

        return null;
    }

    private static bool MayFollow(string? earlier, string? token) =>
        earlier == token || UserOf(earlier) is not { } user || user == UserOf(token);
}
