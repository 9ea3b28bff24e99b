using RaftCluster.Node.Api;
using RaftCluster.Node.Http;
using RaftCluster.Node.Operations.Metrics;

namespace RaftCluster.Node.Features.Etcd;

/// <summary>etcd's API. It has no routes: <see cref="EtcdProtocol"/> gets the requests that match none.</summary>
internal sealed class EtcdFeature : IFeature
{
    public IReadOnlyList<SeriesDefinition> Series => EtcdCallSeries.All;

    public void Register(HttpServices node, ILoggerFactory logging)
    {
        var metrics = node.Diagnosis.Metrics;
        // The meters count etcd's calls. They are read at each scrape, and the handlers find them as a service of the
        // node.
        var writer = metrics.Define(Series);
        var meters = new EtcdMeters(writer);
        metrics.Add(writer, meters);
        node.Add(meters);
        node.Add(new NodeSession(node));
        node.Add(new Passwords(TimeProvider.System));
        node.Etcd = new EtcdProtocol(meters);
        if (node.Options.EtcdMetrics)
        {
            AddMetricsWithEtcdNames(node, meters);
        }
    }

    /// <summary>
    /// For <c>--etcd-metrics</c>: also publishes the series that etcd's alerts and dashboard use, under etcd's names.
    /// </summary>
    private static void AddMetricsWithEtcdNames(HttpServices node, EtcdMeters meters)
    {
        var metrics = node.Diagnosis.Metrics;
        var writer = metrics.Define(EtcdSeries.All);
        var collector = new EtcdSeriesCollector(
            node.Options,
            node.Consensus,
            node.Store,
            node.Space,
            metrics,
            meters,
            node.Time
        )
        {
            IdOf = static member => FormattableString.Invariant($"{EtcdHeaders.IdOf(member):x}"),
        };
        metrics.Add(writer, collector);
        // The collector reads values at each scrape. These meters record calls and the durations of consensus as they
        // happen.
        meters.EtcdNamed = new EtcdSeriesMeters(writer, collector.IdOf);
        metrics.Observer = meters.EtcdNamed;
    }
}
