using RaftCluster.Node.Api;
using RaftCluster.Node.Connections;
using RaftCluster.Node.Http.Access;

namespace RaftCluster.Node.Http;

/// <summary>The parts of a node, with those that only HTTP needs.</summary>
internal sealed class HttpServices : NodeServices
{
    public required AnswerHeaders Headers { get; init; }

    public required Forwarder Forwarder { get; init; }

    /// <summary>Receives the bodies of requests.</summary>
    public BodyReceiver Bodies => field ??= new BodyReceiver(Budgets);

    /// <summary>
    /// How long a client may keep memory that others lack, without the time for its response's length.
    /// </summary>
    public TimeSpan LongestStall { get; set; } = TimeSpan.FromMinutes(1);

    /// <summary>Keeps other sites' pages away; null when whoever has no token is kept away.</summary>
    public BrowserGuard? Browsers { get; init; }

    /// <summary>The other sites whose pages are let in; null for none.</summary>
    public AllowedOrigins? Origins { get; init; }

    /// <summary>The features of this node, in the order in which they start.</summary>
    public required IFeature[] Features { get; init; }

    /// <summary>Serves the clients of etcd. Its feature sets it before the node listens.</summary>
    public IOtherProtocol Etcd { get; set; } = null!;

    /// <summary>The routes that are WebSockets. Their feature sets it before the node listens.</summary>
    public IWebSocketEndpoint WebSockets { get; set; } = null!;
}
