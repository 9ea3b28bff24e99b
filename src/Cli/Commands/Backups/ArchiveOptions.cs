using System.CommandLine;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// The options with which a command reaches and decrypts backups. <c>raftcluster-node</c> validates and uses them.
/// </summary>
internal sealed class ArchiveOptions
{
    private readonly List<Option<string?>> _texts =
    [
        Text(
            "--s3-credentials",
            "file",
            "A file with the bucket's credentials in AWS's format, or 'ambient' for this machine's role."
        ),
        Text("--s3-endpoint", "url", "The URL of the S3 endpoint. Default: Amazon S3."),
        Text("--s3-region", "name", "The bucket's region. Default: us-east-1."),
        Text("--s3-addressing", "style", "The S3 addressing style: path or host. Default: path."),
    ];

    private readonly Option<bool> _insecure = new("--insecure")
    {
        Description = "Allows an --s3-endpoint with plain HTTP on another machine.",
    };

    private readonly Option<string[]> _identities = new("--identity")
    {
        Description = "A file with age's private keys, for encrypted backups. It may be repeated.",
        HelpName = "file",
    };

    /// <summary>Adds the options to a command.</summary>
    /// <param name="command">The command.</param>
    /// <param name="terminal">Has the clock for a relative time.</param>
    /// <param name="choosesFiles">Whether it chooses the files that lead to a revision or a time.</param>
    internal ArchiveOptions(Command command, Terminal terminal, bool choosesFiles)
    {
        if (choosesFiles)
        {
            _texts.InsertRange(
                0,
                [
                    Text("--to-revision", "revision", "Stops at this revision."),
                    new("--to-time")
                    {
                        Description = $"Stops at the last revision up to this time: {TypedMoment.Examples}.",
                        HelpName = "time",
                        // A relative time must mean one instant, however often the node's program is run.
                        CustomParser = result => $"{MomentOptionsOf.Parse(result, "--to-time", terminal):O}",
                    },
                    Text(
                        "--history",
                        "name",
                        "Selects one incarnation of the cluster if the archive has several. 'backup list' shows them."
                    ),
                ]
            );
        }

        _texts.ForEach(command.Add);
        command.Add(_insecure);
        command.Add(_identities);
    }

    /// <summary>Whether an argument names a bucket or a folder, and not a local file.</summary>
    internal static bool IsArchive(string location) => IsUrl(location) || Directory.Exists(location);

    /// <summary>The argument for a URL, a folder or a file. A full path can't be taken for an option.</summary>
    internal static string ToArgument(string location) => IsUrl(location) ? location : Path.GetFullPath(location);

    internal IEnumerable<string> ToArguments(ParseResult parsed) =>
        [
            .. _texts
                .Where(option => parsed.GetValue(option) is not null)
                .Select(option => $"{option.Name}={parsed.GetValue(option)}"),
            .. (parsed.GetValue(_identities) ?? []).Select(file => $"--identity={file}"),
            .. (string[])(parsed.GetValue(_insecure) ? ["--insecure"] : []),
        ];

    private static bool IsUrl(string location) => location.Contains("://", StringComparison.Ordinal);

    private static Option<string?> Text(string name, string value, string description) =>
        new(name) { Description = description, HelpName = value };
}
