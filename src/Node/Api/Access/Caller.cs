using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using RaftCluster.Shared;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// The authenticated sender of a request, with the rights that its token and its roles give it. A limited caller has
/// access only to the rows in its scopes. The <c>Require</c> methods return the error to respond with, or null if
/// access is allowed.
/// </summary>
/// <remarks>
/// A caller has one right (such as read, write or admin) and one list of scopes (tables or key prefixes). That is all
/// that most tokens need, and <see cref="Reader"/>, <see cref="Writer"/> and <see cref="WithoutRoles"/> are then null.
/// <para>
/// A token may also have roles from etcd's API, which can let it read other rows than it writes. One list can't express
/// that, so there is a variant of the caller for each use. With roles that read <c>a/</c> and write <c>a/b/</c>,
/// <see cref="Reader"/> covers <c>a/</c>, and <see cref="Writer"/> covers <c>a/b/</c>. The caller itself covers only
/// what both allow: <c>a/b/</c>.
/// </para>
/// </remarks>
/// <param name="Name">The token's name, or <c>ISSUER:SUBJECT</c> for a JWT.</param>
/// <param name="On">The scopes that it is limited to; empty for all rows.</param>
internal sealed record Caller(string Name, Right Right, ImmutableArray<Scope> On)
{
    /// <summary>
    /// The namespace of its idempotency keys, for a caller whose scopes may change between two attempts. If null, the
    /// namespace is derived from the scopes.
    /// </summary>
    public string? OutcomeOwner { get; init; }

    /// <summary>Whether it is another site, which forwards its clients' requests to the home of their rows.</summary>
    public bool IsSite { get; init; }

    /// <inheritdoc cref="TokenRow.IsRoleImplicit"/>
    public bool IsRoleImplicit { get; init; }

    /// <summary>When its token expires; null for never.</summary>
    public DateTimeOffset? Expires { get; init; }

    /// <summary>The name of the issuer that signed it in; null for a token.</summary>
    public string? Issuer { get; init; }

    /// <summary>Its rate limits on each node. They are unrelated to <see cref="IsLimited"/>.</summary>
    public CallerLimits Limits { get; init; } = CallerLimits.None;

    /// <summary>Its writable scopes, the highest limit on stored bytes first; empty if none has a limit.</summary>
    public ImmutableArray<ScopeQuota> Quotas { get; init; } = [];

    /// <summary>The parts of the API that it may not use, although its right includes them.</summary>
    public Capability Without { get; init; }

    /// <summary>How the rules of an issuer applied to its JWT; null for a caller with a token.</summary>
    public RuleNotes? RuleNotes { get; init; }

    /// <summary>The rows that it is limited to, if it <see cref="IsLimited"/>.</summary>
    public ImmutableArray<Scope> On { get; private init; } = On;

    /// <summary>
    /// Whether it has access only to the rows in <see cref="On"/>. An empty list means all rows in the constructor, but
    /// no rows in <see cref="LimitedTo"/>. This tells the two apart.
    /// </summary>
    public bool IsLimited { get; private init; } = !On.IsEmpty;

    /// <summary>The caller with only the token's rights, without its roles; null when no role adds to them.</summary>
    public Caller? WithoutRoles { get; init; }

    /// <summary>
    /// The caller with the rows that its roles let it read; null if this caller serves for reads too. <see cref="On"/>
    /// has only the rows that it may both read and write, so a check that forgets to use this grants too little, never
    /// too much.
    /// </summary>
    public Caller? Reader { get; init; }

    /// <summary>
    /// The caller with the rows that its roles let it write, for requests that reveal nothing about the rows.
    /// </summary>
    public Caller? Writer { get; init; }

    /// <summary>Whether any of its rights is limited to some rows.</summary>
    public bool HasScopesOrRoles => IsLimited || WithoutRoles is not null;

    /// <summary>
    /// The same caller with a right that is limited to the given scopes. With no scopes it has access to no rows.
    /// </summary>
    public Caller LimitedTo(Right right, ImmutableArray<Scope> scopes) =>
        this with
        {
            Right = right,
            On = scopes,
            IsLimited = true,
        };

    /// <summary>The caller in a request that only reads.</summary>
    public Caller AsReader() => Reader ?? this;

    /// <summary>The caller in a write that reveals nothing about the rows.</summary>
    public Caller AsWriter() => Writer ?? this;

    public Problem? Require(Right right)
    {
        if (Right >= right)
        {
            return null;
        }

        // The rest only chooses the most helpful message.
        if (RuleNotes?.WhyNoRights is { } reason)
        {
            return new Problem(ProblemCode.Forbidden, $"'{Name}' has no rights: {reason}");
        }

        if (Right == Right.Replica)
        {
            return new Problem(ProblemCode.Forbidden, $"the token '{Name}' only lets read replicas join and leave");
        }

        if (Right == Right.Site)
        {
            return new Problem(
                ProblemCode.Forbidden,
                $"the token '{Name}' gives access only to the tables that are shared with a site called {Name}"
            );
        }

        return new Problem(
            ProblemCode.Forbidden,
            $"the token '{Name}' may {Rights.Text(Right)}, and this needs one that may {Rights.Text(right)}"
        );
    }

