using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Auditing;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.Node.Platform.Connections;

namespace RaftCluster.Node.Http;

/// <summary>The services of a node, plus those that only HTTP needs.</summary>
internal sealed class HttpServices : NodeServices
{
    public required ResponseHeaderWriter Headers { get; init; }

    /// <summary>Sends requests to other nodes, such as writes to the leader.</summary>
    public required Forwarder Forwarder { get; init; }

    /// <summary>The log of administrators' requests; null if there is none.</summary>
    public AuditLog? Audit { get; init; }

    /// <summary>What each caller uses of this node, and may still use.</summary>
    public required CallerAccounts Accounts { get; set; }

    /// <summary>Gives reads the remaining time of their rows' leases.</summary>
    public LeaseTimes LeaseTimes { get; } = new();

    public BodyReceiver Bodies => field ??= new BodyReceiver(Budgets) { Time = Time };

    /// <summary>
    /// How long a client may leave a response unread. After that it is disconnected if other requests lack the memory
    /// that it holds. A long response gets extra time.
    /// </summary>
    public TimeSpan LongestStall { get; set; } = TimeSpan.FromMinutes(1);

    /// <summary>
    /// Blocks requests from the pages of other websites; null when the node requires tokens, which such pages lack.
    /// </summary>
    public BrowserGuard? Browsers { get; init; }

    /// <summary>The other web origins whose pages may call this node (CORS); null for none.</summary>
    public AllowedOrigins? WebOrigins { get; init; }

    /// <summary>The features of this node, in the order in which they start.</summary>
    public required IFeature[] Features { get; init; }

    /// <summary>Queries all members for their views of the cluster.</summary>
    public MemberSurvey Survey { get; } = new();

    /// <summary>Finds out which members may be stopped. The host creates it, by adding its metric.</summary>
    public RedundancySurvey Redundancy =>
        field ??= new(this, (member, cancellation) => ClusterSurvey.FetchAsync(this, member, cancellation));

    /// <summary>Metrics are collected for one request at a time, shared fairly between tokens.</summary>
    public FairQueue<string> ScrapeQueue { get; } = new(capacity: 1);

    // The features set these before the node listens.
    public IOtherProtocol Etcd { get; set; } = null!;

    public IWebSocketEndpoint WebSockets { get; set; } = null!;

    public ILeaderlessHandlers LeaderlessRows { get; set; } = null!;

    public ISharedHandlers SharedRows { get; set; } = null!;
}
