using System.CommandLine;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl recover</c>: builds a one-member cluster from the surviving data folders, after a majority of the nodes
/// is permanently lost.
/// </summary>
internal static class RecoverCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var data = new Option<string>("--data")
        {
            Description = "The surviving data directories, comma separated. Their nodes must be stopped.",
            HelpName = "folders",
            Required = true,
        };
        var accept = new Option<bool>("--i-accept-data-loss")
        {
            Description =
                "Recovers the cluster. Without it, raftctl shows what each directory holds and changes nothing.",
        };
        var skip = new Option<string[]>("--skip-entry")
        {
            Description =
                "Skips a log entry that no node can apply, and keeps all others. Separate several indexes with "
                + "commas. INDEX:COUNT states how many revisions it had.",
            HelpName = "index",
        };
        var empties = new Option<bool>("--accept-empty-tables")
        {
            Description =
                "Continues even if leaderless tables that were created after a skipped entry would start empty.",
        };
        var backups = new Option<string[]>("--backups")
        {
            Description =
                "An archive or a backup to search for later revocations, beside the nodes' own archive. May be "
                + "repeated.",
            HelpName = "archive",
        };
        var replaces = BackupCommand.ReplaceSiteOption();
        var command = new Command(
            "recover",
            "Recovers from the PERMANENT LOSS of a majority: creates a one-member cluster from the most "
                + "up-to-date data directory.\n\n"
                + "ACKNOWLEDGED WRITES MAY BE LOST: those that only the lost nodes had on their disks. It starts a "
                + "new epoch of the history:\n"
                + "session tokens and feed cursors of the old one are rejected. As long as the lost nodes can come "
                + "back, start them instead.\n\n"
                + "It also recovers from a log entry that crashes every node, and from corruption on all nodes: "
                + "specify all data directories.\n\n"
                + "Additional exit codes: 0 shown or done, 2 usage, 3 the directories can't be used, 5 the disk "
                + "fails, 6 it is full."
        )
        {
            data,
            accept,
            skip,
            empties,
            backups,
            replaces,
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
                            "recover",
                            "--data",
                            context.Parsed.GetRequiredValue(data),
                            .. (string[])(context.Parsed.GetValue(accept) ? ["--i-accept-data-loss"] : []),
                            .. (string[])(
                                context.Parsed.GetValue(skip) is [_, ..] entries
                                    ? [skip.Name, string.Join(',', entries)]
                                    : []
                            ),
                            .. (string[])(context.Parsed.GetValue(empties) ? [empties.Name] : []),
                            .. (string[])(
                                context.Parsed.GetValue(backups) is [_, ..] places
                                    ? [backups.Name, string.Join(',', places)]
                                    : []
                            ),
                            .. archive.ToArguments(context.Parsed),
                            .. (string[])(context.Parsed.GetValue(replaces) ? [replaces.Name] : []),
                        ]
                    )
            )
        );
        return command;
    }
}