    /// <summary>Requires that a part of the API was not taken away from it.</summary>
    public Problem? Require(Capability capability) =>
        (Without & capability) == Capability.None
            ? null
            : new Problem(
                ProblemCode.Forbidden,
                $"the token '{Name}' was created without {Capabilities.NamesOf(capability).First()}, and this "
                    + "request needs that capability"
            );

    /// <summary>
    /// Requires that a token which this caller creates or extends expires no later than the caller's own.
    /// </summary>
    public Problem? RequireNoLaterExpiry(TokenRow token) =>
        Expires is not { } end || token.Expires <= end
            ? null
            : new Problem(
                ProblemCode.Forbidden,
                $"the token '{Name}' expires at {Measures.FormatMoment(end)}, so it can only create tokens that "
                    + "expire by then",
                "expires"
            );

    public Problem? Require(string table, KeyRange keys) => Covers(table, keys) ? null : RowsOutOfScope(table);

    public Problem? Require(string table, ReadOnlyMemory<byte> key) =>
        Covers(table, key) ? null : RowsOutOfScope(table);

    /// <summary>Requires the right to read or write the keys that a request touches.</summary>
    public Problem? Require(TouchedKeys keys)
    {
        var caller = keys.Writes ? this : AsReader();
        if (caller.Require(keys.Writes ? Right.Write : Right.Read) is { } forbidden)
        {
            return forbidden;
        }

        // Without an end, Start is the key of a single row.
        return keys.End is { } end
            ? caller.Require(keys.Table, new KeyRange(keys.Start, end))
            : caller.Require(keys.Table, keys.Start);
    }

    public bool Covers(Scope other) => !IsLimited || On.Any(scope => scope.Covers(other));

    public bool Covers(string table, ReadOnlyMemory<byte> key)
    {
        // Each put and get comes here, and a lambda would allocate.
        foreach (var scope in On)
        {
            if (scope.Covers(table, key.Span))
            {
                return true;
            }
        }

        return CoversWholeTable(table);
    }

    /// <summary>
    /// The key under which a request's outcome is stored. A limited token gets its own namespace, so that it can't use
    /// up other callers' keys.
    /// </summary>
    /// <param name="key">The request's idempotency key.</param>
    /// <returns>Null for a caller that may not write, and so has no outcomes to store.</returns>
    public string? OutcomeKeyFor(string key)
    {
        if (Right < Right.Write)
        {
            return null;
        }

        var keyNamespace = IdempotencyNamespace();
        return keyNamespace.Length == 0
            ? key
            : Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes($"{keyNamespace}\n\n{key}")));
    }

    /// <summary>
    /// Whether it has access to a whole table without a scope that names it. Only administrators have that for the
    /// table of tokens, because passwords could be guessed from its hashes.
    /// </summary>
    public bool CoversWholeTable(string table) => !IsLimited && (Right == Right.Admin || table != SystemTables.Tokens);

    /// <summary>The namespace of its idempotency keys, which must be the same for a write and its retry.</summary>
    private string IdempotencyNamespace()
    {
        if (OutcomeOwner is not null)
        {
            return OutcomeOwner;
        }

        // Roles are left out, because one may be edited between a write and its retry. So a token that may write only
        // through its roles has no scopes to go by, and its name is used.
        var token = WithoutRoles ?? this;
        if (token.Right < Right.Write)
        {
            return $"\n{Name}";
        }

        // The scopes and not the name, because a retry may carry another token for the same rows. All tokens without
        // scopes share the empty namespace.
        return string.Join('\n', token.On);
    }

    private bool Covers(string table, KeyRange keys) =>
        CoversWholeTable(table) || On.Any(scope => scope.Covers(table, keys));

    private Problem RowsOutOfScope(string table) =>
        IsLimited
            ? OutOfScope($"these rows of {table}")
            : new(
                ProblemCode.Forbidden,
                $"{table} contains password hashes: access needs the admin role, or a token with --on {table}"
            );

    /// <summary>The error for a request that is outside the token's scopes.</summary>
    public Problem OutOfScope(string what) =>
        new(ProblemCode.Forbidden, $"the token '{Name}' is for {FormatScopes()}, and not for {what}");

    private string FormatScopes()
    {
        const int MaxListed = 64;
        var rest = On.Length > MaxListed ? $" and {On.Length - MaxListed} more" : "";
        return On.IsEmpty ? "no rows" : string.Join(", ", On.Take(MaxListed)) + rest;
    }
}
