using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Operations.Metrics;

/// <summary>Reports what alerts need to know of the members: links, redundancy, options and their identity.</summary>
internal sealed class MemberCollector(
    NodeOptions options,
    IClusterStatus consensus,
    SessionHistory history,
    Func<CancellationToken, ValueTask<bool?>> isDegraded
) : ICollector
{
    private static readonly SeriesList _all = [];

    private static readonly SeriesDefinition _linkUp = _all.Gauge(
        "raftcluster_peer_link_up",
        "1 unless this voter fails to connect to the peer port of another voter.",
        Series.Members - 1,
        "peer"
    );
    private static readonly SeriesDefinition _degraded = _all.Gauge(
        "raftcluster_redundancy_degraded",
        "1 while a voter or a replica is missing or incomplete, or a replacement is unfinished; leader only."
    );
    private static readonly SeriesDefinition _authentication = _all.Gauge(
        "raftcluster_authentication_level",
        "What clients must present: 0 for nothing, 1 for any certificate of the clients' CA, 2 for a token."
    );
    private static readonly SeriesDefinition _optionsHash = _all.Gauge(
        "raftcluster_options_hash",
        "Hash of the options that must be equal on all voters."
    );
    private static readonly SeriesDefinition _incarnation = _all.Gauge(
        "raftcluster_incarnation_info",
        "Always 1, from the first write on. The label changes when the cluster is restored, recovered or recreated.",
        1,
        "incarnation"
    );

    private uint? _hash;

    public static IEnumerable<SeriesDefinition> All => _all;

    public async ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        var status = consensus.Status;
        foreach (var other in status.Members)
        {
            if (status.Role != Role.Learner && other.Configured.IsVoter && other.Member.Id != options.Node)
            {
                writer.Set(_linkUp, other.LinkFailure is null ? 1 : 0, other.Member.Id);
            }
        }

        writer.Set(_authentication, (int)options.Authentication);
        writer.Set(_optionsHash, _hash ??= ClusterSettings.HashOf(options));
        if (history.FinalIncarnation is { } incarnation)
        {
            writer.Set(_incarnation, 1, incarnation);
        }

        if (await isDegraded(cancellation) is { } degraded)
        {
            writer.Set(_degraded, degraded);
        }
    }
}
