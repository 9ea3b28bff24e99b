using RaftCluster.StateMachine;

namespace RaftCluster.Node.Configuration;

/// <summary>One option: what it is called everywhere, and what help says of it.</summary>
/// <param name="Name">Its name: <c>--name</c> on the command line, <c>RAFT_NAME</c> in the environment, <c>"name"</c> in the file.</param>
/// <param name="Value">What stands for its value in help; null for a switch.</param>
/// <param name="Help">What it does, with its default.</param>
internal sealed record OptionLine(string Name, string? Value, string Help)
{
    public string Flag => $"--{Name}";

    public string Variable => $"RAFT_{Name.ToUpperInvariant().Replace('-', '_')}";
}

/// <summary>Every option of a node, in the order help shows them.</summary>
internal static class OptionList
{
    public static readonly OptionLine Config = new("config", "FILE", "a JSON file with any of these options");

    public static readonly OptionLine[] All =
    [
        new("node", "ID", "this node's id: 1 to 64 letters, digits, '-', '_' or '.'"),
        new("data", "FOLDER", "where this node keeps its data; made when it is not there"),
        new("http", "URL", "where the HTTP API listens, and what others are told (default http://127.0.0.1:8001)"),
        new("peer", "HOST:PORT", "where this node listens for the other nodes (default 127.0.0.1:7001)"),
        new("listen", "IP", "the address that both ports listen on, if others reach the node by a name or another address; 0.0.0.0 for all (default the addresses above)"),
        new("members", "LIST", "a new cluster's members: n1=http://127.0.0.1:8001/127.0.0.1:7001,n2=… (default this node alone)"),
        new("join", "URL", "join the cluster of the node with this HTTP API, if the data folder is new; with --members, begin a cluster if there is none"),
        new("first-start", "WHO", "majority, or all: how many of --members must run with empty folders for a cluster to begin (default majority)"),
        new("promote", "WAY", "how a node that joins gets a vote: auto, manual, or never (a read replica; default auto)"),
        new("cluster", "NAME", "the cluster's name: 1 to 64 characters (default raft)"),
        new("cluster-id", "HEX", "the cluster's id: 16 hexadecimal digits (default a hash of its name and members)"),
        new("site", "NAME", "the cluster's name among others that share tables with it (default none; 'raftctl site name' gives it one, too)"),
        new("site-tokens", "FILE", "the tokens that these others want to be shown: lines of a site's name and its token"),
        new("site-ca", "FILE", "the CAs that sign the certificates of other sites (default: those of --tls-ca and of the system)"),
        new("site-backlog", "TIME", "how long history is kept for a site that is away; later it catches up by comparing the tables (default 7d)"),
        new("tls-cert", "FILE", "this node's certificate (PEM); both ports then speak TLS, and --http begins with "
            + "https: docs/operate/security.md"),
        new("tls-key", "FILE", "its private key (PEM)"),
        new("tls-ca", "FILE", "the CAs that sign the nodes' certificates (PEM)"),
        new("tls-name", "NAME", "a DNS name that every node's certificate has; needed if these CAs also sign certificates for others"),
        new("tls-optional", null, "both ports also take connections without TLS, while a cluster is switched to "
            + "TLS node by node: docs/operate/security.md"),
        new("tls-client-ca", "FILE", "the CAs that sign clients' certificates (PEM); a client that shows one is the token with its common name"),
        new("tls-client-required", null, "clients without such a certificate can't connect; the others may do everything, unless they are asked for tokens, too"),
        new("admin-token-file", "FILE", "ask every client for a token; the tokens in this file, one a line, may do everything"),
        new("insecure", null, "listen on addresses other than loopback without TLS or without tokens"),
        new("election-timeout", "TIME", "how long the leader may be silent before another node stands for "
            + "election: docs/operate/failover.md (default 600ms)"),
        new("heartbeat-interval", "TIME", "how often an idle leader sends a heartbeat (default 100ms)"),
        new("failover", "MODE", "automatic, or manual: a node stands only when 'raftctl failover' or a leader tells it to (default automatic)"),
        new("state-version", "NUMBER",
            $"the newest log entries that the node says it can apply; holds a new or upgraded cluster back (default "
            + $"the newest, {EntryCodec.Format})"),
        new("max-value", "SIZE", "the longest value (default 1MiB)"),
        new("idempotency-keep", "TIME", "how long the outcome of a write with an Idempotency-Key is kept (default 24h)"),
        new("idempotency-keys", "NUMBER", "how many such outcomes are kept, the newest ones (default 2000000)"),
        new("max-clock-skew", "TIME", "how far clocks may differ (default 30s)"),
        new("accept-history-time", null, "start although the history is ahead of this machine's clock, because a leader's clock was once wrong; without it the node waits"),
        new("snapshot-log", "SIZE", "take a snapshot when the log has grown by this much, and cut the log behind it (default 128MiB)"),
        new("snapshot-interval", "TIME", "also take a snapshot after this time, if anything was written (default 1h)"),
        new("keep-log", "SIZE", "how much of the log stays behind a snapshot, for followers that lag a little (default 64MiB)"),
        new("snapshot-rate", "SIZE", "how much of snapshots and backups is sent in a second (default 32MiB, after a first 64MiB at full speed)"),
        new("disk-reserve", "SIZE", "with less free space than this, the node only takes writes that make room; 0 for none (default 2 % of the disk, 256MiB to 8GiB, at most a tenth)"),
        new("rebuild", null, "set this node's rows and log aside, and take them from the other nodes again"),
        new("keep-history", "TIME", "how long a revision stays readable after the next one, or 'forever' (default 24h)"),
        new("keep-revisions", "NUMBER", "how many revisions stay readable behind the newest, or 'all' (default all)"),
        new("sweep-rate", "NUMBER", "the most versions of rows removed from history in a second (default 20000)"),
        new("etcd-version", "VERSION", "the version that etcd's clients are told (default 3.5.24)"),
        new("etcd-max-request", "SIZE", "the longest write of an etcd client (default 1536KiB)"),
        new("etcd-max-txn-ops", "NUMBER",
            "the most operations in a branch of an etcd client's transaction (default 128)"),
        new("etcd-metrics", null, "/metrics also has the series that etcd's alerts and dashboard use"),
        new("compare-every", "TIME", "how often copies of tables without a leader are compared, and deleted rows forgotten (default 1h)"),
        new("compare-rate", "SIZE", "how much all such comparisons go through in a second (default 16MiB)"),
        new("zone", "NAME",
            "its first zone: a placed table spreads a row's copies over zones (default one of its own)"),
        new("weight", "NUMBER", "its first share of the partitions of placed tables; 0 holds nothing (default 100)"),
        new("move-rate", "SIZE", "how much it fetches and hands over in a second when partitions move (default 32MiB)"),
        new("max-connections", "NUMBER", "how many connections clients may have at a time; idle ones are closed for new ones (default half of the files it may open, at most 32768)"),
        new("http-hosts", "NAMES", "names besides its own, as a proxy's, under which browsers may reach a node that asks for no token: a list with commas, or * for all"),
        new(
            "allow-origin",
            "ORIGINS",
            "origins whose web pages may use the API and open documents, as https://app.example: a list with commas"),
        new(
            "webhook-allow",
            "HOSTS",
            "where subscriptions may push: names, addresses and networks with commas between, as "
                + "hooks.example.com,*.example.org,10.1.0.0/16 (default nowhere)"),
        new("feed-readers", "NUMBER", "how many readers of the change feed there may be at a time (default 10000)"),
        new("feed-buffer", "SIZE", "how much of the newest events is kept in memory for them (default 16MiB)"),
        new("feed-progress", "TIME", "how often a reader is told how far the feed has come (default 5s)"),
        new("feed-stall", "TIME", "how long a reader's connection may take no data before the node closes it (default 10s)"),
        new("backup-folder", "FOLDER", "make backups into this folder, whether this node leads or not; best on one follower (default none)"),
        new("backup-every", "TIME", "how long from one to the next (default 24h)"),
        new("backup-keep", "NUMBER", "how many full ones are kept, with the increments on them (default 7)"),
        new("backup-increments", "NUMBER", "how many increments follow on each full one (default 0)"),
        new("wait", "TIME", "how long a request waits if it does not say so itself (default 5s)"),
        new("exit-with-parent", null, "stop when standard input ends, as it does when the starting process is gone"),
        new("log-level", "LEVEL", "trace, debug, info, warning, error or none (default info); SIGUSR1 switches a running node to debug and back"),
        new("log-format", "FORMAT", "line or json (default line)"),
        new("audit-log", "FILE", "the file that records administrators' actions (default audit.jsonl in the data folder)"),
        new("audit-size", "SIZE", "the size at which that file is renamed and a new one begins; nine full ones stay (default 16MiB)"),
        new("otlp-endpoint", "URL", "send traces there by OpenTelemetry's protocol, as http://127.0.0.1:4317 (default OTEL_EXPORTER_OTLP_ENDPOINT, or not at all)"),
        new("otlp-protocol", "PROTOCOL", "how they are sent: grpc, or http (protobuf to /v1/traces below the URL; default grpc)"),
        new("trace-sample", "RATIO", "the share of requests without a trace that begin one: 0 to 1 (default 1)"),
        Config,
    ];

