using System.Buffers.Text;
using System.Net;
using System.Text;
using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>
/// The user who began a call. None of its writes is sent as another user, who has other rights, and whose idempotency
/// keys would not prevent a second application.
/// </summary>
internal abstract class CallOwner
{
    internal static readonly HttpRequestOptionsKey<(CallOwner Owner, bool IsWrite)> Key = new(nameof(CallOwner));

    private const string SignedOut = """
        {"status":401,"code":"unauthenticated","outcome":"not-applied","retryable":false,
         "detail":"the client did not send the request, because the user who began it has signed out"}
        """;

    /// <summary>Whether the call's next request may be sent with a token.</summary>
    internal abstract bool Allows(string? token, bool isWrite);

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

/// <summary>The user of one call, known from its first token, and from its sign-in period if it has one.</summary>
internal sealed class CallUser(Transport transport, SignInPeriod? period) : CallOwner
{
    private readonly int _signOuts = transport.SignOuts;
    private string? _first;

    internal SignInPeriod? Period => period;

    internal override bool Allows(string? token, bool isWrite)
    {
        var first = Interlocked.CompareExchange(ref _first, token, null);
        if (period?.Allows(token, isWrite) is { } isAllowed && (isAllowed || isWrite))
        {
            return isAllowed;
        }

        if (first is null || first == token)
        {
            return true;
        }

        // A service rotates its token by taking one with another name. So without a JWT, a read continues, and only a
        // sign-out stops a write.
        var user = UserOf(first);
        return user == UserOf(token ?? "") || (user.Issuer is null && (!isWrite || _signOuts == transport.SignOuts));
    }
}
