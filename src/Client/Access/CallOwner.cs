using System.Buffers.Text;
using System.Net;
using System.Text;
using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>
/// The user who began some work: a call, a feed, a worker, a lease or a replica. It keeps the work from continuing as
/// the next user, who has other rights, and whose idempotency keys would not prevent a second application of a write.
/// </summary>
/// <remarks>
/// Only a JWT identifies a user. A service rotates any other token by taking one with another name, so such a token
/// may be replaced until <see cref="RaftClusterClient.ForgetToken"/> reports a sign-out.
/// </remarks>
/// <param name="tokens">The client's source of tokens.</param>
/// <param name="recorded">The user, if an earlier run of the application has stored it.</param>
internal sealed class CallOwner(TokenSource tokens, (string Issuer, string Subject)? recorded = null)
{
    internal static readonly HttpRequestOptionsKey<CallOwner> Key = new(nameof(CallOwner));

    /// <summary>The error for a request that is not sent, because its user is no longer signed in.</summary>
    internal static readonly Problem SignOut = new()
    {
        Status = (int)HttpStatusCode.Unauthorized,
        Code = "unauthenticated",
        Outcome = Outcome.NotApplied,
        Detail = "the user who began this work has signed out, so the client has stopped it",
    };

    private readonly SignInPeriod _beganIn = tokens.SignIn;
    private volatile SignInPeriod _lastSeenIn = tokens.SignIn;

    // The last token that was allowed.
    private string? _token;

    /// <summary>The user's issuer and subject; null until a JWT has shown them.</summary>
    internal (string Issuer, string Subject)? User => recorded ?? UserOf(Volatile.Read(ref _token));

    /// <summary>Cancelled at the first sign-out since the work began, even if the same user returns.</summary>
    internal CancellationToken SignedOut => _beganIn.Ended;

    /// <summary>Whether there has been a sign-out, and no token has shown since that the user is back.</summary>
    internal bool IsAway => _lastSeenIn.HasEnded;

    /// <summary>Whether the next request may be sent with a token. The first token decides who the user is.</summary>
    internal bool Allows(string? token)
    {
        while (true)
        {
            var last = Volatile.Read(ref _token);
            if (!MayFollow(last, token))
            {
                return false;
            }

            if (ReferenceEquals(Interlocked.CompareExchange(ref _token, token, last), last))
            {
                _lastSeenIn = tokens.SignIn;
                return true;
            }
        }
    }

    /// <summary>It has the form of a node's response, so an earlier attempt's unknown outcome stays unknown.</summary>
    internal static HttpResponseMessage Rejection() =>
        new(HttpStatusCode.Unauthorized)
        {
            Content = new StringContent(
                JsonSerializer.Serialize(SignOut, ClientJson.Default.Problem),
                Encoding.UTF8,
                "application/problem+json"
            ),
        };

    internal static RaftClusterException SignOutException() => new(SignOut, endpoint: null);

    /// <summary>Whether the client has stopped the work itself, as opposed to a node that rejects a token.</summary>
    internal static bool IsSignOut(RaftClusterException failed) => failed.Problem?.Detail == SignOut.Detail;

    /// <summary>
    /// After a sign-out, work that has never had a token is not allowed any: nothing shows who began it.
    /// </summary>
    private bool MayFollow(string? last, string? token) =>
        (token is not null && token == last)
        || ((recorded ?? UserOf(last)) is { } user ? user == UserOf(token) : !_beganIn.HasEnded);

    /// <summary>A JWT's issuer and subject; null for any other token.</summary>
    private static (string Issuer, string Subject)? UserOf(string? token)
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
}
