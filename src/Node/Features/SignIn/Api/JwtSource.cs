using RaftCluster.Node.Api;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.SignIn;

/// <summary>Lets the <see cref="Authenticator"/> accept JWTs.</summary>
internal sealed class JwtSource(Authenticator authenticator, JwtCallers jwts, IssuerKeys keys) : ICallerSource
{
    public Caller? Find(ReadOnlySpan<char> token, TimeSpan grace) =>
        Jwt.LooksLikeOne(token) ? jwts.Check(token, grace).Caller : null;

    // A name may contain a dot, so NAME.SECRET can look like a JWT. Such a token is a JWT only if it parses as one.
    public bool Recognizes(string token, bool mayBeNamed) =>
        Jwt.LooksLikeOne(token) && (!mayBeNamed || Jwt.Parse(token) is not null);

    /// <summary>
    /// Checks a JWT up to three times: with the local rows; after catching up, in case its issuer is new; and after the
    /// leader has fetched the issuer's keys, in case its signing key is new.
    /// </summary>
    public async ValueTask<(Caller? Caller, Problem? Problem)> FindNewestAsync(string token)
    {
        var verdict = jwts.Check(token);
        if (verdict.IsFinal)
        {
            return (verdict.Caller, verdict.Problem);
        }

        if (await authenticator.CatchUpAsync() is { } notCaughtUp)
        {
            return (null, notCaughtUp);
        }

        verdict = jwts.Check(token);
        if (verdict.IssuerToRefresh is not { } issuer)
        {
            return (verdict.Caller, verdict.Problem);
        }

        var isFetched = await keys.RefreshThrottledAsync(issuer) && await authenticator.CatchUpAsync() is null;
        verdict = jwts.Check(token);
        if (isFetched || verdict.IssuerToRefresh is null || keys.IsKeyGone(issuer, verdict.Rejected!))
        {
            return (verdict.Caller, verdict.Problem);
        }

        // The key may be a new one, so the client must not discard its JWT.
        const string Detail =
            $"{MatchedPhrases.UnknownJwtKey}, and may be new: its provider's keys were fetched a moment ago, "
            + "or can't be fetched now";
        return (null, new Problem(ProblemCode.NotCaughtUp, Detail, "Authorization") { Retryable = true });
    }

    public string ExplainUnknown(string token, string message)
    {
        // An encrypted JWT has five parts, and starts like any JSON object in base64.
        if (token is ['e', 'y', ..] && token.AsSpan().Count('.') == 4)
        {
            return "the token is an encrypted JWT: have the provider sign it without encryption";
        }

        return keys.Issuers.Current.All.IsEmpty
            ? message
            : $"{message}. It is not a JWT either: if it is a provider's opaque access token, ask the provider for a "
                + "JWT with this cluster's audience";
    }
}
