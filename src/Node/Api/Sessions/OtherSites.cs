using System.Collections.Immutable;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Api;

/// <summary>
/// What a client's session has seen at other sites (clusters that share tables with this one). The header
/// <c>Raft-Session</c> concatenates one fixed-length token for each site that the client has used, the latest first.
/// <see cref="SessionTokens"/> splits it, and <c>SiteWaits</c> holds the request until those changes are here.
/// </summary>
/// <param name="Positions">For each other site, the place in its log up to which the session has seen changes.</param>
/// <param name="Text">
/// Their tokens, concatenated in the same order. The response repeats them after this site's own token.
/// </param>
/// <param name="Arrival">
/// The request's complete header if the session has just arrived from another site, that is, its previous response came
/// from there; otherwise null.
/// </param>
internal sealed record OtherSites(ImmutableArray<SitePosition> Positions, string Text, string? Arrival)
{
    /// <summary>
    /// Records that the client has seen a newer state of one site. That happens when this site forwards a request to
    /// another one, and relays the response. The token from that response replaces the site's earlier token.
    /// </summary>
    /// <param name="text">The token from the other site's response.</param>
    /// <param name="known">What the session had seen before; null for nothing.</param>
    public static OtherSites? With(string text, OtherSites? known)
    {
        const int Length = SessionToken.SiteTextLength;

        // A token names its site by its first id, which is permanent. That is 0 in a token that names no site.
        if (!SessionToken.TryParse(text, out var token) || token.Site.FirstId == 0)
        {
            return known;
        }

        // A replayed response has the token of its first attempt.
        if (
            known is not null
            && known.Positions.Any(seen => seen.Id == token.Site.Id && seen.Revision > token.Site.Revision)
        )
        {
            return known;
        }

        // Keep the tokens of all other sites, but leave room in the header for two: the new token, and this site's own.
        var others = (known?.Positions ?? [])
            .Select((position, at) => (Position: position, Text: known!.Text.Substring(at * Length, Length)))
            .Where(other => other.Position.FirstId != token.Site.FirstId)
            .Take(SitesDefinition.MaxSites - 2)
            .ToList();
        return new OtherSites(
            [token.Site, .. others.Select(static other => other.Position)],
            text + string.Concat(others.Select(static other => other.Text)),
            known?.Arrival
        );
    }
}