    /// <summary>Variables that begin like a node's but belong to another program of the project.</summary>
    public static readonly string[] ForeignVariables = ["RAFT_ENDPOINTS", "RAFT_TOKEN", "RAFT_TOKEN_FILE", "RAFT_CA", "RAFT_LOCK", "RAFT_FENCE"];

    /// <summary>What <c>--help</c> prints.</summary>
    public static string Help()
    {
        var text = new System.Text.StringBuilder()
            .AppendLine("raftcluster-node: one node of a replicated row store")
            .AppendLine()
            .AppendLine("Usage: raftcluster-node --node ID --data FOLDER [options]")
            .AppendLine("       raftcluster-node log dump|verify FOLDER    reads a node's log without starting it: log --help")
            .AppendLine("       raftcluster-node health [options]          asks the running node whether it works: health --help")
            .AppendLine("       raftcluster-node openapi                   prints the HTTP API as OpenAPI 3.1")
            .AppendLine();
        foreach (var line in All)
        {
            text.AppendLine($"  {line.Flag + (line.Value is null ? "" : " " + line.Value),-28} {line.Help}");
        }

        return text
            .AppendLine($"  {"--help",-28} this text")
            .AppendLine($"  {"--version",-28} the version")
            .AppendLine()
            .AppendLine("Each is also a variable (--log-level is RAFT_LOG_LEVEL) and a name in the file (\"log-level\").")
            .Append("The command line wins over the environment, and that over the file.")
            .ToString();
    }
}
