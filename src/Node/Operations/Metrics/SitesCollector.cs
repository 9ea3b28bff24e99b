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
/// <param name="time">The clock.</param>
internal sealed class SitesCollector(Func<SiteKeeper?> sites, IStateMachine store, LeaderlessNode? leaderless, TimeProvider time) : ICollector
{
    /// <inheritdoc/>
    public ValueTask CollectAsync(Sheet sheet, CancellationToken cancellation)
    {
        if (sites() is { Leads: true } keeper)
        {
            using var rows = store.Read();
            foreach (var (site, link, backlog, _, _) in keeper.Survey(rows))
            {
                sheet.Set(Series.SiteLag, link.Lag(time).TotalSeconds, site.Name);
                sheet.Set(Series.SiteBacklog, backlog.Revisions, site.Name);
                sheet.Set(Series.SiteBacklogUse, backlog.Age / keeper.BacklogLimit, site.Name);
                sheet.Set(Series.SiteClockOffset, link.ClockOffset?.TotalSeconds ?? 0, site.Name);
                if (link.Fault is { } fault)
                {
                    sheet.Set(Series.SiteWaiting, 1, site.Name, LinkFault.NameOf(fault.Reason));
                }

                foreach (var kind in SiteWarnings.KindsOfOthers)
                {
                    sheet.Set(Series.SiteWarning, 0, site.Name, kind);
                }
            }

            foreach (var warning in keeper.Warnings.Find(rows))
            {
                sheet.Set(Series.SiteWarning, 1, warning.Site, warning.Kind);
            }
        }

        var shared = store.Conflicts;
        foreach (var name in ConflictRules.Names)
        {
            _ = ConflictRules.TryParse(name, out var rule);
            sheet.Count(Series.ConflictsFound, shared.Found(rule) + (leaderless?.FoundConflicts(rule) ?? 0), name);
        }

        sheet.Set(Series.ConflictsOpen, shared.Open + (leaderless?.OpenConflicts ?? 0));
        sheet.Set(Series.ConflictsLost, shared.Lost.Values.Sum());
        return default;
    }
}
