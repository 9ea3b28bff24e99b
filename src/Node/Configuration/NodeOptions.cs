using System.Collections.Immutable;
using System.IO.Hashing;
using System.Net;
using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Security;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Configuration;

/// <summary>How the log is written to standard error.</summary>
public enum LogFormat : byte
{
    /// <summary>One line a message, for people.</summary>
    Line = 0,

    /// <summary>One JSON object a line, for machines.</summary>
    Json = 1,
}

/// <summary>Which of the options that a data folder may know better were stated.</summary>
public sealed record StatedOptions(bool Cluster, bool ClusterId, bool Http, bool Peer)
{
    /// <summary>All of them.</summary>
    public static StatedOptions All { get; } = new(true, true, true, true);
}

/// <summary>All that a node is told at start, checked. Immutable.</summary>
public sealed record NodeOptions
{
    /// <summary>This node's id.</summary>
    public required string Node { get; init; }

    /// <summary>The folder that holds all of this node's data.</summary>
    public required string Data { get; init; }

    /// <summary>Where the HTTP API listens, and the address that others are told.</summary>
    public required Uri Http { get; init; }

    /// <summary>Where this node listens for the other nodes, and the address that they are told.</summary>
    public required PeerAddress Peer { get; init; }

    /// <summary>The address that both ports are listened on; null for those that others are told, which are no names then.</summary>
    public IPAddress? Listen { get; init; }

    /// <summary>Where the HTTP API listens.</summary>
    public IPEndPoint HttpEndPoint => Addresses.ListenPoint(Http.Host, Http.Port, Listen);

    /// <summary>Where the port for the other nodes is.</summary>
    public IPEndPoint PeerEndPoint => Addresses.ListenPoint(Peer.Host, Peer.Port, Listen);

    /// <summary>The members in which the cluster began, ordered by id; none for a node that joins.</summary>
    public required ImmutableArray<Member> Members { get; init; }

    /// <summary>The names of the members that were stated, in order; null when none were.</summary>
    public ImmutableArray<string>? StatedMembers { get; init; }

    /// <summary>Who and where the members are as the node was told at this start; empty when it was not.</summary>
    public ImmutableArray<Member> StatedAddresses { get; init; } = [];

    /// <summary>A node's HTTP API through which this one, when it is new, joins a cluster, if there is one or it is none of <see cref="Members"/>; null for none.</summary>
    public Uri? Join { get; init; }

    /// <summary>How a node that joins gets a vote.</summary>
    public Promotion Promote { get; init; } = Promotion.Auto;

    /// <summary>Which of the options were stated: what was not is taken from the data folder, where that has it.</summary>
    public StatedOptions Stated { get; init; } = StatedOptions.All;

    /// <summary>The cluster's name.</summary>
    public string Cluster { get; init; } = "raft";

    /// <summary>The cluster's id: what keeps two clusters apart that meet by mistake.</summary>
    public required ulong ClusterId { get; init; }

    /// <summary>Whether addresses other than loopback may be listened on without TLS, or without tokens.</summary>
    public bool Insecure { get; init; }

    /// <summary>The files of this node's certificate; null when both ports speak in clear.</summary>
    public TlsOptions? Tls { get; init; }

    /// <summary>The file of the tokens that may do everything; null when clients need none.</summary>
    public string? AdminTokenFile { get; init; }

    /// <summary>What those files hold, once the node has read them.</summary>
    internal NodeSecurity Security { get; init; } = NodeSecurity.None;

    /// <summary>Carries the requests to other nodes and sites in a simulation, where the node opens no port.</summary>
    internal HttpMessageHandler? Network { get; init; }

    /// <summary>Whether the node stops when its standard input ends, as it does when the process that started it is gone.</summary>
    public bool ExitWithParent { get; init; }

    /// <summary>The time without a heartbeat from a leader after which a node stands for election, or agrees that another one does.</summary>
    public TimeSpan ElectionTimeout { get; init; } = TimeSpan.FromMilliseconds(600);

