using System.Buffers.Text;
using System.Net;
using System.Text;
using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>
/// The user who began a call. It keeps the call from continuing as the next user, who has other rights, and whose
/// idempotency keys would not prevent a second application of a write.
/// </summary>
/// <remarks>Only a JWT identifies a user: a service rotates its token by taking one with another name.</remarks>
/// <param name="period">
/// The time between two sign-outs in which the call began. Null with <see cref="RaftClusterOptions.TokenProvider"/>,
/// which reports no sign-out, so that only the tokens show a change of user.
/// </param>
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

        // Any token is allowed until the period ends, and then only one of the user who signed out. A read also goes on
        // if it has not been sent with another user's JWT, because then it has nothing of the previous user.
        var isAllowed = period is null
            ? MayFollow(sent, token)
            : MayFollow(period.SignedOutToken, token) || (!isWrite && MayFollow(sent, token));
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

    /// <summary>True unless <paramref name="earlier"/> is a JWT, and the token is not of the same user.</summary>
    private static bool MayFollow(string? earlier, string? token) =>
        earlier == token || UserOf(earlier) is not { } user || user == UserOf(token);
}
