using RaftCluster.Node.Api;
using RaftCluster.Node.Operations.Metrics;

namespace RaftCluster.Node.Http;

/// <summary>
/// A feature on top of the core, such as subscriptions. The core reaches a feature only through this interface and
/// through what <see cref="Register"/> adds to the node. Each node has its own instance of every feature.
/// </summary>
internal interface IFeature : IAsyncDisposable
{
    /// <summary>Its routes. The OpenAPI document is generated from them, without a node.</summary>
    IReadOnlyList<Route> Routes => [];

    IReadOnlyList<SeriesDefinition> Series { get; }

    /// <summary>
    /// Creates its services, and adds them to the node, including those that collect its metrics and those that keep
    /// the old revisions it needs from being compacted. The host calls this once, before the node listens.
    /// </summary>
    void Register(HttpServices node, ILoggerFactory logging);

    /// <summary>Finds the route for a request that matches no route of the core; null if it has none.</summary>
    Route? FindRoute(Call call) => null;

    /// <summary>Writes the response for one of its own cases of <see cref="Result"/>; null for any other.</summary>
    Task? TryRespond(Call call, Result result) => null;

    /// <summary>Adds its part to the response of <c>GET /v1/cluster</c>.</summary>
    ClusterBody Describe(ClusterBody cluster) => cluster;

    /// <summary>Adds its part to the response of <c>GET /v1/node</c>.</summary>
    NodeBody Describe(NodeBody node) => node;

    /// <summary>Starts its background work, once the node listens.</summary>
    void Start() { }

    /// <summary>
    /// Starts to close its connections that never end by themselves, such as WebSockets, so that the listener can stop.
    /// It must not block.
    /// </summary>
    void BeginStop() { }

    /// <summary>Stops its background work and waits for it, before the core's services are disposed.</summary>
    ValueTask IAsyncDisposable.DisposeAsync()
    {
        GC.SuppressFinalize(this);
        return default;
    }
}
