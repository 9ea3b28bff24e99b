using System.Buffers.Text;
using System.Net;
using System.Text;
using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>
/// The user who began a call. None of its requests is sent as another user, who has other rights, and whose idempotency
/// keys would not prevent a second application.
/// </summary>
internal abstract class CallOwner
{
    internal static readonly HttpRequestOptionsKey<CallOwner> Key = new(nameof(CallOwner));

    private const string SignedOut = """
        {"status":401,"code":"unauthenticated","outcome":"not-applied","retryable":false,
         "detail":"the client did not send the request, because the user who began it has signed out"}
        """;

    /// <summary>Whether the call's next request may be sent with a token.</summary>
    internal abstract bool Allows(string? token);

    /// <summary>It has the form of a node's response, so an earlier attempt's unknown outcome stays unknown.</summary>
    internal static HttpResponseMessage Rejection() =>
        new(HttpStatusCode.Unauthorized)
        {
            Content = new StringContent(SignedOut, Encoding.UTF8, "application/problem+json"),
        };

    /// <summary>A JWT's issuer and subject, or the NAME of NAME.SECRET, or else the token itself.</summary>
    protected static (string? Issuer, string Name) UserOf(string token)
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

/// <summary>The user of the first token that <see cref="RaftClusterOptions.TokenProvider"/> gives a call.</summary>
internal sealed class ProvidedUser(Transport transport) : CallOwner
{
    private readonly int _signOuts = transport.SignOuts;
    private string? _first;

    internal override bool Allows(string? token)
    {
        if (Interlocked.CompareExchange(ref _first, token, null) is not { } first || first == token)
        {
            return true;
        }

        // A service rotates its token by taking one with another name. So without a JWT, only a sign-out tells.
        var user = UserOf(first);
        return user == UserOf(token ?? "") || (user.Issuer is null && _signOuts == transport.SignOuts);
    }
}
