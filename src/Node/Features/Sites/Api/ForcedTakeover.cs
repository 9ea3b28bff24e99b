using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// A lost home's last writes may have reached only a third site. A new home that lacked them could grant the same key
/// again, so it catches up before it takes rows by force.
/// </summary>
internal sealed class ForcedTakeover(NodeServices node, SiteService service)
{
    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(20);

    /// <summary>Waits until a forced definition may take homes, and rejects it if that takes too long.</summary>
    public async ValueTask<Problem?> CatchUpAsync(Table table, TableDefinition requested, Deadline deadline)
    {
        var startedAt = node.Time.GetTimestamp();

        // The rest of the time is for the proposal.
        var maxWait = deadline.Remaining * 0.75;
        foreach (var site in FindThirdSites(table.Definition, requested))
        {
            while (!HasCaughtUp(service.LinkOf(site), table, startedAt))
            {
                if (deadline.IsExpired || node.Time.GetElapsedTime(startedAt) >= maxWait)
                {
                    return NotCaughtUp(site, table);
                }

                await Task.Delay(_pollInterval, node.Time, CancellationToken.None);
            }
        }

        return null;
    }

    /// <summary>An earlier response proves nothing, because the link may have broken since.</summary>
    private static bool HasCaughtUp(LinkState? link, Table table, long since) =>
        link is { CaughtUpHead: { } head }
        && link.CaughtUpHeadAt >= since
        && head.Tables.Any(advertised => advertised.Name == table.Name);

    private static Problem NotCaughtUp(string site, Table table) =>
        new(
            ProblemCode.NotCaughtUp,
            $"the site {site} may have writes of {table.Name} that have not arrived here; nothing was done. Check the "
                + $"link with 'raftctl site list'. If {site} is lost too, run "
                + $"'raftctl site failover {site} --force' first",
            "force"
        )
        {
            Retryable = true,
        };

    /// <summary>
    /// The sites to catch up with: none unless another site loses a home. The operator has given up on the sites that
    /// lose a home, leave the table, are not linked, or were failed over by force.
    /// </summary>
    private List<string> FindThirdSites(TableDefinition before, TableDefinition requested)
    {
        using var rows = node.Store.Read();
        var self = OwnSite.Read(rows)?.Name;
        var failovers = KnownFailovers.Read(rows);
        var formerHomes = (
            from home in requested.Homes
            let former = HomeDefinition.SiteOf(before.Homes, Encoding.UTF8.GetBytes(home.Prefix))
            where former is not null && former != self && former != home.Site
            select former
        ).ToHashSet();
        return
        [
            .. from site in before.Sites.Intersect(requested.Sites)
            where formerHomes.Count > 0 && site != self && !formerHomes.Contains(site)
            where SiteRow.Read(rows, site) is not null && failovers.Counts(site)
            select site,
        ];
    }
}