    /// <summary>How often an idle leader sends a heartbeat.</summary>
    public TimeSpan HeartbeatInterval { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>Who decides that this node stands for election.</summary>
    public FailoverMode Failover { get; init; }

    /// <inheritdoc cref="ConsensusOptions.NeedsAllToBegin"/>
    public bool NeedsAllToBegin { get; init; }

    /// <summary>The cluster's name among others that share tables with it; null for none.</summary>
    public string? Site { get; init; }

    /// <summary>The file of the tokens that these others want to be shown; null for none.</summary>
    public string? SiteTokens { get; init; }

    /// <summary>The file of the CAs that sign other sites' certificates; null for the system's and this cluster's.</summary>
    public string? SiteAuthorities { get; init; }

    /// <summary>For how long history is kept for a site that has not confirmed it.</summary>
    public TimeSpan SiteBacklog { get; init; } = TimeSpan.FromDays(7);

    /// <summary>The newest entries that this node says it can apply: as long as one member stays below, all can be rolled back.</summary>
    public int StateVersion { get; init; } = EntryCodec.Format;

    /// <summary>The default of <see cref="MaxValue"/>.</summary>
    public const int UsualMaxValue = 1 << 20;

    /// <summary>The default of <see cref="EtcdMaxRequest"/>, as in etcd.</summary>
    public const int UsualEtcdMaxRequest = 3 << 19;

    /// <summary>The longest value, in bytes.</summary>
    public int MaxValue { get; init; } = UsualMaxValue;

    /// <summary>The longest write of an etcd client, in bytes.</summary>
    public int EtcdMaxRequest { get; init; } = UsualEtcdMaxRequest;

    /// <summary>
    /// The most comparisons, and the most operations of a branch, in a transaction of an etcd client.
    /// </summary>
    public int EtcdMaxOperations { get; init; } = 128;

    /// <summary>How long a revision stays readable after the next one; null for ever. The leader's counts.</summary>
    public TimeSpan? KeepHistory { get; init; } = TimeSpan.FromHours(24);

    /// <summary>How many revisions stay readable behind the newest; null for all. The leader's counts.</summary>
    public long? KeepRevisions { get; init; }

    /// <summary>The most versions and changes that are removed from history in a second.</summary>
    public int SweepRate { get; init; } = 20_000;

    /// <summary>The newest version of etcd whose behaviour a node has.</summary>
    public static Version UsualEtcdVersion { get; } = new(3, 5, 24);

    /// <summary>The version that etcd's clients are told.</summary>
    public Version EtcdVersion { get; init; } = UsualEtcdVersion;

    /// <summary>Whether the metrics also have the series that etcd's alerts and dashboard use.</summary>
    public bool EtcdMetrics { get; init; }

    /// <summary>How often the copies of tables without a leader are compared, and their tombstones swept.</summary>
    public TimeSpan CompareEvery { get; init; } = TimeSpan.FromHours(1);

    /// <summary>How many bytes a second such a comparison goes through.</summary>
    public long CompareRate { get; init; } = 16 << 20;

    /// <summary>This node's zone for placed tables, until the log has one; null for one of its own.</summary>
    public string? Zone { get; init; }

    /// <summary>This node's share of the partitions of placed tables, until the log has one.</summary>
    public int Weight { get; init; } = 100;

    /// <summary>How many bytes a second this node fetches and hands over when partitions move.</summary>
    public long MoveRate { get; init; } = 32 << 20;

    /// <summary>How long the outcome of a write with an idempotency key is kept, by the log's time.</summary>
    public TimeSpan IdempotencyKeep { get; init; } = TimeSpan.FromHours(24);

    /// <summary>
    /// How many such outcomes are kept; the oldest go first. Clients put a key on every write, and repeat one for some ten seconds:
    /// what is kept must cover that many times over, at whatever rate the cluster writes.
    /// </summary>
    public int IdempotencyKeys { get; init; } = 2_000_000;

    /// <summary>How far this machine's clock may be behind the history's.</summary>
    public TimeSpan MaxClockSkew { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>Whether the node starts though its history is ahead of the clock.</summary>
    public bool AcceptHistoryTime { get; init; }

    /// <summary>By how many bytes the log may grow before a snapshot is taken and the log is cut behind it.</summary>
    public long SnapshotLog { get; init; } = 128 << 20;

    /// <summary>How long after a snapshot the next one is taken, when anything was written since.</summary>
    public TimeSpan SnapshotInterval { get; init; } = TimeSpan.FromHours(1);

    /// <summary>How many bytes of the log stay behind a snapshot, for followers that lack no more than that.</summary>
    public long KeepLog { get; init; } = 64 << 20;

    /// <summary>The most bytes of snapshots sent in a second, to all other nodes together.</summary>
    public int SnapshotRate { get; init; } = 32 << 20;

    /// <summary>How many bytes of snapshots are sent before that rate holds, and again after a rest.</summary>
    public int SnapshotAtOnce { get; init; } = 64 << 20;

    /// <summary>How many bytes of its disk stay free; null for a share of the disk, 0 for none.</summary>
    public long? DiskReserve { get; init; }

    /// <summary>Whether this node sets its rows and log aside and begins anew, to be rebuilt from the others.</summary>
    public bool Rebuild { get; init; }

    /// <summary>The folder into which this node makes backups by itself; null for none.</summary>
    public string? BackupFolder { get; init; }

    /// <summary>How long from one such backup to the next.</summary>
    public TimeSpan BackupEvery { get; init; } = TimeSpan.FromHours(24);

    /// <summary>How many full ones are kept, with the increments on them.</summary>
    public int BackupKeep { get; init; } = 7;

    /// <summary>How many increments follow on each full one.</summary>
    public int BackupIncrements { get; init; }

    /// <summary>How long a request waits when it does not say (<c>Raft-Wait</c>).</summary>
    public TimeSpan Wait { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>How many connections clients may have at a time; null for half of the files that the process may open.</summary>
    public int? MaxConnections { get; init; }

    /// <summary>Names besides its own under which browsers may reach a node that asks for no token; <c>*</c> for all.</summary>
    public ImmutableArray<string> HttpHosts { get; init; } = [];

    /// <summary>The origins whose pages may use the API and its WebSockets, as browsers write them.</summary>
    public ImmutableArray<string> AllowedOrigins { get; init; } = [];

    /// <summary>Where subscriptions may push their events.</summary>
    public WebhookAllowList WebhookAllow { get; init; } = WebhookAllowList.None;

    /// <summary>How many readers of the change feed there may be at a time.</summary>
    public int FeedReaders { get; init; } = 10_000;

    /// <summary>How many bytes of recent events are kept in memory for all readers of the change feed.</summary>
    public long FeedBuffer { get; init; } = 16 << 20;

    /// <summary>How often a reader of the change feed is told how far it has come; at most 10 s.</summary>
    public TimeSpan FeedProgress { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>How long the connection of a reader of the change feed may take nothing before it is closed.</summary>
    public TimeSpan FeedStall { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>The least severe messages that are logged.</summary>
    public LogLevel LogLevel { get; init; } = LogLevel.Information;

    /// <summary>How messages are written.</summary>
    public LogFormat LogFormat { get; init; }

    /// <summary>The file of the audit log; null for one in the data folder.</summary>
    public string? AuditLog { get; init; }

    /// <summary>At how many bytes a new file is begun; nine full ones stay.</summary>
    public long AuditSize { get; init; } = DefaultAuditSize;

    /// <summary>The <see cref="AuditSize"/> when none is stated.</summary>
    public const long DefaultAuditSize = 16 << 20;

    /// <summary>Where traces are sent, and which; null for nowhere.</summary>
    public OtlpOptions? Otlp { get; init; }

    /// <summary>What looks wrong in the options, and is taken all the same.</summary>
    public ImmutableArray<string> Warnings { get; init; } = [];

    /// <summary>What was stated, by the options' names: not what is left to its default.</summary>
    public ImmutableArray<(string Name, string Value)> StatedValues { get; init; } = [];

    /// <summary>This node as a member.</summary>
    public Member Self => new(Node, Http, Peer);

    /// <summary>
    /// The id of a cluster that states none: a hash of its name and its initial members, the same on all of them. Whether they speak
    /// TLS by now makes no other cluster of them.
    /// </summary>
    public static ulong HashOf(string cluster, IEnumerable<Member> members)
    {
        var text = new StringBuilder(cluster);
        foreach (var member in members.OrderBy(member => member.Id, StringComparer.Ordinal))
        {
            text.Append('\n').Append(Addresses.Show(member with { Url = new UriBuilder(member.Url) { Scheme = Uri.UriSchemeHttp }.Uri }));
        }

        return XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(text.ToString()));
    }
}
