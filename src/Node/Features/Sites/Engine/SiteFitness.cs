using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Judges on the leader whether clients of shared tables should come to this site. A site that can't be reached counts
/// against it only if writes wait for that site. The same goes for a standby: the site that is left must serve.
/// </summary>
internal sealed class SiteFitness(LocalSite local, Func<string, LinkState?> linkOf)
{
    /// <summary>
    /// A site still counts as reachable for this long, so that one broken connection changes nothing.
    /// </summary>
    private static readonly TimeSpan _maxSilence = TimeSpan.FromSeconds(10);

    /// <returns>Null if the site is fit.</returns>
    public string? WhyUnfit(IRowReader rows)
    {
        var failovers = KnownFailovers.Read(rows);
        if (failovers.StandbyOf is { } active)
        {
            return $"this site is a standby, and {active} has taken over";
        }

        return SiteRow
                .ReadAll(rows)
                .Others.Select(site => WhyBehind(site, failovers.Of(site.Name)?.IsStandby == true))
                .FirstOrDefault(static why => why is not null)
            ?? WhyBlocked(rows);
    }

    private string? WhyBlocked(IRowReader rows) =>
        local.Store.HasHomes
        && OwnSite.Read(rows)?.Name is { } self
        && SitePageBuilder
            .SharedTables(rows, local.Definitions)
            .Any(table => table.Definition.Sharing.IsHeld && table.Definition.Homes.Any(home => home.Site == self))
            ? "this site can't write the rows for which it is the home site until it has caught up with all other "
                + "sites"
            : null;

    private string? WhyBehind(SiteRow site, bool isStandby)
    {
        if (site.IsSuspended)
        {
            return $"this site was restored, and its link to {site.Name} is suspended";
        }

        if (isStandby)
        {
            return null;
        }

        var link = linkOf(site.Name) ?? LinkState.NotContacted(local.Time);
        if (link.LastResponseAt is not { } respondedAt)
        {
            // A silent site costs a timeout at each of its addresses.
            return link.HasFailed(site) || local.Time.GetElapsedTime(link.StartedAt) > _maxSilence
                ? null
                : $"{site.Name} has not responded yet";
        }

        var isGone = link.HasFailed(site) && local.Time.GetElapsedTime(respondedAt) > _maxSilence;
        var isFarBehind = link.IsFarBehind ?? !link.HasFailed(site);
        if (isGone || !isFarBehind || link.AdvertisedTables.IsEmpty)
        {
            return null;
        }

        // Anybody may read this, so it names no table.
        return link.Copying is null
            ? $"this site is {(long)link.Lag(local.Time).TotalSeconds} s behind {site.Name}"
            : $"this site is still copying tables from {site.Name}";
    }
}
