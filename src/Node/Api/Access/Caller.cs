using System.Collections.Immutable;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Who asks, as its token says.</summary>
/// <param name="Name">The token's name.</param>
/// <param name="Right">What it may do.</param>
/// <param name="On">The rows that it is limited to; none for all.</param>
internal sealed record Caller(string Name, Right Right, ImmutableArray<Scope> On)
{
    /// <summary>
    /// Whose outcomes it shares, where its limits may change between two tries; null when the limits say so.
    /// </summary>
    public string? OutcomeOwner { get; init; }

    /// <summary>When its token ends; null for never.</summary>
    public DateTimeOffset? Expires { get; init; }

    /// <summary>The rows that it is limited to, if it <see cref="IsLimited"/>.</summary>
    public ImmutableArray<Scope> On { get; private init; } = On;

    /// <summary>Whether it is for some rows alone. These may be none.</summary>
    public bool IsLimited { get; private init; } = !On.IsEmpty;

    /// <summary>The token without its roles; null when it has none that add to it.</summary>
    public Caller? Own { get; init; }

    /// <summary>
    /// Where its roles let it read. <see cref="On"/> has only the rows that it may both read and write, so a check that
    /// does not ask for less grants too little, and never too much.
    /// </summary>
    public Caller? Reader { get; init; }

    /// <summary>Where its roles let it write, if the request shows nothing of the rows.</summary>
    public Caller? Writer { get; init; }

    /// <summary>Whether some of its rights are for some rows alone.</summary>
    public bool HasLimits => IsLimited || Own is not null;

    /// <summary>The same caller with a right for some rows alone. Without any scope it has no rows.</summary>
    public Caller LimitedTo(Right right, ImmutableArray<Scope> scopes) =>
        this with { Right = right, On = scopes, IsLimited = true };

    /// <summary>The caller in a request that only reads.</summary>
    public Caller AsReader() => Reader ?? this;

    /// <summary>The caller in a write that shows nothing of the rows.</summary>
    public Caller AsWriter() => Writer ?? this;

    /// <summary>Refuses what is beyond the token's right.</summary>
    public Problem? Require(Right right) => Right >= right
        ? null
        : Right == Right.Site ? new Problem(ProblemCode.Forbidden, $"the token '{Name}' opens only the tables that are shared with a site called {Name}")
        : new Problem(ProblemCode.Forbidden, $"the token '{Name}' may {Rights.Text(Right)}, and this needs one that may {Rights.Text(right)}");

    /// <summary>Refuses to make a token, or to add to one, by which its holder would outlast the end date.</summary>
    public Problem? RequireNoLonger(TokenRow token) => Expires is not { } end || token.Expires <= end
        ? null
        : new Problem(
            ProblemCode.Forbidden,
            string.Create(
                CultureInfo.InvariantCulture,
                $"the token '{Name}' ends at {end.UtcDateTime:s}Z, so it makes only tokens that end by then"),
            "expires");

    /// <summary>Refuses rows that it is not for.</summary>
    public Problem? Require(string table, KeyRange keys) => IsFor(table, keys) ? null : BeyondRows(table);

    /// <summary>Refuses a row that it is not for.</summary>
    public Problem? Require(string table, ReadOnlyMemory<byte> key) => IsFor(table, key) ? null : BeyondRows(table);

    /// <summary>Refuses keys that it may not read or write as a request would.</summary>
    public Problem? Require(TouchedKeys keys)
    {
        var caller = keys.Writes ? this : AsReader();
        return caller.Require(keys.Writes ? Right.Write : Right.Read)
            ?? (keys.End is { } end
                ? caller.Require(keys.Table, new KeyRange(keys.Start, end))
                : caller.Require(keys.Table, keys.Start));
    }

    /// <summary>Whether it is for all rows that another token is limited to.</summary>
    public bool IsFor(Scope other) => !IsLimited || On.Any(scope => scope.Covers(other));

    /// <summary>Whether it is for a row.</summary>
    public bool IsFor(string table, ReadOnlyMemory<byte> key)
    {
        // Each put and get comes here, and a lambda would allocate.
        foreach (var scope in On)
        {
            if (scope.Covers(table, key.Span))
            {
                return true;
            }
        }

        return IsForAll(table);
    }

    /// <summary>
    /// The name under which the outcome of a request is kept. Tokens for some rows share no names with others, who could otherwise have
    /// theirs taken from them; what a retry shows may be another token for the same rows. Roles have no part in the
    /// name, because one may be edited between a write and its retry.
    /// </summary>
    /// <param name="key">The idempotency key that the request states.</param>
    /// <returns>Null when nothing is kept: who may only read has no writes to repeat.</returns>
    public string? NameOutcome(string key)
    {
        if (Right < Right.Write)
        {
            return null;
        }

        var own = Own ?? this;
        var space = OutcomeOwner ?? (own.Right < Right.Write ? $"\n{Name}" : string.Join('\n', own.On));
        return space.Length == 0
            ? key
            : Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes($"{space}\n\n{key}")));
    }

    /// <summary>
    /// Whether it has a table without naming it. Passwords could be guessed from the hashes of the tokens, so only
    /// administrators have those.
    /// </summary>
    public bool IsForAll(string table) => !IsLimited && (Right == Right.Admin || table != SystemTables.Tokens);

    private bool IsFor(string table, KeyRange keys) => IsForAll(table) || On.Any(scope => scope.Covers(table, keys));

    private Problem BeyondRows(string table) => IsLimited
        ? Beyond($"these rows of {table}")
        : new(ProblemCode.Forbidden, $"{table} has hashes of passwords: it needs admin, or a token with --on {table}");

    /// <summary>The token is for some rows alone, and this is about others.</summary>
    /// <param name="what">What this is about.</param>
    public Problem Beyond(string what) =>
        new(ProblemCode.Forbidden, $"the token '{Name}' is for {ShowScopes()}, and not for {what}");

    private string ShowScopes() => On.IsEmpty ? "no rows" : string.Join(", ", On);
}
