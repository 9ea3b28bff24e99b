using System.Collections.Concurrent;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.SignIn;

/// <summary>The result of checking a JWT: a caller, or the reason why there is none.</summary>
internal readonly record struct JwtVerdict(Caller? Caller, Problem? Problem)
{
    /// <summary>Whether newer rows could not change a rejection.</summary>
    public bool IsFinal { get; init; }

    /// <summary>The name of an issuer whose provider may have the JWT's key by now.</summary>
    public string? IssuerToRefresh { get; init; }

    /// <summary>The JWT that is rejected, unless the rejection is final. Nothing in it can be trusted.</summary>
    public Jwt? Rejected { get; init; }
}

/// <summary>
/// Identifies callers by their JWTs, from the local rows and without waiting. A verified JWT is cached until its issuer
/// changes. Each rejection names its check by one word: issuer, audience, purpose, expired, signature, key or
/// algorithm.
/// </summary>
/// <param name="cluster">Provides the clock by which JWTs expire.</param>
internal sealed class JwtCallers(IssuerDirectory issuers, IClusterStatus cluster)
{
    public const int MaxCached = 10_000;

    /// <summary>The maximum length of <c>sub</c>, as in OpenID Connect.</summary>
    public const int MaxSubjectLength = 255;

    private const int MaxCachedBytes = 32 << 20;

    /// <summary>How far the provider's clock may be ahead, for <c>nbf</c>.</summary>
    private static readonly TimeSpan _leeway = TimeSpan.FromSeconds(60);

    private readonly ConcurrentDictionary<Digest, Verified> _cache = new();
    private readonly Lock _gate = new();
    private int _cachedCount;
    private long _cachedBytes;

    /// <summary>
    /// The last rejection, with the log index of the issuers that caused it. A rejected request is checked several
    /// times on its way, and should cost only one verification.
    /// </summary>
    private volatile Rejected? _lastRejected;

    /// <summary>Checks a token that <see cref="Jwt.LooksLikeOne"/>.</summary>
    /// <param name="grace">How long after its expiry it is accepted.</param>
    public JwtVerdict Check(ReadOnlySpan<char> token, TimeSpan grace = default)
    {
        if (token.Length > Jwt.MaxLength)
        {
            return RejectFinally($"the JWT has more than {Jwt.MaxLength >> 10} KiB, so its signature is not checked");
        }

        var digest = Digest.Of(token);
        var snapshot = issuers.Current;
        if (_cache.TryGetValue(digest, out var cached) && IsIssuerUnchanged(cached, snapshot))
        {
            return Admit(cached, snapshot, grace);
        }

        if (_lastRejected is { } last && last.Digest == digest && last.Index == snapshot.Index)
        {
            return ExpiredOr(last.Verdict, grace);
        }

        if (Verify(token.ToString(), snapshot, out var verified) is { } rejection)
        {
            _lastRejected = new(digest, snapshot.Index, rejection);
            return ExpiredOr(rejection, grace);
        }

        Remember(digest, verified);
        return Admit(verified, snapshot, grace);
    }

    /// <summary>
    /// Reports an expired JWT as expired, whatever else was wrong with it. That rejection is final: no newer issuer or
    /// key could make the JWT valid, so its client must not retry.
    /// </summary>
    private JwtVerdict ExpiredOr(JwtVerdict rejection, TimeSpan grace) =>
        rejection.Rejected?.TimeOf("exp") is { } end && cluster.Clock.GetUtcNow() - grace >= end
            ? Expired(end)
            : rejection;

    private static JwtVerdict Expired(DateTimeOffset end) =>
        RejectFinally($"the JWT expired at {Measures.FormatMoment(end)}");

    private static bool IsIssuerUnchanged(Verified cached, IssuerSnapshot snapshot) =>
        snapshot.Named(cached.Caller.Issuer!)?.Revision == cached.Revision;

