using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Platform.Connections;

namespace RaftCluster.Node.Http;

/// <summary>The services of a node, plus those that only HTTP needs.</summary>
internal sealed class HttpServices : NodeServices
{
    public required ResponseHeaderWriter Headers { get; init; }

    public required Forwarder Forwarder { get; init; }

    /// <summary>Receives the bodies of requests.</summary>
    public BodyReceiver Bodies => field ??= new BodyReceiver(Budgets);

    /// <summary>
    /// How long a client may hold memory that others lack, not counting the extra time that a long response gets.
    /// </summary>
    public TimeSpan LongestStall { get; set; } = TimeSpan.FromMinutes(1);

    /// <summary>Blocks other sites' web pages; null when tokens already do that.</summary>
    public BrowserGuard? Browsers { get; init; }

    /// <summary>The other origins whose pages are allowed; null for none.</summary>
    public AllowedOrigins? Origins { get; init; }

    /// <summary>The features of this node, in the order in which they start.</summary>
    public required IFeature[] Features { get; init; }

    /// <summary>Serves the clients of etcd. Its feature sets it before the node listens.</summary>
    public IOtherProtocol Etcd { get; set; } = null!;

    /// <summary>The routes that are WebSockets. Their feature sets it before the node listens.</summary>
    public IWebSocketEndpoint WebSockets { get; set; } = null!;
}
