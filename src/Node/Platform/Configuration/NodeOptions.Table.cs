using System.Collections.Immutable;
using System.Net;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Security;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Platform.Configuration;

#pragma warning disable CS1591 // An option's help text documents its property.

/// <content>
/// Every option with its name, range, help and default, in the order of <c>--help</c>. A property is null if its option
/// was not specified and has no fixed default.
/// <para>
/// An attribute's first argument is the option's name, and its last one the help text. Between them, times, sizes and
/// numbers have their minimum and maximum. Choices and custom options have the placeholder for their value, and choices
/// then their words, as <c>word=Value</c> where the two differ. <c>Default</c> is only a text for the help.
/// <c>Unlimited</c> is the word that sets the property to null. <c>Requires</c> lists options of which one must be
/// specified too. Several attributes on one property are parsed together into one object.
/// </para>
/// </content>
public sealed partial record NodeOptions
{
    [CustomOption("node", "ID", "this node's id: 1 to 64 letters, digits, '-', '_' or '.'")]
    public required string Node { get; init; }

    [CustomOption("data", "FOLDER", "where this node stores its data; created if it does not exist")]
    public required string Data { get; init; }

    [CustomOption(
        "http",
        "URL",
        "the advertised address of the HTTP API, where it also listens",
        Default = $"http://{DefaultHttp}"
    )]
    public required Uri Http { get; init; }

    [CustomOption("peer", "HOST:PORT", "where this node listens for the other nodes", Default = DefaultPeer)]
    public required PeerAddress Peer { get; init; }

