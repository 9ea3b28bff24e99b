using System.Collections.Concurrent;
using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Shared;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Identifies the caller of a request by its token (<c>Authorization: Bearer NAME.SECRET</c>), by a JWT, or by a client
/// certificate that names a token. Each node checks its local replica of the tokens and issuers. An unknown one may be
/// newer than that replica, so the node catches up with the leader before it rejects a caller.
/// </summary>
/// <remarks>
/// A request first calls <see cref="Find"/>, which never waits. Only if that finds no caller does it call
/// <see cref="FindNewestAsync"/>, which catches up, looks again, and explains a rejection.
/// </remarks>
/// <param name="admins">The administrators' tokens from the file, which are valid whatever the rows say.</param>
/// <param name="gate">Waits until the local rows are up to date.</param>
/// <param name="cluster">Provides the clock by which tokens expire.</param>
internal sealed class Authenticator(
    AdminTokens admins,
    IStateMachine store,
    ReadGate gate,
    TimeProvider time,
    IClusterStatus cluster
)
{
    private const string Scheme = "Bearer ";
    private const int MaximumCached = 20_000;

    /// <summary>The name shared by all tokens from the administrators' file. No other token may have it.</summary>
    public const string FileTokenName = "admin-token-file";

    private static readonly Caller _admin = new(FileTokenName, Right.Admin, []);

    private const string UnknownToken = "the token is not known: it was revoked, or never created";

    private const string UnknownAtReplica =
        UnknownToken
        + $". A read replica with {MatchedPhrases.JoinTokenOption} does not accept the administrators' token";

    /// <summary>
    /// The error for a request that was admitted, but whose token has since been revoked, has expired or has lost
    /// rights.
    /// </summary>
    public static Problem NoLongerAuthorized { get; } =
        Unauthenticated("the token was revoked, has expired, or no longer allows this request");

    private static readonly TimeSpan _catchUpTimeout = TimeSpan.FromSeconds(2);

    private readonly ConcurrentDictionary<string, CachedToken> _cache = new(StringComparer.Ordinal);

    /// <summary>Identifies the callers with JWTs. Its feature sets it before the node listens.</summary>
    public ICallerSource Users { get; set; } = null!;

    /// <summary>
    /// Identifies the caller from the local rows, without waiting. Returns null if the credentials are unknown,
    /// disabled or expired.
    /// </summary>
    public Caller? Find(in Credentials credentials)
    {
        // Name is the token that a client certificate maps to. Without one, the header decides.
        if (credentials.Name is not { } name)
        {
            return FindByHeader(credentials.Authorization, credentials.Grace);
        }

        return TokenName.IsValid(name) && ReadToken(name) is var (row, caller) && IsValid(row, credentials.Grace)
            ? caller
            : null;
    }

    /// <summary>
    /// Identifies the caller after this node has applied everything that was written before the request arrived.
    /// </summary>
    /// <returns>The caller, or the reason why there is none.</returns>
    public async ValueTask<(Caller? Caller, Problem? Problem)> FindNewestAsync(Credentials credentials)
    {
        if (credentials.Name is not { } name)
        {
            if (credentials.CertificateError is { } error)
            {
                return (null, Unauthenticated($"a token is needed, or a certificate that maps to one: {error}"));
            }

            return await FindNewestByHeaderAsync(credentials.Authorization);
        }

        // The client has a valid certificate, whose token this node did not find.
        if (await CatchUpAsync() is { } notCaughtUp)
        {
            return (null, notCaughtUp);
        }

        if (Find(credentials) is { } caller)
        {
            return (caller, null);
        }

        if (ReadToken(name) is var (row, _) && !IsValid(row))
        {
            return (null, WhyInvalid(name, row));
        }

        return (
            null,
            new Problem(
                ProblemCode.Unauthenticated,
                $"the client's certificate is for '{name}', and there is no token of that name: 'raftctl token "
                    + $"create {name}' creates it"
            )
        );
    }

    /// <summary>Tries the header's token as a JWT, as NAME.SECRET, and as a token of the administrators.</summary>
    private Caller? FindByHeader(string authorization, TimeSpan grace = default)
    {
        if (!authorization.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase))
        {
            return null;
        }

        var token = authorization.AsSpan(Scheme.Length).Trim();
        if (!store.LacksAccessChanges && Users.Find(token, grace) is { } user)
        {
            return user;
        }

        if (NameIn(token) is { } name && FindBySecret(name, token[(name.Length + 1)..], grace) is { } named)
        {
            return named;
        }

        if (admins.Has(token.ToString()))
        {
            return _admin;
        }

        return null;
    }

    private async ValueTask<(Caller? Caller, Problem? Problem)> FindNewestByHeaderAsync(string authorization)
    {
        if (authorization.Length == 0)
        {
            return (null, Unauthenticated("a token is needed: Authorization: Bearer TOKEN"));
        }

        if (!authorization.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase))
        {
            return (null, Unauthenticated("the Authorization header has no token: Bearer TOKEN is expected"));
        }

        var token = authorization[Scheme.Length..].Trim();
        var name = NameIn(token);
        if (Users.Recognizes(token, mayBeNamed: name is not null))
        {
            return store.LacksAccessChanges && await CatchUpAsync() is { } behind
                ? (null, behind)
                : await Users.FindNewestAsync(token);
        }

        if (name is null)
        {
            // The token has no name, so it is not stored in the cluster and catching up would not help.
            return (null, Unknown(token));
        }

        if (await CatchUpAsync() is { } notCaughtUp)
        {
            return (null, notCaughtUp);
        }

        if (FindByHeader(authorization) is { } caller)
        {
            return (caller, null);
        }

        // Only a client that has the secret is told that the token is disabled or has expired.
        return ReadToken(name) is var (row, _) && !IsValid(row) && row.MatchesSecret(token.AsSpan(name.Length + 1))
            ? (null, WhyInvalid(name, row))
            : (null, Unknown(token));
    }

    private Problem Unknown(string token) =>
        Unauthenticated(Users.ExplainUnknown(token, admins.IsJoinToken ? UnknownAtReplica : UnknownToken));

    /// <summary>Whether a token admits its holder: it is not disabled, and has not expired.</summary>
    public bool IsValid(TokenRow row, TimeSpan grace = default) =>
        !row.IsDisabled && (row.Expires is not { } end || cluster.Clock.GetUtcNow() - grace < end);

    private static Problem WhyInvalid(string name, TokenRow row) =>
        Unauthenticated(
            row.IsDisabled
                ? $"a restore has disabled the token: an administrator can run '{Enabling.CommandFor("token", name)}'"
                : $"the token expired at {Measures.FormatMoment(row.Expires!.Value)}"
        );

    private static Problem Unauthenticated(string detail) => new(ProblemCode.Unauthenticated, detail, "Authorization");

    /// <summary>Waits until this node has every token that was created before this call.</summary>
    /// <returns>An error if no leader confirms that in time; otherwise null.</returns>
    public async ValueTask<Problem?> CatchUpAsync()
    {
        using var expiry = new CancellationTokenSource(_catchUpTimeout, time);
        var result = await gate.ConfirmAsync(expiry.Token);
        var why = result == ReadGateResult.NoLeader ? "no leader responded in time" : "it is too far behind the leader";
        return result == ReadGateResult.Open
            ? null
            : new Problem(
                ProblemCode.NotCaughtUp,
                $"this node does not know the token, and can't check whether it was just created: {why}",
                "Authorization"
            )
            {
                Retryable = true,
            };
    }

    /// <summary>The NAME of a token of the form NAME.SECRET; null for any other token.</summary>
    private static string? NameIn(ReadOnlySpan<char> token) =>
        token.LastIndexOf('.') is var dot and > 0 && TokenName.IsValid(token[..dot]) ? token[..dot].ToString() : null;

    private Caller? FindBySecret(string name, ReadOnlySpan<char> secret, TimeSpan grace) =>
        ReadToken(name) is var (row, caller) && row.MatchesSecret(secret) && IsValid(row, grace) ? caller : null;

    // Reads a token's row. The parsed token is cached until that row or one of its roles changes.
    private (TokenRow Row, Caller Caller)? ReadToken(string name)
    {
        if (store.LacksAccessChanges)
        {
            return null;
        }

        using var rows = store.Read();
        if (rows.Get(SystemTables.Tokens, Encoding.UTF8.GetBytes(name), rows.Position.Revision) is not { } row)
        {
            return null;
        }

        if (
            !_cache.TryGetValue(name, out var cached)
            || cached.Revision != row.Revision
            || !cached.RolesAreCurrent(rows)
        )
        {
            if (cached is null && _cache.Count >= MaximumCached)
            {
                // Otherwise the cache would retain every token that ever existed.
                _cache.Clear();
            }

            _cache[name] = cached = CachedToken.Of(name, row, rows);
        }

        return (cached.Row, cached.Caller);
    }

    /// <summary>A cached token, with the revision of each of its roles (0 for a deleted role).</summary>
    private sealed record CachedToken(long Revision, TokenRow Row, long[] RoleRevisions, Caller Caller)
    {
        public static CachedToken Of(string name, Row stored, IRowReader rows)
        {
            var token = TokenRow.Read(stored.Value);

            // A stored token may have the name of the administrators' file, though a new one can't. It gets another
            // name here, so that it is not mistaken for them.
            var caller = new Caller(
                name == FileTokenName ? $"{SystemTables.Tokens}/{name}" : name,
                token.Right,
                token.On
            )
            {
                Expires = token.Expires,
                Limits = token.Limits,
                Without = token.Without,
                IsRoleImplicit = token.IsRoleImplicit,
            };
            var roles = token.Roles.Select(role => role.Find(rows)).ToList();
            if (roles.Count > 0)
            {
                var enabled = roles
                    .OfType<Row>()
                    .Select(static role => RoleRow.Read(role.Value))
                    .Where(static role => !role.IsDisabled);
                caller = RoleRights.Join(caller, [.. enabled.SelectMany(static role => role.Permissions)]);
            }

            return new CachedToken(
                stored.Revision,
                token,
                [.. roles.Select(static role => role?.Revision ?? 0)],
                caller
            );
        }

        public bool RolesAreCurrent(IRowReader rows)
        {
            for (var at = 0; at < RoleRevisions.Length; at++)
            {
                if (RoleRevisions[at] != (Row.Roles[at].Find(rows)?.Revision ?? 0))
                {
                    return false;
                }
            }

            return true;
        }
    }
}
