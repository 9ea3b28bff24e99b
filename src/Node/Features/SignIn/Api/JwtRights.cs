using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.Node.Api;

namespace RaftCluster.Node.Features.SignIn;

/// <summary>Turns the claims of a JWT into a caller, by adding up the rules that match.</summary>
/// <remarks>
/// A rule gives a right either on all rows, or on scopes such as <c>notes/{sub}/</c>. For example, with the rules "read
/// all rows" and "write <c>notes/{sub}/</c>", the subject ada becomes a caller that may write <c>notes/ada/</c>. Its
/// <c>Reader</c>, a second caller for the requests that only read, may read all rows.
/// </remarks>
internal static class JwtRights
{
    public const int MaxScopes = 1024;

    private const int MaxNotes = 64;

    /// <summary>Builds the caller. One without rights is still identified, so that it can be told why.</summary>
    /// <param name="claims">The JWT's claims, which were verified.</param>
    public static Caller CallerOf(Issuer issuer, JsonElement claims, DateTimeOffset expires)
    {
        var name = $"{issuer.Name}:{claims.Text("sub")}";
        var rules = issuer.Definition.Rules.Where(rule => rule.Matches(claims)).ToList();
        // A rule without scopes (On) gives its right on all rows.
        var onAllRows =
            rules.Where(static rule => rule.On.IsEmpty).Max(static rule => (Right?)rule.Right) ?? Right.None;
        HashSet<string> ignored = [];
        // A rule that is covered by one for all rows adds nothing. A rule with the role write also allows reading.
        var granted = Expand(rules.Where(rule => rule.Right > onAllRows), claims, ignored, out var tooLarge);
        var readable = ScopesOf(Right.Read);
        var writable = ScopesOf(Right.Write);
        string[] notes = [.. tooLarge.Concat(ignored).Take(MaxNotes)];
        var whyNoRights = WhyNoRights(rules.Count, readable.Length, onAllRows, notes);

        // The base caller has only the right on all rows, which may be none. Combine adds the rights on scopes.
        var baseCaller = new Caller(name, onAllRows, [])
        {
            // Idempotency keys are stored under the name, not under the scopes: a renewed JWT may have other scopes,
            // and its retries must still find their outcomes.
            OutcomeOwner = name,
            Expires = expires,
            Issuer = issuer.Name,
            Limits = LimitsOf(issuer.Definition, rules, claims.Text("sub")!),
            RuleNotes = new([.. notes], whyNoRights),
            Quotas = QuotasOf(granted),
        };
        if (whyNoRights is not null)
        {
            return Limited(baseCaller, Right.None, []);
        }

        var caller = Combine(baseCaller, readable, writable);
        return granted.Exists(static one => one.Rule.AllowsLeases) ? WithLeases(caller) : caller;

        ImmutableArray<Scope> ScopesOf(Right right) =>
            [
                .. granted
                    .Where(one => one.Rule.Right >= right)
                    .Select(static one => one.Scope)
                    .DistinctBy(static scope => scope.ToString()),
            ];
    }

    /// <summary>
    /// Fills in the rules' scope templates with the claims, in the rules' order. If that gives too many scopes, the
    /// rules with the most scopes are dropped. So somebody who adds a user to thousands of groups can't displace the
    /// scope of the user's own rows.
    /// </summary>
    private static List<(IssuerRule Rule, Scope Scope)> Expand(
        IEnumerable<IssuerRule> rules,
        JsonElement claims,
        HashSet<string> ignored,
        out List<string> tooLarge
    )
    {
        // One scope more than the maximum is enough to detect that there are too many.
        var expanded = rules
            .Select(rule =>
                (
                    Rule: rule,
                    Scopes: rule.On.SelectMany(one => one.Expand(claims, MaxScopes + 1, ignored, rule.Encodes))
                        .DistinctBy(static scope => scope.ToString())
                        .Take(MaxScopes + 1)
                        .ToList()
                )
            )
            .ToList();
        tooLarge = [];
        HashSet<string> taken = [];
        foreach (var (rule, scopes) in expanded.OrderBy(static one => one.Scopes.Count))
        {
            var added = scopes.Select(static scope => scope.ToString()).Where(text => !taken.Contains(text)).ToList();
            if (taken.Count + added.Count <= MaxScopes)
            {
                taken.UnionWith(added);
                continue;
            }

            tooLarge.Add($"{rule.On[0].Text}: with its rule, the claims give more than {MaxScopes} scopes");
            scopes.Clear();
        }

        return [.. expanded.SelectMany(static one => one.Scopes.Select(scope => (one.Rule, scope)))];
    }

