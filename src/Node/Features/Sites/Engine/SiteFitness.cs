using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Decides on the leader whether a load balancer should send clients of shared tables to this site: the check
/// <c>sites</c> of <c>/readyz</c>. It collects this site's obstacles, such as replication lag. The worst one is its
/// <see cref="SiteStanding"/>, which it publishes so that the sites can compare themselves.
/// </summary>
/// <remarks>
/// A site that is catching up sends its clients away only if another site has a better standing. So when a partition
/// heals and all sites lag, all keep serving, until one of them has caught up. A site that has kept serving ranks above
/// one that returns, because it has the writes that clients have made since. An unreachable site or a standby is an
/// obstacle only if writes here wait for it, because the site that is left must serve.
/// </remarks>
internal sealed class SiteFitness(LocalSite local, Func<string, LinkState?> linkOf)
{
    private const long NotServing = -1;

    /// <summary>A link usually has its first page by then, so that an election stores no standing.</summary>
    private static readonly TimeSpan _linkStartTime = TimeSpan.FromSeconds(1);

    /// <summary>A link retries within a second, so a site that fails for longer has probably stopped serving.</summary>
    private static readonly TimeSpan _maxFailure = TimeSpan.FromSeconds(2);

    private readonly SharedRevision _sharedRevision = new(local.Store);

    /// <summary>The Raft term of the last check, if this site passed it, and so presumably has clients.</summary>
    private long _servingInTerm = NotServing;

    /// <returns>Null if the site is fit.</returns>
    public string? WhyUnfit(IRowReader rows) => Evaluate(rows).WhyUnfit;

    /// <summary>Stores a change of this site's standing, for the other sites. It runs at each poll.</summary>
    public Task PublishAsync(CancellationToken stop)
    {
        using var rows = local.Store.Read();
        var standing = Evaluate(rows).Standing;
        var isDue =
            standing != StandingRow.Read(rows)
            && SiteRow
                .ReadAll(rows)
                .Others.All(site => local.Time.GetElapsedTime(LinkTo(site).StartedAt) >= _linkStartTime);
        return isDue ? local.ProposeAsync(StandingRow.ToWrite(standing), stop) : Task.CompletedTask;
    }

    private (SiteStanding Standing, string? WhyUnfit) Evaluate(IRowReader rows)
    {
        var failovers = KnownFailovers.Read(rows);
        var sites = SiteRow.ReadAll(rows).Others;
        var activeSites = sites.Where(site => failovers.Of(site.Name)?.IsStandby != true).ToList();
        var term = local.Consensus.LedTerm;
        var isServing = Volatile.Read(ref _servingInTerm) == term;
        var obstacles = sites
            .Select(FindSuspension)
            .Concat(activeSites.Select(site => FindLag(site, isServing)))
            .Append(FindBlockedHomes(rows, failovers))
            .OfType<Obstacle>()
            .ToList();
        var standing = obstacles.Select(static one => one.Standing).DefaultIfEmpty().Max();
        // The check fails on a standby, for an obstacle that is decisive by itself, or if another site is better.
        var why = failovers.StandbyOf is { } active
            ? $"this site is a standby, and {active} has taken over"
            : obstacles.Find(one => IsDecisive(one, activeSites))?.Why;
        if (why is null && obstacles.Count > 0 && activeSites.Exists(site => IsBetter(rows, site, standing, isServing)))
        {
            why = obstacles.First(one => one.Standing == standing).Why;
        }

        Volatile.Write(ref _servingInTerm, why is null ? term : NotServing);
        return (standing, why);
    }

    /// <summary>Whether an obstacle takes this site out although no other is known to be better.</summary>
    /// <remarks>
    /// A site that does not respond may be serving. But if another site waits too, that one is probably lost.
    /// </remarks>
    private bool IsDecisive(Obstacle obstacle, List<SiteRow> activeSites) =>
        obstacle.Standing == SiteStanding.Blocked
        || (
            obstacle.Standing == SiteStanding.Waiting
            && !activeSites.Exists(site => Responds(site) && LinkTo(site).Standing >= SiteStanding.Waiting)
        );

