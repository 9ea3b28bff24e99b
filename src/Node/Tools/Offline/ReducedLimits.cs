using System.Text.Json;
using System.Text.Json.Nodes;
using RaftCluster.Node.Api;
using RaftCluster.Node.Features.SignIn;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// Lowers an issuer's rate limits to those of a later version, for <see cref="ReducedIssuer"/>. A caller has its
/// subject's limit, or else its rules', or else the issuer's, or else a default. So removing a limit can lower it too.
/// </summary>
internal static class ReducedLimits
{
    /// <param name="json">What is left of the definition <paramref name="own"/>. It is changed.</param>
    /// <returns>Whether a limit was lowered.</returns>
    public static bool Apply(JsonObject json, IssuerDefinition own, IssuerDefinition later)
    {
        var isLowered = Lower(json, "limits", (own.Limits, DefaultsOf(own)), (later.Limits, DefaultsOf(later)));
        foreach (var rule in (json["rules"]?.AsArray() ?? []).Select(rule => rule!.AsObject()))
        {
            var text = JsonElement.Parse(rule.ToJsonString());
            var ofRole = DefaultOf(hasScopes: rule["on"] is not null);
            isLowered |= Lower(rule, "limits", OfRule(own), OfRule(later));

            // Whoever matches this rule also matches those that have only some of its conditions.
            (CallerLimits, CallerLimits[]) OfRule(IssuerDefinition issuer) =>
                (
                    ReducedIssuer
                        .RulesOf(issuer)
                        .Where(other => ReducedIssuer.HasConditionsOf(text, other.Json))
                        .Aggregate(CallerLimits.None, (highest, other) => highest.Max(other.Rule.Limits)),
                    [issuer.Limits.Or(ofRole)]
                );
        }

        var subjects = json["subjectLimits"]?.AsObject() ?? [];
        foreach (var subject in own.SubjectLimits.Keys.Union(later.SubjectLimits.Keys))
        {
            isLowered |= Lower(subjects, subject, OfSubject(own), OfSubject(later));

            (CallerLimits, CallerLimits[]) OfSubject(IssuerDefinition issuer) =>
                (
                    issuer.SubjectLimits.GetValueOrDefault(subject, CallerLimits.None),
                    [.. issuer.Rules.Select(rule => rule.Limits.Or(issuer.Limits).Or(DefaultOf(!rule.On.IsEmpty)))]
                );
        }

        if (subjects is { Count: > 0, Parent: null })
        {
            json["subjectLimits"] = subjects;
        }

        return isLowered;
    }

    private static CallerLimits DefaultOf(bool hasScopes) =>
        hasScopes ? CallerLimits.OfSignedInUser : CallerLimits.None;

    private static CallerLimits[] DefaultsOf(IssuerDefinition issuer) =>
        [.. issuer.Rules.Select(rule => DefaultOf(!rule.On.IsEmpty))];

    /// <summary>
    /// Sets each limit that the later version may have lowered for some caller. A version has the limits that it sets
    /// at this level, and those that its callers can get where it sets none.
    /// </summary>
    private static bool Lower(
        JsonObject parent,
        string name,
        (CallerLimits Set, CallerLimits[] Otherwise) own,
        (CallerLimits Set, CallerLimits[] Otherwise) later
    )
    {
        var isLowered = false;
        foreach (var limit in Enum.GetValues<Limit>().Where(limit => (own.Set[limit] ?? later.Set[limit]) is not null))
        {
            var (before, after) = (ValuesOf(own, limit), ValuesOf(later, limit));
            if (after.Min() < before.Max())
            {
                parent[name] ??= new JsonObject();
                parent[name]![CallerLimits.Names[(int)limit]] = Math.Min(before.Min(), after.Min());
                isLowered = true;
            }
        }

        return isLowered;

        static long[] ValuesOf((CallerLimits Set, CallerLimits[] Otherwise) version, Limit limit) =>
            [
                .. version
                    .Otherwise.DefaultIfEmpty(CallerLimits.None)
                    .Select(other => version.Set[limit] ?? other[limit] ?? long.MaxValue),
            ];
    }
}
