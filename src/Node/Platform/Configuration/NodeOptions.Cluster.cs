using System.Collections.Immutable;
using System.Net;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Security;

namespace RaftCluster.Node.Platform.Configuration;

#pragma warning disable CS1591 // An option's help text documents its property.

/// <content>The options for membership, sites, security and elections.</content>
public sealed partial record NodeOptions
{
    [CustomOption("node", "ID", "this node's id: 1 to 64 letters, digits, '-', '_' or '.'")]
    public required string Node { get; init; }

    [CustomOption("data", "FOLDER", "where this node stores its data; created if it does not exist")]
    public required string Data { get; init; }

    [ChoiceOption(
        "profile",
        "NAME",
        "none=False production=True",
        "none, or production for a cluster with real data: 'raftctl doctor' then checks the production checklist"
    )]
    public bool IsProduction { get; init; }

    [CustomOption("http", "URL", "the address of the HTTP API", Default = $"http://{DefaultHttp}")]
    public required Uri Http { get; init; }

    [CustomOption("peer", "HOST:PORT", "the address for the other nodes", Default = DefaultPeer)]
    public required PeerAddress Peer { get; init; }

    [CustomOption(
        "listen",
        "IP",
        "where both ports listen, if others reach the node by a name or another address; 0.0.0.0 for all",
        Default = "the addresses above"
    )]
    public IPAddress? Listen { get; init; }

    /// <summary>Ordered by id; empty for a node that joins.</summary>
    [CustomOption(
        "members",
        "LIST",
        "a new cluster's members: n1=http://127.0.0.1:8001/127.0.0.1:7001,n2=…",
        Default = "this node alone"
    )]
    public required ImmutableArray<Member> Members { get; init; }

    [CustomOption("join", "URL", "comma-separated URLs of members, through which a new node joins")]
    public ImmutableArray<Uri> Join { get; init; } = [];

    /// <summary>Whether so many URLs of another cluster prove more than a reused address.</summary>
    internal bool IsMostOfJoin(int urls) => 2 * urls > Join.Length;

    [ChoiceOption(
        "first-start",
        "WHO",
        "all never",
        "all: bootstrap a new cluster once all of --members run with empty directories; never: only join one"
    )]
    public FirstStart FirstStart { get; init; }

    [ChoiceOption("promote", "WAY", "auto manual never", "how a joining node becomes a voter: auto, manual or never")]
    public Promotion Promote { get; init; } = Promotion.Auto;

    [TimeOption(
        "replace-dead-voters",
        "1s",
        "365d",
        "how long a voter may be unreachable before a node that has joined replaces it: docs/operate/autopilot.md",
        Unlimited = "off"
    )]
    public TimeSpan? ReplaceDeadVoters { get; init; }

    [SwitchOption("replica", "be a read replica, which joins at its start and leaves when it stops; needs only --join")]
    public bool Replica { get; init; }

    [TimeOption(
        "forget-replicas",
        "1s",
        "365d",
        "how long a read replica may be unresponsive before the leader removes it"
    )]
    public TimeSpan ForgetReplicas { get; init; } = TimeSpan.FromMinutes(10);

    [NameOption("cluster", "the cluster's name: 1 to 64 characters")]
    public string Cluster { get; init; } = "raft";

    [CustomOption(
        "cluster-id",
        "HEX",
        "the cluster's id: 16 hexadecimal digits",
        Default = "a hash of its name and members"
    )]
    public required ulong ClusterId { get; init; }

    [NameOption(
        "site",
        "the cluster's name among the sites that share tables with it; 'raftctl site name' also sets it",
        Default = "none"
    )]
    public string? Site { get; init; }

    [FileOption(
        "site-tokens",
        "the tokens that this node presents to other sites: a site's name and its token on each line"
    )]
    public string? SiteTokens { get; init; }

    [FileOption(
        "site-ca",
        "the CAs that sign the certificates of other sites",
        Default = "those of --tls-ca and of the system"
    )]
    public string? SiteAuthorities { get; init; }

    [TimeOption(
        "site-backlog",
        "1s",
        "365d",
        "how long history is retained for an unreachable site; after that it catches up by comparing the tables"
    )]
    public TimeSpan SiteBacklog { get; init; } = TimeSpan.FromDays(7);

    [CustomOption("tls-cert", "FILE", "this node's certificate (PEM); both ports then use TLS")]
    [CustomOption("tls-key", "FILE", "its private key (PEM)")]
    [CustomOption("tls-ca", "FILE", "the CAs that sign the nodes' certificates (PEM)")]
    [CustomOption(
        "tls-name",
        "NAME",
        "a DNS name that every node's certificate has; required if these CAs also sign certificates for others"
    )]
    [CustomOption(
        "tls-optional",
        value: null,
        "both ports also accept connections without TLS, while a cluster is switched to TLS node by node: "
            + "docs/operate/security.md"
    )]
    [CustomOption(
        "tls-client-ca",
        "FILE",
        "the CAs that sign clients' certificates (PEM); a client that presents one has the rights of the token "
            + "named by its common name"
    )]
    [CustomOption(
        "tls-client-required",
        value: null,
        "reject clients without such a certificate; the others may do everything, unless tokens are required too"
    )]
    public TlsOptions? Tls { get; init; }

    [FileOption("admin-token-file", "require tokens; those in this file, one per line, may do everything")]
    public string? AdminTokenFile { get; init; }

    [FileOption(
        "join-token-file",
        "for a read replica, instead of --admin-token-file: require tokens, and join with the token in this file, "
            + "which has the role replica"
    )]
    public string? JoinTokenFile { get; init; }

    [SwitchOption("insecure", "listen on addresses other than loopback without TLS or without tokens")]
    public bool Insecure { get; init; }

    [TimeOption(
        "election-timeout",
        "50ms",
        "1m",
        "how long the leader may be unresponsive before another node starts an election: docs/operate/failover.md"
    )]
    public TimeSpan ElectionTimeout { get; init; } = TimeSpan.FromMilliseconds(600);

    [TimeOption("heartbeat-interval", "10ms", "20s", "how often an idle leader sends a heartbeat")]
    public TimeSpan HeartbeatInterval { get; init; } = TimeSpan.FromMilliseconds(100);

    [ChoiceOption(
        "failover",
        "MODE",
        "automatic manual",
        "automatic, or manual: a node starts an election only when 'raftctl failover' or a leader requests it"
    )]
    public FailoverMode Failover { get; init; }

    [NumberOption(
        "priority",
        0,
        ConfiguredMember.MaxPriority,
        "this node's initial priority: the healthy voter with the highest one leads"
    )]
    public int Priority { get; init; } = ConfiguredMember.DefaultPriority;
}
