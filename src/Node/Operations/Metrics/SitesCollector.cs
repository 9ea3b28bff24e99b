using RaftCluster.Node.Replication.Leaderless;
using RaftCluster.Node.Replication.Sites;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Operations.Metrics;

/// <summary>
/// Collects the metrics of links to other sites, and of conflicts in shared tables and tables without a leader.
/// </summary>
/// <param name="sites">The links; null before there are any.</param>
/// <param name="store">Counts the conflicts of shared tables.</param>
/// <param name="leaderless">Counts those of tables without a leader.</param>
internal sealed class SitesCollector(
    Func<SiteService?> sites,
    IStateMachine store,
    LeaderlessNode? leaderless,
    TimeProvider time
) : ICollector
{
    public ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        // Only the leader runs the links.
        if (sites() is { IsLeader: true } siteService)
        {
            using var rows = store.Read();
            writer.Set(ReplicationSeries.SiteFit, siteService.WhyUnfit(rows) is null ? 1 : 0);
            var failovers = KnownFailovers.Read(rows);
            if (OwnSite.Read(rows) is { } self)
            {
                writer.Set(ReplicationSeries.SiteStandby, failovers.StandbyOf is null ? 0 : 1, self.Name);
            }

            foreach (var (site, link, backlog, _, _) in siteService.GetStatuses(rows))
            {
                writer.Set(
                    ReplicationSeries.SiteStandby,
                    failovers.Of(site.Name)?.IsStandby == true ? 1 : 0,
                    site.Name
                );
                writer.Set(ReplicationSeries.SiteLag, link.Lag(time).TotalSeconds, site.Name);
                writer.Set(ReplicationSeries.SiteBacklog, backlog.Revisions, site.Name);
                writer.Set(ReplicationSeries.SiteBacklogUse, backlog.Age / siteService.BacklogLimit, site.Name);
                writer.Set(ReplicationSeries.SiteClockOffset, link.ClockOffset?.TotalSeconds ?? 0, site.Name);
                if (link.Fault is { } fault)
                {
                    writer.Set(ReplicationSeries.SiteWaiting, 1, site.Name, LinkException.NameOf(fault.Reason));
                }

                // Report 0 for each kind of warning about another site. The active ones are set to 1 below.
                foreach (var kind in SiteWarnings.KindsOfOthers)
                {
                    writer.Set(ReplicationSeries.SiteWarning, 0, site.Name, kind);
                }
            }

            foreach (var warning in siteService.Warnings.Find(rows))
            {
                writer.Set(ReplicationSeries.SiteWarning, 1, warning.Site, warning.Kind);
            }
        }

        var shared = store.Conflicts;
        foreach (var name in ConflictRules.Names)
        {
            _ = ConflictRules.TryParse(name, out var rule);
            writer.Count(
                ReplicationSeries.ConflictsFound,
                shared.FoundSinceOpen(rule) + (leaderless?.FoundConflicts(rule) ?? 0),
                name
            );
        }

        writer.Set(ReplicationSeries.ConflictsOpen, shared.Open + (leaderless?.OpenConflicts ?? 0));
        writer.Set(ReplicationSeries.ConflictsLost, shared.Lost.Values.Sum());
        return default;
    }
}
