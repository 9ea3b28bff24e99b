using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

internal static class SiteChecks
{
    internal const string RemedyForHeldTables =
        "If a site can't be reached, and none has taken over from this one, run 'raftctl site resume'.";

    private const string Check = "sites";
    private const long MaxLagMs = 60_000;
    private const long MaxClockOffsetMs = 1_000;

    /// <summary>Queries the leader. Without one, or on a version without sites, there are no findings.</summary>
    internal static async Task<IEnumerable<Finding>> RunAsync(
        RaftClusterClient client,
        TimeSpan timeLimit,
        CancellationToken cancellation
    )
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(timeLimit);
        try
        {
            return Of(await client.Sites.ListAsync(limit.Token));
        }
        catch (Exception failed)
            when (failed is RaftClusterException or OperationCanceledException && !cancellation.IsCancellationRequested)
        {
            // The call failed or timed out. Only a cancellation by the user is passed on.
            return [];
        }
    }

    internal static IEnumerable<Finding> Of(SiteList sites)
    {
        var findings = sites
            .Items.SelectMany(site =>
                Of(site, sites)
                    .DefaultIfEmpty(new Finding(Severity.Good, Check, Node: null, $"the link to {site.Name} works"))
            )
            .ToList();
        findings.AddRange(
            sites.Unlinked.Select(static name =>
                Warning(
                    $"tables are shared with the site {name}, which is not linked, so their tombstones can't be purged",
                    $"Link it with 'raftctl site add {name} URL'. If it is lost "
                        + $"permanently: raftctl site remove {name} --lost"
                )
            )
        );
        findings.AddRange(sites.Warnings.Select(static warning => Warning(warning, "See docs/known-issues.md")));
        findings.AddRange(OfHeldTables(sites));
        findings.AddRange(sites.Unshared.Select(OfEndedSharing));
        findings.AddRange(
            sites.Failovers.Select(static one => new Finding(
                one.Phase == FailoverPlan.Standby ? Severity.Note : Severity.Warning,
                Check,
                Node: null,
                FailoverPlan.StateOf(one),
                "See docs/replicate/regions.md"
            ))
        );
        if (sites.Conflicts > 0)
        {
            findings.Add(
                new Finding(
                    Severity.Note,
                    "conflicts",
                    Node: null,
                    $"rows with conflicting versions: {sites.Conflicts}",
                    "raftctl conflict list TABLE --open"
                )
            );
        }

        return findings;
    }

    /// <summary>Reports homes that wait. While all links work, that ends by itself, and is only a note.</summary>
    internal static IEnumerable<Finding> OfHeldTables(SiteList sites)
    {
        if (sites.Held.Count > 0)
        {
            var isStuck = sites.Unlinked.Count > 0 || sites.Items.Any(static site => site.Waits is not null);
            yield return new Finding(
                isStuck ? Severity.Warning : Severity.Note,
                Check,
                Node: null,
                $"this site writes none of its own rows of {FailoverPlan.Some(sites.Held)} until it has caught up "
                    + "with the other sites",
                RemedyForHeldTables
            );
        }
    }

    /// <summary>What to do when a site does not share a table with this one.</summary>
    internal static string RemedyForRejection(SiteInfo site) =>
        $"Run 'raftctl site list' at {site.Name}. If that gives no reason, this site is not among the table's "
        + "sites there: add it with 'raftctl table share' at the table's first site.";

    private static IEnumerable<Finding> Of(SiteInfo site, SiteList sites)
    {
        if (site.Waits is { } why)
        {
            yield return site.Reason == "starting"
                ? new Finding(Severity.Note, Check, Node: null, $"the link to {site.Name} is starting")
                : Warning(
                    $"the link to {site.Name} is stalled: {why}",
                    "Both sites continue independently. See docs/runbooks/RaftClusterSiteLinkWaits.md"
                );
        }
        else if (site.LagMs > MaxLagMs)
        {
            yield return Warning(
                $"replication from {site.Name} lags by {Time(site.LagMs)}",
                "Run 'raftctl site list' to check whether the link is catching up."
            );
        }

        if (site.Comparison is { Differing: > 0 and var differing })
        {
            yield return Warning(
                $"{Plural.Of(differing, "row differs", "rows differ")} between {site.Name} and this site",
                $"Run 'raftctl site compare {site.Name}'. Rows that it can't "
                    + "repair converge once they are written again."
            );
        }

        if (site.Refused.Count > 0)
        {
            yield return Warning(
                $"{site.Name} does not share {string.Join(", ", site.Refused)} with this site",
                RemedyForRejection(site)
            );
        }

        // Warn at half of the limit, while there is still time to act.
        if (site.BacklogMs > sites.BacklogLimitMs / 2)
        {
            yield return Warning(
                $"{site.Name} has not confirmed this site's writes of the last {Time(site.BacklogMs)}, "
                    + $"and history is retained for it for {Time(sites.BacklogLimitMs)}",
                $"Run 'raftctl site list' at {site.Name}. Past the limit that site has to compare all shared tables."
            );
        }

        if (site.ClockOffsetMs is { } offset && Math.Abs(offset) > MaxClockOffsetMs)
        {
            yield return Warning(
                $"the clock of {site.Name} is {Time(Math.Abs(offset))} {(offset > 0 ? "ahead" : "behind")}",
                "Synchronize the sites' clocks: timestamps decide which write wins a conflict."
            );
        }

        if (site.Version is { } version && version != sites.Version)
        {
            yield return new Finding(
                Severity.Note,
                Check,
                Node: null,
                $"{site.Name} runs version {version}, and this site {sites.Version}"
            );
        }
    }

    /// <summary>
    /// Reports a table that is no longer shared. That is a warning if a definition has only omitted the sites
    /// (<c>Implied</c>), which may be an accident. An explicit end is a note, which does not change the exit code.
    /// </summary>
    private static Finding OfEndedSharing(UnsharedTable ended)
    {
        var what = FormattableString.Invariant($"the sharing of {ended.Table} ended at {ended.At:u}");
        const string Advice = "Writes to the table no longer reach other sites. To share it again: raftctl table share";
        return ended.Implied
            ? Warning(
                $"{what}, because the table was redefined without sites",
                $"{Advice}. To confirm that this was intended: raftctl table unshare"
            )
            : new Finding(Severity.Note, Check, Node: null, what, Advice);
    }

    private static Finding Warning(string what, string advice) =>
        new(Severity.Warning, Check, Node: null, what, advice);

    private static string Time(long milliseconds) => Durations.Short(TimeSpan.FromMilliseconds(milliseconds));
}