    [CustomOption(
        "listen",
        "IP",
        "the address that both ports listen on, if others reach the node by a name or another address; 0.0.0.0 "
            + "for all",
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

    [CustomOption(
        "join",
        "URL",
        "join the cluster of the node with this HTTP API, if the data folder is new; with --members, start a "
            + "cluster if that node responds and there is none"
    )]
    public Uri? Join { get; init; }

    [ChoiceOption(
        "first-start",
        "WHO",
        "majority=False all=True",
        "majority, or all: how many of --members must run with empty folders for a cluster to start"
    )]
    public bool NeedsAllToBegin { get; init; }

    [ChoiceOption("promote", "WAY", "auto manual never", "how a joining node becomes a voter: auto, manual or never")]
    public Promotion Promote { get; init; } = Promotion.Auto;

    [SwitchOption("replica", "be a read replica, which joins at its start and leaves when it stops; needs only --join")]
    public bool Replica { get; init; }

    [TimeOption("forget-replicas", "1s", "365d", "how long a read replica may be silent before the leader removes it")]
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

    [SwitchOption(
        "strict-homes",
        "after all nodes have restarted, write the rows whose home this site is only once it has heard the other sites"
    )]
    public bool StrictHomes { get; init; }

    [SwitchOption("trust-first-site", "let a session skip a lost site that its table's first site does not list")]
    public bool TrustFirstSite { get; init; }

    [SwitchOption(
        "skip-replaced-events",
        "if this cluster takes the name of a lost site, its subscriptions skip the earlier writes of that site"
    )]
    public bool SkipsReplacedEvents { get; init; }

    [CustomOption(
        "tls-cert",
        "FILE",
        "this node's certificate (PEM); both ports then use TLS, and --http starts with https: "
            + "docs/operate/security.md"
    )]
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

    [FileOption(
        "admin-token-file",
        "require a token from every client; the tokens in this file, one per line, may do everything"
    )]
    public string? AdminTokenFile { get; init; }

    [SwitchOption("insecure", "listen on addresses other than loopback without TLS or without tokens")]
    public bool Insecure { get; init; }

    [TimeOption(
        "election-timeout",
        "50ms",
        "1m",
        "how long the leader may be silent before another node starts an election: docs/operate/failover.md"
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

    [NumberOption(
        "state-version",
        ConsensusOptions.FirstVersion,
        EntryCodec.Format,
        "the newest log format that this node offers; a lower one holds a new or upgraded cluster back"
    )]
    public int StateVersion { get; init; } = EntryCodec.Format;

    [SizeOption("max-value", "1", "4MiB", "the maximum size of a value")]
    public int MaxValue { get; init; } = DefaultMaxValue;

    [TimeOption(
        "idempotency-keep",
        "1s",
        MaxInt32Milliseconds,
        "how long the outcome of a write with an Idempotency-Key is retained"
    )]
    public TimeSpan IdempotencyKeep { get; init; } = TimeSpan.FromHours(24);

    /// <summary>
    /// Clients retry a write for about ten seconds. Even at the highest load, the default retains outcomes far longer.
    /// </summary>
    [NumberOption("idempotency-keys", 1, 10_000_000, "how many of the newest such outcomes are retained")]
    public int IdempotencyKeys { get; init; } = 2_000_000;

    [TimeOption("max-clock-skew", "100ms", "24h", "how far clocks may differ")]
    public TimeSpan MaxClockSkew { get; init; } = TimeSpan.FromSeconds(30);

    [SwitchOption(
        "accept-history-time",
        "start although the history is ahead of this machine's clock, because a leader's clock was once wrong; "
            + "without it the node waits"
    )]
    public bool AcceptHistoryTime { get; init; }

    [SizeOption("snapshot-log", "1MiB", "1TiB", "take a snapshot and truncate the log when it has grown by this much")]
    public long SnapshotLog { get; init; } = 128 << 20;

    [TimeOption("snapshot-interval", "1s", MaxInt32Milliseconds, "also take one after this time, if there were writes")]
    public TimeSpan SnapshotInterval { get; init; } = TimeSpan.FromHours(1);

    [SizeOption("keep-log", "0", "1TiB", "how much log is retained after a snapshot, for followers that lag a little")]
    public long KeepLog { get; init; } = 64 << 20;

    [SizeOption(
        "snapshot-rate",
        "64KiB",
        "1GiB",
        "the maximum bytes per second for sending snapshots and backups; the default allows an initial burst"
    )]
    public int SnapshotRate { get; init; } = 32 << 20;

    [SizeOption(
        "disk-reserve",
        "0",
        "1TiB",
        "with less free space than this, the node accepts only writes that free space; 0 for none",
        Default = "2 % of the disk, 256MiB to 8GiB, at most a tenth"
    )]
    public long? DiskReserve { get; init; }

    [SwitchOption("rebuild", "set this node's rows and log aside, and rebuild them from the other nodes")]
    public bool Rebuild { get; init; }

    [TimeOption("scrub-interval", "1s", "30d", "the longest pause between checks of all files", Unlimited = "off")]
    public TimeSpan? ScrubInterval { get; init; } = TimeSpan.FromHours(6);

    [SwitchOption("restart-after-damage", "start again instead of exiting, after damage that the next start heals")]
    public bool RestartAfterDamage { get; init; }

    [TimeOption(
        "keep-history",
        "1s",
        "365d",
        "how long a revision stays readable after the next one, or 'forever'",
        Unlimited = "forever"
    )]
    public TimeSpan? KeepHistory { get; init; } = TimeSpan.FromHours(24);

    [NumberOption(
        "keep-revisions",
        0,
        int.MaxValue,
        "how many revisions stay readable behind the newest, or 'all'",
        Unlimited = "all"
    )]
    public long? KeepRevisions { get; init; }

    [NumberOption("sweep-rate", 10, 10_000_000, "the maximum row versions removed from history per second")]
    public int SweepRate { get; init; } = 20_000;

    [CustomOption("etcd-version", "VERSION", "the version reported to etcd's clients")]
    public Version EtcdVersion { get; init; } = DefaultEtcdVersion;

    [TimeOption("etcd-wait", "1s", "10m", "the timeout of an etcd client's call, unless its deadline is earlier")]
    public TimeSpan EtcdWait { get; init; } = TimeSpan.FromSeconds(7);

    [SizeOption("etcd-max-request", "1", "10MiB", "the maximum size of an etcd client's write")]
    public int EtcdMaxRequest { get; init; } = DefaultEtcdMaxRequest;

    [NumberOption(
        "etcd-max-txn-ops",
        1,
        Transaction.MaximumOperations,
        "the maximum number of operations in a branch of an etcd client's transaction"
    )]
    public int EtcdMaxOperations { get; init; } = 128;

    [SwitchOption("etcd-metrics", "/metrics also has the series that etcd's alerts and dashboard use")]
    public bool EtcdMetrics { get; init; }

    [TimeOption(
        "compare-every",
        "1s",
        "24h",
        "how often the replicas of tables without a leader are compared, and tombstones are dropped"
    )]
    public TimeSpan CompareEvery { get; init; } = TimeSpan.FromHours(1);

    [SizeOption("compare-rate", "64KiB", "1GiB", "the maximum bytes per second that these comparisons read")]
    public long CompareRate { get; init; } = 32 << 20;

    [NameOption(
        "zone",
        "this node's initial zone: a placed table spreads a row's replicas over zones",
        Default = "one of its own"
    )]
    public string? Zone { get; init; }

    [NumberOption("weight", 0, 10_000, "this node's initial share of the partitions of placed tables; 0 for none")]
    public int Weight { get; init; } = 100;

    [SizeOption("move-rate", "64KiB", "1GiB", "the maximum bytes per second to transfer when partitions move")]
    public long MoveRate { get; init; } = 32 << 20;

    [NumberOption(
        "max-connections",
        1,
        1_000_000,
        "the maximum number of client connections; idle ones are closed for new ones",
        Default = "half of the limit on open files, at most 32768"
    )]
    public int? MaxConnections { get; init; }

    [CustomOption(
        "http-hosts",
        "NAMES",
        "further host names, such as a proxy's, under which browsers may reach a node that requires no token: a "
            + "list with commas, or * for all"
    )]
    public ImmutableArray<string> HttpHosts { get; init; } = [];

    [CustomOption(
        "allow-origin",
        "ORIGINS",
        "origins whose web pages may use the API and open documents, such as https://app.example: a list with "
            + "commas"
    )]
    public ImmutableArray<string> AllowedOrigins { get; init; } = [];

    [CustomOption(
        "webhook-allow",
        "HOSTS",
        "where subscriptions may push: a list of names, addresses and networks, such as "
            + "hooks.example.com,*.example.org,10.1.0.0/16",
        Default = "nowhere"
    )]
    public HostAllowList WebhookAllow { get; init; } = HostAllowList.ForWebhooks;

    [CustomOption(
        "issuer-allow",
        "HOSTS",
        "where nodes may fetch the public keys of issuers: a list of names, addresses and networks, as for "
            + "--webhook-allow",
        Default = "nowhere"
    )]
    public HostAllowList IssuerAllow { get; init; } = HostAllowList.ForIssuers;

    [NumberOption("feed-readers", 0, 1_000_000, "the maximum number of concurrent readers of the change feed")]
    public int FeedReaders { get; init; } = 10_000;

    [SizeOption("feed-buffer", "64KiB", "4GiB", "how much memory caches the newest events for them")]
    public long FeedBuffer { get; init; } = 16 << 20;

    [TimeOption("feed-progress", "100ms", "10s", "how often a reader is sent the feed's progress")]
    public TimeSpan FeedProgress { get; init; } = TimeSpan.FromSeconds(5);

    [TimeOption(
        "feed-stall",
        "100ms",
        "10m",
        "how long a reader's connection may accept no data before the node closes it"
    )]
    public TimeSpan FeedStall { get; init; } = TimeSpan.FromSeconds(10);

    [CustomOption(
        "backup-folder",
        "FOLDER",
        "make backups into this folder, whether this node leads or not; best on one follower",
        Default = "none"
    )]
    public string? BackupFolder { get; init; }

    [CustomOption("backup-url", "URL", "make backups into s3://BUCKET/PREFIX instead of a folder", Default = "none")]
    public S3Url? BackupUrl { get; init; }

    [CustomOption("s3-endpoint", "URL", "the bucket's server", Default = "Amazon's", Requires = Bucket)]
    [CustomOption("s3-region", "NAME", "the bucket's region", Default = S3Options.DefaultRegion, Requires = Bucket)]
    [CustomOption(
        "s3-credentials",
        "FILE",
        "the bucket's credentials in AWS's format, or the word ambient for the role of the pod or machine",
        Requires = Bucket
    )]
    [CustomOption("s3-addressing", "STYLE", "name the bucket in the path or host", Default = "path", Requires = Bucket)]
    [CustomOption("s3-encryption", "METHOD", "ask for AES256 or aws:kms[:KEY]", Default = "none", Requires = Bucket)]
    public S3Options? S3 { get; init; }

    /// <summary>The maximum is 49 days, because a timer accepts little more than that.</summary>
    [TimeOption("backup-every", "1s", "49d", "the time between backups", Requires = BackupTargets)]
    public TimeSpan BackupEvery { get; init; } = TimeSpan.FromHours(24);

    [NumberOption(
        "backup-keep",
        1,
        10_000,
        "how many full backups are retained, with their increments",
        Requires = BackupTargets
    )]
    public int BackupKeep { get; init; } = 7;

    [NumberOption("backup-increments", 0, 10_000, "how many increments follow each full one", Requires = BackupTargets)]
    public int BackupIncrements { get; init; }

    [SwitchOption("backup-partial", "while a table lacks replicas, save the other tables", Requires = BackupTargets)]
    public bool BackupPartial { get; init; }

    [TimeOption(
        "archive-every",
        "1s",
        "1h",
        "how often new revisions are saved between backups",
        Unlimited = "off",
        Requires = BackupTargets
    )]
    public TimeSpan? ArchiveEvery { get; init; }

    [FileOption("backup-recipients", "encrypt backups to the age public keys in this file", Requires = BackupTargets)]
    public string? BackupRecipients { get; init; }

    [TimeOption("wait", "0ms", "10m", "the timeout of a request that specifies none")]
    public TimeSpan Wait { get; init; } = TimeSpan.FromSeconds(5);

    [SwitchOption("exit-with-parent", "stop when standard input ends, as it does when the parent process exits")]
    public bool ExitWithParent { get; init; }

    [ChoiceOption(
        "log-level",
        "LEVEL",
        "trace debug info=Information warning error none",
        "trace, debug, info, warning, error or none; SIGUSR1 switches a running node to debug and back",
        Aliases = "warn=Warning information"
    )]
    public LogLevel LogLevel { get; init; } = LogLevel.Information;

    [ChoiceOption("log-format", "FORMAT", "line json", "line or json")]
    public LogFormat LogFormat { get; init; }

    [FileOption(
        "audit-log",
        "the file that records administrators' actions",
        Default = "audit.jsonl in the data folder"
    )]
    public string? AuditLog { get; init; }

    [SizeOption("audit-size", "64KiB", "1TiB", "the size at which that file is rotated; nine full files are retained")]
    public long AuditSize { get; init; } = DefaultAuditSize;

    [CustomOption(
        "otlp-endpoint",
        "URL",
        "send traces there by OpenTelemetry's protocol, such as http://127.0.0.1:4317",
        Default = $"{OtlpOptions.Variable}, or none"
    )]
    [CustomOption(
        "otlp-protocol",
        "PROTOCOL",
        "how they are sent: grpc, or http, which posts protobuf to /v1/traces below the URL",
        Default = "grpc"
    )]
    [CustomOption("trace-sample", "RATIO", "the share of untraced requests that start a trace: 0 to 1", Default = "1")]
    public OtlpOptions? Otlp { get; init; }
}
