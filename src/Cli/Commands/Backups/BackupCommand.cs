using System.CommandLine;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl backup</c>: takes backups of a running cluster, checks them, and makes a new cluster of them.
/// </summary>
/// <remarks>
/// Only <c>raftcluster-node</c> knows the file formats. So <c>list</c>, <c>verify</c> and <c>restore</c> turn their
/// options into its arguments, and <see cref="NodeTool"/> runs it and passes its output and exit code on. An archive
/// is a folder or bucket of scheduled backups. <see cref="ArchiveOptions"/> adds the options for reading one.
/// </remarks>
internal static class BackupCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals) =>
        new(
            "backup",
            "Takes backups of a running cluster, checks them, and restores them as a new cluster.\n\n"
                + "'list', 'verify' and 'restore' need no cluster; their exit codes are: 0 done or valid, 2 usage,\n"
                + "3 the directory can't be used, 5 the disk or the bucket fails, 6 it is full, 7 corrupt."
        )
        {
            BackupSave.Create(terminal, globals),
            List(terminal, globals),
            Verify(terminal, globals),
            Restore(terminal, globals),
            BackupLoad.Create(terminal, globals),
        };

    private static Command List(Terminal terminal, GlobalOptions globals)
    {
        var location = new Argument<string>("archive")
        {
            Description = "A directory of scheduled backups, or s3://BUCKET/PREFIX.",
        };
        var command = new Command("list", "Shows the revisions and times that scheduled backups can restore.")
        {
            location,
        };
        var archive = new ArchiveOptions(command, terminal, choosesFiles: false);
        command.SetAction(
            CommandContext.Action(
                terminal,
                globals,
                context =>
                    NodeTool.RunAsync(
                        context,
                        [
                            "backup",
                            "list",
                            ArchiveOptions.ToArgument(context.Parsed.GetRequiredValue(location)),
                            .. archive.ToArguments(context.Parsed),
                        ]
                    )
            )
        );
        return command;
    }

    private static Command Verify(Terminal terminal, GlobalOptions globals)
    {
        var files = Files();
        var quick = new Option<bool>("--quick")
        {
            Description = "Verifies only the checksums, without restoring the rows.",
        };
        var all = new Option<bool>("--all")
        {
            Description = "First verifies the checksums of every file of an archive, also those that a restore skips.",
        };
        var scratch = new Option<string?>("--scratch")
        {
            Description =
                "The directory for the restored rows, which need as much space as the backup. Default: the "
                + "system's temporary directory.",
            HelpName = "folder",
        };
        var command = new Command(
            "verify",
            "Checks every byte of a backup, reads every row in it, and compares the state hash."
        )
        {
            files,
            quick,
            all,
            scratch,
        };
        var archive = new ArchiveOptions(command, terminal, choosesFiles: true);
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
                            .. context.Parsed.GetRequiredValue(files).Select(ArchiveOptions.ToArgument),
                            .. archive.ToArguments(context.Parsed),
                            .. (string[])(context.Parsed.GetValue(quick) ? ["--quick"] : []),
                            .. (string[])(context.Parsed.GetValue(all) ? ["--all"] : []),
                            .. OptionalArgument(
                                "--scratch",
                                context.Parsed.GetValue(scratch) is { } folder ? Path.GetFullPath(folder) : null
                            ),
                        ],
                        ProgressOf(context.Parsed.GetRequiredValue(files), static _ => "verifying")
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
            Description = "The data directory to create. It must be empty or not exist.",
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
        var later = new Option<bool>("--rows-later")
        {
            Description =
                "Skips the rows of sharded tables, for when they do not fit on one node. Load them later with "
                + "'backup load'.",
        };
        var replaces = ReplaceSiteOption();
        var command = new Command(
            "restore",
            "Restores a backup as the data directory of the first node of a new cluster; other nodes join it.\n"
                + "\n"
                + "The new cluster has an id of its own and the next epoch: session tokens and feed cursors of the "
                + "old one are rejected. Its revisions continue above the old one's, and overdue rows are deleted."
        )
        {
            files,
            data,
            node,
            http,
            peer,
            cluster,
            later,
            replaces,
        };
        var archive = new ArchiveOptions(command, terminal, choosesFiles: true);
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
                            .. parsed.GetRequiredValue(files).Select(ArchiveOptions.ToArgument),
                            .. archive.ToArguments(parsed),
                            "--data",
                            Path.GetFullPath(parsed.GetRequiredValue(data)),
                            "--node",
                            parsed.GetRequiredValue(node),
                            .. OptionalArgument("--http", parsed.GetValue(http)),
                            .. OptionalArgument("--peer", parsed.GetValue(peer)),
                            .. OptionalArgument("--cluster", parsed.GetValue(cluster)),
                            .. (string[])(parsed.GetValue(later) ? ["--rows-later"] : []),
                            .. (string[])(parsed.GetValue(replaces) ? [replaces.Name] : []),
                        ],
                        ProgressOf(
                            parsed.GetRequiredValue(files),
                            named => RestoreProgress(parsed.GetRequiredValue(data), named)
                        )
                    );
                }
            )
        );
        return command;
    }

    /// <summary>The option of <c>restore</c> and <c>recover</c> for a cluster that shares tables.</summary>
    internal static Option<bool> ReplaceSiteOption() =>
        new("--replace-site")
        {
            Description =
                "The new cluster replaces the site that was backed up, and connects to the other sites when it "
                + "starts. Default: it waits for 'raftctl site name', because it may be a copy for a test.",
        };

    /// <summary>
    /// Returns the function for the progress text. It is null for an archive, whose files only <c>raftcluster-node</c>
    /// knows, and whose progress that program prints itself.
    /// </summary>
    private static Func<string>? ProgressOf(string[] files, Func<string[], string> describe) =>
        files.Any(ArchiveOptions.IsArchive) ? null : () => describe(files);

    /// <summary>Estimates the progress of a restore: the folder grows to about the size of the backup files.</summary>
    private static string RestoreProgress(string folder, string[] files)
    {
        try
        {
            var totalBytes = Math.Max(1, files.Sum(static file => new FileInfo(file).Length));
            var written = new DirectoryInfo(folder)
                .EnumerateFiles("*", new EnumerationOptions { RecurseSubdirectories = true, IgnoreInaccessible = true })
                .Sum(static file => file.Length);
            return $"restoring: {Math.Min(99, written * 100 / totalBytes)} %, {Bytes.Format(written)} written";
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
            Description =
                "A directory of scheduled backups, s3://BUCKET/PREFIX, or a full backup and its incremental "
                + "backups in order.",
            Arity = ArgumentArity.OneOrMore,
        };

    private static string[] OptionalArgument(string option, string? value) => value is null ? [] : [option, value];
}
