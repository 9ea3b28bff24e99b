using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Operations.Metrics;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

internal sealed class SitesCollector(SiteService sites, IStateMachine store, TimeProvider time) : ICollector
{
    public ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        // Only the leader runs the links.
        if (sites.IsLeader)
        {
            using var rows = store.Read();
            writer.Set(SiteSeries.SiteFit, sites.WhyUnfit(rows) is null ? 1 : 0);
            var failovers = KnownFailovers.Read(rows);
            if (OwnSite.Read(rows) is { } self)
            {
                writer.Set(SiteSeries.SiteStandby, failovers.StandbyOf is null ? 0 : 1, self.Name);
            }

            if (sites.Tombstones is { } tombstones)
            {
                writer.Set(SiteSeries.SiteTombstones, tombstones);
            }

            foreach (var (site, link, backlog, _, _) in sites.GetStatuses(rows))
            {
                writer.Set(SiteSeries.SiteStandby, failovers.Of(site.Name)?.IsStandby == true ? 1 : 0, site.Name);
                writer.Set(SiteSeries.SiteLag, link.Lag(time).TotalSeconds, site.Name);
                writer.Set(SiteSeries.SiteBacklog, backlog.Revisions, site.Name);
                writer.Set(SiteSeries.SiteBacklogUse, backlog.Age / sites.BacklogLimit, site.Name);
                writer.Set(SiteSeries.SiteClockOffset, link.ClockOffset?.TotalSeconds ?? 0, site.Name);
                if (link.Fault is { } fault)
                {
                    writer.Set(SiteSeries.SiteWaiting, 1, site.Name, LinkException.NameOf(fault.Reason));
                }

                // Report 0 for each kind of warning about another site. The active ones are set to 1 below.
                foreach (var kind in SiteWarnings.KindsOfOthers)
                {
                    writer.Set(SiteSeries.SiteWarning, 0, site.Name, kind);
                }
            }

            foreach (var warning in sites.Warnings.Find(rows))
            {
                writer.Set(SiteSeries.SiteWarning, 1, warning.Site, warning.Kind);
            }
        }

        return default;
    }
}