    /// <summary>
    /// For each rate limit: the subject's own, or else the highest among the rules, or else the issuer's.
    /// </summary>
    private static CallerLimits LimitsOf(IssuerDefinition issuer, List<IssuerRule> rules, string subject) =>
        issuer
            .SubjectLimits.GetValueOrDefault(subject, CallerLimits.None)
            .Or(rules.Aggregate(CallerLimits.None, static (highest, rule) => highest.Max(rule.Limits)))
            .Or(issuer.Limits);

    /// <summary>
    /// The storage quotas of the writable scopes, the most generous first; empty if none has one. Scopes without a
    /// quota are listed too, because they lift the quota of any scope that overlaps them.
    /// </summary>
    private static ImmutableArray<ScopeQuota> QuotasOf(List<(IssuerRule Rule, Scope Scope)> granted) =>
        granted.Exists(static one => one.Rule.MaxBytes is not null)
            ?
            [
                .. granted
                    .Where(static one => one.Rule.Right == Right.Write)
                    .Select(static one => new ScopeQuota(one.Scope, one.Rule.MaxBytes))
                    .OrderByDescending(static quota => quota.MaxBytes ?? long.MaxValue),
            ]
            : [];

    private static Caller WithLeases(Caller caller) =>
        caller with
        {
            Without = caller.Without & ~Capability.Leases,
            Reader = caller.Reader is { } reader ? WithLeases(reader) : null,
        };

    /// <summary>Why the JWT gives no rights; null if it gives some.</summary>
    private static string? WhyNoRights(int matchingRules, int scopes, Right onAllRows, string[] notes)
    {
        if (matchingRules == 0)
        {
            return "no rule of its issuer matches its claims";
        }

        // Rules with scopes have matched, so each of them has left a note.
        return scopes == 0 && onAllRows == Right.None ? $"its claims grant no scope (range of rows): {notes[0]}" : null;
    }

    /// <summary>
    /// Adds the rights on scopes to the right on all rows. A caller has one right and one list of scopes. If it may
    /// read more than it may write, its <c>Reader</c> is a second caller, for the requests that only read.
    /// </summary>
    private static Caller Combine(Caller baseCaller, ImmutableArray<Scope> readable, ImmutableArray<Scope> writable)
    {
        if (readable.IsEmpty)
        {
            return baseCaller;
        }

        if (writable.IsEmpty)
        {
            return Limited(baseCaller, Right.Read, readable);
        }

        var writer = Limited(baseCaller, Right.Write, writable);
        // It may write its scopes, and read all rows.
        if (baseCaller.Right == Right.Read)
        {
            return writer with { Reader = baseCaller with { Limits = writer.Limits } };
        }

        // Every writable scope is also readable, so equal lengths mean equal lists.
        return readable.Length == writable.Length
            ? writer
            : writer with
            {
                Reader = Limited(baseCaller, Right.Read, readable),
            };
    }

    /// <summary>
    /// The caller with a right on some rows, and the default rate limits of a signed-in user.
    /// </summary>
    /// <remarks>
    /// Only a right on all rows gives capabilities, and <c>Without</c> lists those that the caller lacks. For example,
    /// ada may write <c>notes/ada/</c> and read all rows. Reading gives her monitoring and subscriptions, so she lacks
    /// only leases. With no right on all rows, she would lack all three.
    /// </remarks>
    private static Caller Limited(Caller baseCaller, Right right, ImmutableArray<Scope> scopes) =>
        baseCaller.LimitedTo(right, scopes) with
        {
            Limits = baseCaller.Limits.Or(CallerLimits.OfSignedInUser),
            Without = baseCaller.Right switch
            {
                Right.Read => Capability.Leases,
                Right.Monitor => Capability.Leases | Capability.Subscriptions,
                _ => Capability.All,
            },
        };
}
