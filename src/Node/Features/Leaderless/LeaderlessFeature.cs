using System.Globalization;
using RaftCluster.Node.Api;
using RaftCluster.Node.Http;
using RaftCluster.Node.Operations.Metrics;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>Tables without a leader: any node reads and writes their rows at a quorum of replicas.</summary>
/// <param name="replicas">
/// The engine; null where there can be no such tables. The host owns it, because it serves other nodes for longer than
/// the API serves clients.
/// </param>
internal sealed class LeaderlessFeature(LeaderlessNode? replicas) : IFeature
{
    private HttpServices _node = null!;

    public IReadOnlyList<Route> Routes => ReplicaRoutes.All;

    public IReadOnlyList<SeriesDefinition> Series => LeaderlessSeries.All;

    public void Register(HttpServices node, ILoggerFactory logging)
    {
        _node = node;
        node.LeaderlessRows = new LeaderlessHandlers();
        if (replicas is not null)
        {
            node.Leaderless = new LeaderlessTables(replicas);
            node.Add(replicas);
            node.Add(node.Leaderless);
            node.Health.IncompleteReplicas = () => replicas.HasTables ? replicas.IncompleteTables : null;
            node.Health.LeaderlessWriteAge = () => replicas.Local.Current?.WriteAge;
        }

        var metrics = node.Diagnosis.Metrics;
        metrics.Add(metrics.Define(Series), new LeaderlessCollector(replicas, node.Consensus, node.Options.Node));
    }

    public Route? FindRoute(Call call) => ReplicaRoutes.Find(call);

    public Task? TryRespond(Call call, Result result) =>
        result switch
        {
            ReplicaRowFound found => LeaderlessRowEndpoint.WriteResponseAsync(call, found).AsTask(),
            ReplicaRowWritten written => LeaderlessRowEndpoint.WriteResponseAsync(call, written).AsTask(),
            ReplicaRowRemoved removed => LeaderlessRowEndpoint.WriteResponseAsync(call, removed).AsTask(),
            ReplicaRange range => LeaderlessRowsEndpoint.WriteResponseAsync(call, range).AsTask(),
            ReplicasListed listed => TableReplicas.WriteResponseAsync(call, listed).AsTask(),
            ReplicasCompared compared => TableReplicas.WriteResponseAsync(call, compared).AsTask(),
            PlacementFound found => TablePlacement.WriteResponseAsync(call, found).AsTask(),
            HoldersFound found => TablePlacement.WriteResponseAsync(call, found).AsTask(),
            MovesPaused moves => TablePlacement.WriteResponseAsync(call, moves).AsTask(),
            RowsLoaded loaded => TablePlacement.WriteResponseAsync(call, loaded).AsTask(),
            _ => null,
        };

    public ClusterBody Describe(ClusterBody cluster) =>
        cluster with
        {
            IncompleteCopies = replicas?.IncompleteTables ?? 0,
            Copy =
                replicas?.Local.Current is { } replica && !ReplicaFacts.IsUnannouncedLearner(replicas)
                    ? new(
                        replica.Origin.ToString("x16", CultureInfo.InvariantCulture),
                        ReplicaFacts.CountUnfilled(replicas, replica.Tables),
                        ReplicaFacts.HasUndeliveredRows(replicas)
                    )
                    : null,
        };

    public NodeBody Describe(NodeBody node) =>
        replicas is null
            ? node
            : node with
            {
                Copies = OwnReplicaReport.Of(_node, replicas),
                Dependencies = replicas.Local.Current is { IsStalled: true, WriteAge: var age }
                    ? [.. node.Dependencies, new("leaderless", StalledFor(age))]
                    : node.Dependencies,
            };

    private static string StalledFor(TimeSpan age) =>
        $"a write to the leaderless tables has waited for the disk for {FailingDependencies.Seconds(age)}";
}
