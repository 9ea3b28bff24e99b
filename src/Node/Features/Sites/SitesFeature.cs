using RaftCluster.Node.Api;
using RaftCluster.Node.Http;
using RaftCluster.Node.Operations.Metrics;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>Sites: clusters that share tables, and pull each other's changes.</summary>
/// <param name="findMigration">Returns the transaction that upgrades the site's stored identity; null for none.</param>
internal sealed class SitesFeature(Func<IRowReader, Transaction?> findMigration) : IFeature
{
    private SiteService _sites = null!;

    public IReadOnlyList<Route> Routes => SiteRoutes.All;

    public IReadOnlyList<SeriesDefinition> Series => SiteSeries.All;

    public void Register(HttpServices node, ILoggerFactory logging)
    {
        var local = new LocalSite(
            node.Consensus,
            node.Store,
            node.Definitions,
            node.Time,
            (transaction, weight) => DiskSpaceChecks.RejectMerge(node, transaction, weight)
        )
        {
            Transfers = node.Budgets.SiteTransfers,
            OutcomeLimits = ((long)node.Options.IdempotencyKeep.TotalMilliseconds, node.Options.IdempotencyKeys),
            NoticeIdOf = static (name, value) => RevocationNotices.IdOf(name, TokenRow.Read(value)),
            IsKeptAlive = node.Leases.IsKeptAlive,
            IsDiskLow = () => DiskSpaceChecks.IsLow(node),
        };
        _sites = new SiteService(local, node.Options, findMigration, logging.CreateLogger("RaftCluster.Node.Sites"));
        node.Add(_sites);
        node.Sites = new SiteRules(node, _sites);
        node.SharedRows = new SharedHandlers();
        node.Leases.WaitForSiteId = _sites.WaitForIdentityAsync;
        node.HistoryHolders.Add(new SiteHolds(node.Options.SiteBacklog));
        var metrics = node.Diagnosis.Metrics;
        metrics.Add(metrics.Define(Series), new SitesCollector(_sites, node.Store, node.Time));
    }

    public Route? FindRoute(Call call) => SiteRoutes.Find(call.Target.Path);

    public Task? TryRespond(Call call, Result result) =>
        result switch
        {
            SitePageRead read => SiteFeed.WriteResponseAsync(call, read).AsTask(),
            SitesListed listed => SiteList.WriteResponseAsync(call, listed).AsTask(),
            _ => null,
        };

    public ValueTask DisposeAsync() => _sites.DisposeAsync();
}
