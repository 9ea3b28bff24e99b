using System.CommandLine;
using System.Globalization;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl backup</c>: takes backups of a running cluster, checks them, and makes a new cluster of them.
/// </summary>
internal static class BackupCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals) =>
        new(
            "backup",
            "Takes backups of a running cluster, checks them, and restores them as a new cluster.\n\n"
                + "'verify' and 'restore' need no cluster; exit codes of their own: 0 done or sound, 2 usage, 3 the folder can't be used,\n"
                + "5 the disk fails, 6 it is full, 7 damaged."
        )
        {
            BackupSave.Create(terminal, globals),
            Verify(terminal, globals),
            Restore(terminal, globals),
            BackupLoad.Create(terminal, globals),
        };

    private static Command Verify(Terminal terminal, GlobalOptions globals)
    {
        var files = Files();
        var quick = new Option<bool>("--quick")
        {
            Description = "Checks the checksums alone, and does not put the rows together.",
        };
        var scratch = new Option<string?>("--scratch")
        {
            Description =
                "The folder for the restored rows, which need as much space as the backup. Default: the system's temporary folder.",
            HelpName = "folder",
        };
        var command = new Command(
            "verify",
            "Checks every byte of a backup, reads every row in it, and compares the state hash."
        )
        {
            files,
            quick,
            scratch,
        };
        command.SetAction(
            CommandContext.Action(
                terminal,
                globals,
                context =>
                    NodeTool.RunAsync(
                        context,
                        [
                            "backup",
                            "verify",
                            .. Full(context.Parsed.GetRequiredValue(files)),
                            .. (string[])(context.Parsed.GetValue(quick) ? ["--quick"] : []),
                            .. OptionalArgument(
                                "--scratch",
                                context.Parsed.GetValue(scratch) is { } folder ? Path.GetFullPath(folder) : null
                            ),
                        ],
                        static () => "verifying"
                    )
            )
        );
        return command;
    }

    private static Command Restore(Terminal terminal, GlobalOptions globals)
    {
        var files = Files();
        var data = new Option<string>("--data")
        {
            Description = "The data folder to make; it must be empty or not there.",
            HelpName = "folder",
            Required = true,
        };
        var node = new Option<string>("--node")
        {
            Description = "The id of the new node.",
            HelpName = "id",
            Required = true,
        };
        var http = new Option<string?>("--http")
        {
            Description = "The address of the node's HTTP API.",
            HelpName = "url",
        };
        var peer = new Option<string?>("--peer")
        {
            Description = "The address at which the node listens for other nodes.",
            HelpName = "ip:port",
        };
        var cluster = new Option<string?>("--cluster")
        {
            Description = "The cluster's name. Default: as in the backup.",
            HelpName = "name",
        };
        var revision = new Option<long?>("--to-revision")
        {
            Description = "Stops at this revision, which the increments hold. Default: the last one.",
            HelpName = "revision",
        };
        var later = new Option<bool>("--rows-later")
        {
            Description =
                "Leaves the rows of placed tables out, when one node can't hold them. 'backup load' brings them.",
        };
        var raise = new RevisionOptions();
        var command = new Command(
            "restore",
            "Makes the data folder of the first node of a new cluster; other nodes join it.\n\n"
                + "The new cluster has an id of its own and the next epoch: session tokens and feed cursors of the old one are rejected."
        )
        {
            files,
            data,
            node,
            http,
            peer,
            cluster,
            revision,
            raise.Raise,
            raise.Keep,
            later,
        };
        command.SetAction(
            CommandContext.Action(
                terminal,
                globals,
                context =>
                {
                    var parsed = context.Parsed;
                    return NodeTool.RunAsync(
                        context,
                        [
                            "backup",
                            "restore",
                            .. Full(parsed.GetRequiredValue(files)),
                            "--data",
                            Path.GetFullPath(parsed.GetRequiredValue(data)),
                            "--node",
                            parsed.GetRequiredValue(node),
                            .. OptionalArgument("--http", parsed.GetValue(http)),
                            .. OptionalArgument("--peer", parsed.GetValue(peer)),
                            .. OptionalArgument("--cluster", parsed.GetValue(cluster)),
                            .. OptionalArgument(
                                "--to-revision",
                                parsed.GetValue(revision)?.ToString(CultureInfo.InvariantCulture)
                            ),
                            .. raise.ToArguments(parsed),
                            .. (string[])(parsed.GetValue(later) ? ["--rows-later"] : []),
                        ],
                        () => RestoreProgress(parsed.GetRequiredValue(data), parsed.GetRequiredValue(files))
                    );
                }
            )
        );
        return command;
    }

    /// <summary>Estimates the progress of a restore: the folder grows to about the size of the backup files.</summary>
    private static string RestoreProgress(string folder, string[] files)
    {
        try
        {
            var whole = Math.Max(1, files.Sum(static file => new FileInfo(file).Length));
            var written = new DirectoryInfo(folder)
                .EnumerateFiles("*", SearchOption.AllDirectories)
                .Sum(static file => file.Length);
            return $"restoring: {Math.Min(99, written * 100 / whole)} %, {Bytes.Format(written)} written";
        }
        catch (Exception changed) when (changed is IOException or UnauthorizedAccessException)
        {
            // The folder is not there yet, or the store has just replaced a file.
            return "restoring";
        }
    }

    private static Argument<string[]> Files() =>
        new("files")
        {
            Description = "A full backup, and increments on top of it in their order.",
            Arity = ArgumentArity.OneOrMore,
        };

    // A full path can't be taken for an option.
    private static IEnumerable<string> Full(IEnumerable<string> files) =>
        files.Select(file =>
            Directory.Exists(file)
                ? throw new ArgumentException($"{file} is a folder: name the backup's file in it.")
                : Path.GetFullPath(file)
        );

    private static string[] OptionalArgument(string option, string? value) => value is null ? [] : [option, value];
}
