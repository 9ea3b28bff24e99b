using System.Collections.Concurrent;
using System.Globalization;
using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consistency;
using RaftCluster.Node.Security;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Tells who asks, by the token that a request shows: <c>Authorization: Bearer NAME.SECRET</c>, or by a certificate that names one. Each node decides by its own copy of the
/// tokens; one that it does not know may be newer than that, so it asks the leader how far it should be before it refuses.
/// </summary>
/// <param name="admins">The tokens that hold whatever the rows are.</param>
/// <param name="store">The rows.</param>
/// <param name="gate">Tells whether they are the newest.</param>
/// <param name="time">The clock.</param>
/// <param name="cluster">Has the clock by which tokens end.</param>
internal sealed class Authenticator(
    AdminTokens admins, IStateMachine store, ReadGate gate, TimeProvider time, IClusterStatus cluster)
{
    private const string Scheme = "Bearer ";
    private const int MaximumCached = 20_000;

    /// <summary>How the tokens of the file are called: they have no names of their own, and no other token may have this one.</summary>
    public const string NameOfFile = "admin-token-file";

    private static readonly Caller _admin = new(NameOfFile, Right.Admin, []);

    private static readonly Problem _unknown =
        new(ProblemCode.Unauthenticated, "the token is not known: it was revoked, or never made", "Authorization");

    /// <summary>What a request is told that was let in, and would not be any more.</summary>
    public static Problem Over { get; } = new(
        ProblemCode.Unauthenticated,
        "the token is not known any more, has ended, or is for less than this",
        "Authorization");

    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(2);

    private readonly ConcurrentDictionary<string, Known> _read = new(StringComparer.Ordinal);

    /// <summary>Who asks, as this node knows now; null for nobody that it knows.</summary>
    public Caller? Find(in Credentials shown) =>
        shown.Name is not { } name ? Find(shown.Authorization)
        : TokenName.IsValid(name) && Read(name) is var (row, caller) && !HasEnded(row) ? caller
        : null;

    /// <summary>Who asks, after this node has seen what was written before the request came.</summary>
    /// <returns>Nobody, and why.</returns>
    public async ValueTask<(Caller? Caller, Problem? Problem)> FindNewestAsync(Credentials shown)
    {
        if (shown.Name is not { } name)
        {
            return shown.Doubt is { } doubt
                ? (null, new Problem(ProblemCode.Unauthenticated, $"a token is needed, or a certificate that maps to one: {doubt}", "Authorization"))
                : await FindNewestAsync(shown.Authorization);
        }

        return await ConfirmAsync() is { } late ? (null, late)
            : Find(shown) is { } caller ? (caller, null)
            : Read(name) is var (row, _) && HasEnded(row) ? (null, Ended(row))
            : (null, new Problem(
                ProblemCode.Unauthenticated, $"the client's certificate is of '{name}', and there is no token of that name: 'raftctl token create {name}' makes it"));
    }

    private Caller? Find(string authorization)
    {
        if (!authorization.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase))
        {
            return null;
        }

        var token = authorization.AsSpan(Scheme.Length).Trim();
        return NameIn(token) is { } name && Find(name, token[(name.Length + 1)..]) is { } named
            ? named
            : admins.Has(token.ToString()) ? _admin : null;
    }

    private async ValueTask<(Caller? Caller, Problem? Problem)> FindNewestAsync(string authorization)
    {
        if (authorization.Length == 0)
        {
            return (null, new Problem(ProblemCode.Unauthenticated, "a token is needed: Authorization: Bearer TOKEN", "Authorization"));
        }

        if (!authorization.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase))
        {
            return (null, new Problem(ProblemCode.Unauthenticated, "Authorization holds no token: Bearer TOKEN is expected", "Authorization"));
        }

        var token = authorization[Scheme.Length..].Trim();
        if (NameIn(token) is not { } name)
        {
            // No other node could know more: it is not one of those that are made.
            return (null, _unknown);
        }

        if (await ConfirmAsync() is { } late)
        {
            return (null, late);
        }

        if (Find(authorization) is { } caller)
        {
            return (caller, null);
        }

        // Only who has the secret learns of the end date.
        return Read(name) is var (row, _) && HasEnded(row) && row.Has(token.AsSpan(name.Length + 1))
            ? (null, Ended(row))
            : (null, _unknown);
    }

    /// <summary>Whether a token's end date has come.</summary>
    public bool HasEnded(TokenRow row) => row.Expires is { } end && cluster.Clock.GetUtcNow() >= end;

    private static Problem Ended(TokenRow row) => new(
        ProblemCode.Unauthenticated,
        string.Create(CultureInfo.InvariantCulture, $"the token expired at {row.Expires!.Value.UtcDateTime:s}Z"),
        "Authorization");

    /// <summary>Waits until this node has all tokens that were made before.</summary>
    /// <returns>Why it can't tell; null when it has.</returns>
    private async ValueTask<Problem?> ConfirmAsync()
    {
        using var expiry = new CancellationTokenSource(_timeLimit, time);
        return await gate.ConfirmAsync(expiry.Token) == Passage.Open ? null : new Problem(
            ProblemCode.NotCaughtUp, "this node does not know the token, and can't learn now whether it is new: no leader responds in time", "Authorization")
        {
            Retryable = true,
        };
    }

    /// <summary>The name that a token begins with; null when it is none of those that have one.</summary>
    private static string? NameIn(ReadOnlySpan<char> token) =>
        token.LastIndexOf('.') is var dot and > 0 && token[..dot].ToString() is var name && TokenName.IsValid(name) ? name : null;

    private Caller? Find(string name, ReadOnlySpan<char> secret) =>
        Read(name) is var (row, caller) && row.Has(secret) && !HasEnded(row) ? caller : null;

    private (TokenRow Row, Caller Caller)? Read(string name)
    {
        using var rows = store.Read();
        if (rows.Get(SystemTables.Tokens, Encoding.UTF8.GetBytes(name), rows.Position.Revision) is not { } row)
        {
            return null;
        }

        if (!_read.TryGetValue(name, out var known) || known.Revision != row.Revision || !known.HasRolesOf(rows))
        {
            if (known is null && _read.Count >= MaximumCached)
            {
                // Otherwise it would keep every token that ever was.
                _read.Clear();
            }

            _read[name] = known = Known.Of(name, row, rows);
        }

        return (known.Row, known.Caller);
    }

    /// <summary>
    /// A token as it was read last, with the revision of each of its roles: 0 for one that was deleted.
    /// </summary>
    private sealed record Known(long Revision, TokenRow Row, long[] RoleRevisions, Caller Caller)
    {
        public static Known Of(string name, Row stored, IRowReader rows)
        {
            var token = TokenRow.Read(stored.Value);

            // An earlier version let somebody take the name of the file.
            var caller = new Caller(name == NameOfFile ? $"{SystemTables.Tokens}/{name}" : name, token.Right, token.On)
            {
                Expires = token.Expires,
            };
            var roles = token.Roles.Select(role => role.Find(rows)).ToList();
            if (roles.Count > 0)
            {
                caller = RoleRights.Join(
                    caller, [.. roles.OfType<Row>().SelectMany(static role => RoleRow.Read(role.Value).Permissions)]);
            }

            return new Known(stored.Revision, token, [.. roles.Select(static role => role?.Revision ?? 0)], caller);
        }

        public bool HasRolesOf(IRowReader rows)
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