    /// <summary>The checks whose result can change while the issuer stays the same.</summary>
    private JwtVerdict Admit(Verified verified, IssuerSnapshot snapshot, TimeSpan grace)
    {
        var now = cluster.Clock.GetUtcNow();
        var caller = verified.Caller;
        if (now - grace >= caller.Expires)
        {
            return Expired(caller.Expires.Value);
        }

        if (now + _leeway < verified.NotBefore)
        {
            return RejectFinally(
                "the JWT is not valid yet: it counts as expired until its nbf, "
                    + $"{Measures.FormatMoment(verified.NotBefore.Value)}"
            );
        }

        // Quotas, limits, subscriptions and the audit log know a caller only by its name. So a JWT must not share its
        // name, ISSUER:SUBJECT, with a token.
        return snapshot.TokenNames.Contains(caller.Name)
            ? Reject($"a token named '{caller.Name}' exists, so the issuer's subject of that name can't sign in")
            : new(caller, null);
    }

    /// <returns>The rejection; null if the JWT is valid at some time.</returns>
    private static JwtVerdict? Verify(string token, IssuerSnapshot snapshot, out Verified verified)
    {
        verified = null!;
        // The header crit lists extensions that a verifier must understand, and none is supported.
        if (Jwt.Parse(token) is not { } jwt || jwt.Header.Member("crit") is not null)
        {
            return RejectFinally("the JWT is malformed or has the header crit, so its signature can't be checked");
        }

        var algorithm = jwt.Header.Text("alg");
        if (algorithm is null || !KeySet.Algorithms.Contains(algorithm))
        {
            var accepted = string.Join(", ", KeySet.Algorithms);
            return RejectFinally($"the JWT's algorithm is {Jwt.Quote(algorithm)}, and not one of {accepted}");
        }

        if ((CheckTimes(jwt) ?? CheckSubject(jwt)) is { } final)
        {
            return final;
        }

        var iss = jwt.Claims.Text("iss");
        if (snapshot.OfIss(iss) is not { } issuer)
        {
            return Reject($"the JWT's issuer {Jwt.Quote(iss)} is not defined in this cluster") with { Rejected = jwt };
        }

        if (issuer.IsDisabled)
        {
            var remedy = $"an administrator can run '{Enabling.CommandFor("issuer", issuer.Name)}'";
            return Reject($"a restore has disabled the JWT's issuer: {remedy}") with { Rejected = jwt };
        }

        // Each check returns its rejection, or null. The claims come first, because an unknown key may cause a fetch
        // and a retry. Only a valid signature may learn that its subject is denied.
        if (
            (CheckClaims(jwt, issuer) ?? CheckSignature(jwt, algorithm, issuer) ?? CheckDenial(jwt, issuer)) is
            { } failed
        )
        {
            return failed with { Rejected = jwt };
        }

        var caller = JwtRights.CallerOf(issuer, jwt.Claims, jwt.TimeOf("exp")!.Value);
        verified = new(issuer.Revision, caller, jwt.TimeOf("nbf"));
        return null;
    }

    private static JwtVerdict? CheckTimes(Jwt jwt)
    {
        return jwt.TimeOf("exp") is null || IsMalformed("nbf") || IsMalformed("iat")
            ? RejectFinally("the JWT counts as expired: it needs exp, and exp, nbf and iat must be numbers")
            : null;

        bool IsMalformed(string claim) => jwt.Claims.Member(claim) is not null && jwt.TimeOf(claim) is null;
    }

    private static JwtVerdict? CheckSignature(Jwt jwt, string algorithm, Issuer issuer)
    {
        var id = jwt.Header.Text("kid");
        // The header kid names the signing key. If the JWT or a key has no kid, that key is a candidate too.
        var named = issuer.Keys.Keys.Where(key => id is null || key.Id is null || key.Id == id).ToList();
        var fitting = named.FindAll(key => key.Algorithms.Contains(algorithm));
        if (fitting.Exists(key => jwt.IsSignedBy(key, algorithm)))
        {
            return null;
        }

        var rejection = Reject(
            (named.Count, fitting.Count) switch
            {
                (0, _) => $"the JWT's key {Jwt.Quote(id)} is unknown",
                (_, 0) => $"the JWT's algorithm {algorithm} does not match its kid",
                _ => "the JWT's signature is wrong",
            }
        );

        // Fetching the keys again can help if they come from the provider (the definition lists none), and no known key
        // has this kid. Without a kid, only a wrong signature shows that the provider has a new key.
        var mayBeNew = issuer.Definition.Keys is null && (id is null || !named.Exists(key => key.Id == id));
        return rejection with { IssuerToRefresh = mayBeNew ? issuer.Name : null };
    }

