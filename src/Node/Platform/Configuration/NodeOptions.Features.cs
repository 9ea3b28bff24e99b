using System.Collections.Immutable;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Platform.Configuration;

#pragma warning disable CS1591 // An option's help text documents its property.

/// <content>The options for etcd's API, leaderless tables, connections, feeds and backups.</content>
public sealed partial record NodeOptions
{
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
        "how often the replicas of leaderless tables are compared, and tombstones are dropped"
    )]
    public TimeSpan CompareEvery { get; init; } = TimeSpan.FromHours(1);

    [SizeOption("compare-rate", "64KiB", "1GiB", "the maximum bytes per second that these comparisons read")]
    public long CompareRate { get; init; } = 32 << 20;

    [NameOption(
        "zone",
        "this node's initial zone: a sharded table spreads a row's replicas over zones",
        Default = "one of its own"
    )]
    public string? Zone { get; init; }

    [NumberOption("weight", 0, 10_000, "this node's initial share of the partitions of sharded tables; 0 for none")]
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
            + "comma-separated list, or * for all"
    )]
    public ImmutableArray<string> HttpHosts { get; init; } = [];

    [CustomOption(
        "allow-origin",
        "ORIGINS",
        "origins whose web pages may use the API and open documents, such as https://app.example: a comma-separated "
            + "list"
    )]
    public ImmutableArray<string> AllowedOrigins { get; init; } = [];

    [CustomOption(
        "webhook-allow",
        "HOSTS",
        "where subscriptions may send webhooks: a list of names, addresses and networks, such as "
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

    [SizeOption(
        "feed-buffer",
        "64KiB",
        "4GiB",
        "how much memory caches the newest events for readers of the change feed"
    )]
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

    [CustomOption("backup-folder", "FOLDER", "write scheduled backups to this directory", Default = "none")]
    public string? BackupFolder { get; init; }

    [CustomOption(
        "backup-url",
        "URL",
        "write scheduled backups to s3://BUCKET/PREFIX instead of a directory",
        Default = "none"
    )]
    public S3Url? BackupUrl { get; init; }

    [CustomOption("s3-endpoint", "URL", "the bucket's server", Default = "Amazon's", Requires = Bucket)]
    [CustomOption("s3-region", "NAME", "the bucket's region", Default = S3Options.DefaultRegion, Requires = Bucket)]
    [CustomOption(
        "s3-credentials",
        "FILE",
        "the bucket's credentials in AWS's format, or the word ambient for the role of the pod or machine",
        Requires = Bucket
    )]
    [CustomOption(
        "s3-addressing",
        "STYLE",
        "path or host: where the bucket's name goes in the URL",
        Default = "path",
        Requires = Bucket
    )]
    [CustomOption(
        "s3-encryption",
        "METHOD",
        "request server-side encryption: AES256 or aws:kms[:KEY]",
        Default = "none",
        Requires = Bucket
    )]
    public S3Options? S3 { get; init; }

    /// <summary>The maximum is 49 days, because a timer accepts little more than that.</summary>
    [TimeOption("backup-every", "1s", "49d", "the time between backups", Requires = BackupTargets)]
    public TimeSpan BackupEvery { get; init; } = TimeSpan.FromHours(24);

    [NumberOption(
        "backup-keep",
        1,
        10_000,
        "how many full backups are retained, with their incremental backups",
        Requires = BackupTargets
    )]
    public int BackupKeep { get; init; } = 7;

    [NumberOption(
        "backup-increments",
        0,
        10_000,
        "how many incremental backups follow each full one",
        Requires = BackupTargets
    )]
    public int BackupIncrements { get; init; }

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
}
