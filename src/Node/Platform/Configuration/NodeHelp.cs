using System.Text;

namespace RaftCluster.Node.Platform.Configuration;

/// <summary>Formats the node's help: the common options first, and the others under the manual's headings.</summary>
internal static class NodeHelp
{
    private const int Width = 100;

    /// <summary>The column in which the descriptions begin.</summary>
    private const int Indent = 30;

    private const string Usage = """
        raftcluster-node: one node of a replicated row store

        Usage: raftcluster-node --node ID --data FOLDER [options]
               raftcluster-node log|health|backup|recover|openapi ...      tools; each has its own --help
        """;

    private const string Examples = """
        Examples:
          # One node for development. 'raftctl up' runs three.
          raftcluster-node --node n1 --data ./n1
          # A node that joins a production cluster.
          raftcluster-node --node n2 --data /data/n2 --profile production --join https://10.0.0.1:8001 \
            --http https://10.0.0.2:8001 --peer 10.0.0.2:7001 --admin-token-file admin-token \
            --tls-cert n2.crt --tls-key n2.key --tls-ca ca.crt

        Each option is also a variable (--log-level is RAFT_LOG_LEVEL) and a field in the file of --config.
        """;

    private const string Common =
        "node data profile http peer listen members join tls-cert tls-key tls-ca admin-token-file backup-folder "
        + "log-level config";

    /// <summary>An option belongs to the first group that names it. A name that ends in a dash is a prefix.</summary>
    private static readonly (string Heading, string Names)[] _groups =
    [
        (
            "Which cluster it belongs to",
            "first-start promote replace-dead-voters replica forget-replicas cluster cluster-id"
        ),
        ("Who may connect", "tls- join-token-file insecure"),
        ("Who leads", "election-timeout heartbeat-interval failover priority max-clock-skew accept-history-time"),
        ("Requests", "max- http-hosts allow-origin issuer-allow webhook-allow wait shutdown-delay idempotency-"),
        ("Log and snapshots", "snapshot- keep-log rebuild scrub-interval restart-after-damage"),
        ("Disk and history", "disk-reserve keep- sweep-rate"),
        ("Change feed", "feed-"),
        ("Backups", "backup- s3- archive-every"),
        ("Logs, audit, traces", "log- audit- otlp- trace-sample"),
        ("Starting", "exit-with-parent"),
        ("Clients of etcd", "etcd-"),
        ("Sites", "site site-"),
        ("Leaderless tables", "compare- zone weight move-rate"),
    ];

    /// <summary>The common options, on one screen.</summary>
    public static string Short()
    {
        var text = new StringBuilder().AppendLine(Usage).AppendLine();
        foreach (var name in Common.Split(' '))
        {
            Append(text, OptionList.All.Single(option => option.Name == name));
        }

        Append(text, "--check", "validate the options, certificates and token files, and exit");
        Append(text, "--help all", "list the other options too");
        Append(text, "--version", "print the version");
        return text.AppendLine().Append(Examples).ToString();
    }

    public static string Full()
    {
        var text = new StringBuilder(Short())
            .AppendLine()
            .AppendLine("The command line overrides the environment, which overrides the file.");
        var listed = Common.Split(' ').ToHashSet();
        foreach (var (heading, names) in _groups)
        {
            text.AppendLine().Append(heading).AppendLine(":");
            foreach (var name in names.Split(' '))
            {
                foreach (var option in OptionList.All.Where(option => option.Matches(name) && listed.Add(option.Name)))
                {
                    Append(text, option);
                }
            }
        }

        return text.AppendLine()
            .AppendLine("  --help                      the common options on a terminal; otherwise this text")
            .Append("The manual explains each option: docs/reference/configuration.md")
            .ToString();
    }

    private static void Append(StringBuilder text, OptionAttribute option) =>
        Append(text, $"{option.Flag} {option.Value}", OptionList.Describe(option));

    private static void Append(StringBuilder text, string syntax, string description)
    {
        var line = $"  {syntax} ".PadRight(Indent - 1);
        foreach (var word in description.Split(' '))
        {
            if (line.Length + 1 + word.Length > Width)
            {
                text.AppendLine(line);
                line = new string(' ', Indent - 1);
            }

            line += " " + word;
        }

        text.AppendLine(line);
    }
}