    private static JwtVerdict? CheckSubject(Jwt jwt) =>
        jwt.Claims.Text("sub") is not { Length: > 0 and <= MaxSubjectLength } sub || sub.Any(char.IsControl)
            ? RejectFinally(
                $"the JWT's issuer did not set a valid sub: it must have 1 to {MaxSubjectLength} printable characters"
            )
            : null;

    private static JwtVerdict? CheckClaims(Jwt jwt, Issuer issuer)
    {
        var definition = issuer.Definition;
        var audiences = definition.OtherAudiences.Insert(0, definition.Audience);
        if (!definition.AudienceClaim.HasAny(jwt.Claims, audiences))
        {
            var accepted = string.Join("' or '", audiences);
            return Reject($"the JWT's audience is not '{accepted}' in its claim {definition.AudienceClaim.Text}");
        }

        return jwt.FindOtherPurpose(definition.TokenType) is { } reason
            ? Reject($"the JWT has another purpose: {reason}")
            : null;
    }

    private static JwtVerdict? CheckDenial(Jwt jwt, Issuer issuer) =>
        jwt.Claims.Text("sub") is { } sub && issuer.Definition.Deny.Contains(sub)
            ? Reject($"the issuer '{issuer.Name}' denies the subject '{sub}'")
            : null;

    private void Remember(Digest digest, Verified verified)
    {
        var bytes = verified.EstimateBytes();
        lock (_gate)
        {
            if (_cachedCount >= MaxCached || _cachedBytes + bytes > MaxCachedBytes)
            {
                // Clearing all is simple and costs little: a JWT that is still in use is verified once more.
                _cache.Clear();
                _cachedCount = 0;
                _cachedBytes = 0;
            }

            _cache[digest] = verified;
            _cachedCount++;
            _cachedBytes += bytes;
        }
    }

    /// <summary>A rejection that newer rows could change, such as a new issuer or key.</summary>
    private static JwtVerdict Reject(string detail) =>
        new(null, new Problem(ProblemCode.Unauthenticated, detail, "Authorization"));

    /// <summary>A rejection that stands whatever the rows say, so the node need not catch up first.</summary>
    private static JwtVerdict RejectFinally(string detail) => Reject(detail) with { IsFinal = true };

    /// <summary>A JWT that the given revision of its issuer accepts.</summary>
    private sealed record Verified(long Revision, Caller Caller, DateTimeOffset? NotBefore)
    {
        /// <summary>
        /// Roughly its memory: a fixed part, plus its scopes and its notes, whose number the JWT's claims decide.
        /// </summary>
        public long EstimateBytes() =>
            1024
            + Caller.On.Concat(Caller.Reader?.On ?? []).Sum(static scope => 256L + (4 * scope.Prefix.Length))
            + Caller.RuleNotes!.Ignored.Sum(static note => 32L + (2 * note.Length));
    }

    private sealed record Rejected(Digest Digest, long Index, JwtVerdict Verdict);

    /// <summary>The SHA-256 of a JWT, so that the cache holds no credentials.</summary>
    private readonly record struct Digest(long A, long B, long C, long D)
    {
        /// <summary>A JWT of up to this many bytes is encoded on the stack.</summary>
        private const int UsualLength = 2048;

        public static Digest Of(ReadOnlySpan<char> token)
        {
            var length = Encoding.UTF8.GetByteCount(token);
            var bytes = length <= UsualLength ? stackalloc byte[length] : new byte[length];
            Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
            SHA256.HashData(bytes[..Encoding.UTF8.GetBytes(token, bytes)], hash);
            return MemoryMarshal.Read<Digest>(hash);
        }
    }
}