    /// <summary>Whether clients are better off at another site.</summary>
    /// <remarks>
    /// Two sites learn of their lag at the same moment, before either has reported it. So a site that is serving also
    /// checks whether the other one lacks its own old writes, or must copy them. One that has just started waits for
    /// the report.
    /// </remarks>
    private bool IsBetter(IRowReader rows, SiteRow site, SiteStanding own, bool isServing)
    {
        var link = LinkTo(site);
        if (
            link is not { LastResponseAt: { } respondedAt, Confirmed: { } confirmed, AdvertisedTables.IsEmpty: false }
            || link.Standing >= own
        )
        {
            return false;
        }

        // The other site reports a better standing, but that may be outdated. If it must copy rows, this one stays.
        // A copy after a compaction only updates the tables, while a first one leaves them nearly empty.
        var hasRows = own == SiteStanding.LaggingInService || link.HasMissedHistory;
        if (isServing && hasRows && MustCopy(rows, link, confirmed))
        {
            return false;
        }

        // This site lacks whole rows, so any reachable site is better.
        if (own >= SiteStanding.CopyingInService)
        {
            return !link.IsSilent(site, local.Time);
        }

        // Estimate the other site's lag. Its confirmation is as old as the response that brought it.
        var responseAge = local.Time.GetElapsedTime(respondedAt);
        var lagsToo = isServing && AgeOfUnconfirmed(rows, site, confirmed) - responseAge > LinkStatus.FarLag;
        return Responds(site) && !lagsToo;
    }

    private bool Responds(SiteRow? site) =>
        site is not null
        && LinkTo(site) is { LastResponseAt: { } respondedAt } link
        && !(link.HasFailed(site) && local.Time.GetElapsedTime(respondedAt) > _maxFailure);

    /// <summary>Whether another site is copying all tables, or needs changes that are compacted here.</summary>
    private bool MustCopy(IRowReader rows, LinkState link, long confirmed) =>
        link.AdvertisedTables.All(static table => table.CopiedRequesterBase == 0)
        || (confirmed + 1 < rows.OldestRevision && confirmed < _sharedRevision.UpTo(rows.Position.Revision));

    private TimeSpan AgeOfUnconfirmed(IRowReader rows, SiteRow site, long confirmed)
    {
        // A backlog also has the writes to other tables.
        if (confirmed >= _sharedRevision.UpTo(rows.Position.Revision))
        {
            return TimeSpan.Zero;
        }

        var tables = local.Definitions.SharedWith(rows, site.Name);
        return SiteBacklog.Of(rows, [.. tables], confirmed, Math.Max(local.Now, rows.Position.Time)).Age;
    }

    private LinkState LinkTo(SiteRow site) => linkOf(site.Name) ?? LinkState.NotContacted(local.Time);

    private static Obstacle? FindSuspension(SiteRow site) =>
        site.IsSuspended
            ? new(SiteStanding.Blocked, $"this site was restored, and its link to {site.Name} is suspended")
            : null;

    /// <summary>After a restore, a site may not write its own rows until it has caught up with all others.</summary>
    private Obstacle? FindBlockedHomes(IRowReader rows, KnownFailovers failovers)
    {
        if (!local.Store.HasHomes || OwnSite.Read(rows)?.Name is not { } self)
        {
            return null;
        }

        var sites = local
            .Definitions.Shared(rows)
            .Where(table => HomeManager.BlocksRows(table, self))
            .SelectMany(static table => table.Definition.Sites)
            .ToHashSet(StringComparer.Ordinal);
        if (sites.Count == 0)
        {
            return null;
        }

        var onlyLags = sites.All(site => site == self || !failovers.Counts(site) || Responds(SiteRow.Read(rows, site)));
        return new(
            onlyLags ? SiteStanding.Held : SiteStanding.Waiting,
            "this site can't write the rows for which it is the home site until it has caught up with all other sites"
        );
    }

    private Obstacle? FindLag(SiteRow site, bool isServing)
    {
        var link = LinkTo(site);
        if (link.IsSilent(site, local.Time))
        {
            return null;
        }

        if (link.LastResponseAt is null)
        {
            return new(SiteStanding.Blocked, $"{site.Name} has not responded yet");
        }

        var isFarBehind = link.IsFarBehind ?? !link.HasFailed(site);
        if (!isFarBehind || link.AdvertisedTables.IsEmpty)
        {
            return null;
        }

        // Anybody may read this, so it names no table.
        return link.Copying is null
            ? new(
                isServing ? SiteStanding.LaggingInService : SiteStanding.Lagging,
                $"this site is {(long)link.Lag(local.Time).TotalSeconds} s behind {site.Name}"
            )
            : new(
                isServing ? SiteStanding.CopyingInService : SiteStanding.Copying,
                $"this site is still copying tables from {site.Name}"
            );
    }

    private sealed record Obstacle(SiteStanding Standing, string Why);
}
