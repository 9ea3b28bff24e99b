using System.Collections.Immutable;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Api;

/// <summary>The part of a request's session token that other sites have issued.</summary>
/// <param name="Positions">What the session has seen at each.</param>
/// <param name="Text">Their tokens, which the response repeats after this site's own.</param>
/// <param name="Arrival">The request's whole token, if another site has issued it; otherwise null.</param>
internal sealed record OtherSites(ImmutableArray<SitePosition> Positions, string Text, string? Arrival)
{
    /// <summary>Adds a site's newest token in place of its last. One of an earlier release adds nothing.</summary>
    public static OtherSites? With(string text, OtherSites? known)
    {
        const int Length = SessionToken.SiteTextLength;
        if (!SessionToken.TryParse(text, out var token) || token.Site.Lineage == 0)
        {
            return known;
        }

        var others = (known?.Positions ?? [])
            .Select((position, at) => (Position: position, Text: known!.Text.Substring(at * Length, Length)))
            .Where(other => other.Position.Lineage != token.Site.Lineage)
            .Take(SitesDefinition.MaxSites - 2)
            .ToList();
        return new OtherSites(
            [token.Site, .. others.Select(static other => other.Position)],
            text + string.Concat(others.Select(static other => other.Text)),
            known?.Arrival
        );
    }
}
