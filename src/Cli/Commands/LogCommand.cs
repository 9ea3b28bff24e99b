using System.CommandLine;
using System.Globalization;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl log</c>: reads a node's log from disk, without a cluster. It runs <c>raftcluster-node</c>, which alone
/// knows the format, and forwards its output and exit code.
/// </summary>
internal static class LogCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals) =>
        new(
            "log",
            "Reads a node's Raft log from its disk, whether the node runs or not, and changes nothing.\n\n"
                + "Additional exit codes: 0 intact, 3 there is no log that can be read, 5 the disk fails, 7 corrupt."
        )
        {
            Dump(terminal, globals),
            Verify(terminal, globals),
        };

    private static Command Dump(Terminal terminal, GlobalOptions globals)
    {
        var data = Data();
        var from = new Option<long?>("--from") { Description = "The first index that is shown.", HelpName = "index" };
        var to = new Option<long?>("--to") { Description = "The last index that is shown.", HelpName = "index" };
        var command = new Command(
            "dump",
            "Shows every record in the order of writing: its content, and what it replaces."
        )
        {
            data,
            from,
            to,
        };
        command.Validators.Add(result =>
        {
            foreach (var option in (Option<long?>[])[from, to])
            {
                if (result.Given(option) is < 0)
                {
                    result.AddError($"{option.Name} must be 0 or more.");
                }
            }
        });
        command.SetAction(
            CommandContext.Action(
                terminal,
                globals,
                context =>
                    RunAsync(
                        context,
                        "dump",
                        context.Parsed.GetRequiredValue(data),
                        [.. Bound(from, context.Parsed), .. Bound(to, context.Parsed)]
                    )
            )
        );
        return command;
    }

    private static Command Verify(Terminal terminal, GlobalOptions globals)
    {
        var data = Data();
        var command = new Command(
            "verify",
            "Verifies the whole Raft log, and prints totals, the first and last entry, and any corruption."
        )
        {
            data,
        };
        command.SetAction(
            CommandContext.Action(
                terminal,
                globals,
                context => RunAsync(context, "verify", context.Parsed.GetRequiredValue(data), more: [])
            )
        );
        return command;
    }

    private static Option<string> Data() =>
        new("--data")
        {
            Description = "One node's data directory, or the log directory in it.",
            HelpName = "folder",
            Required = true,
        };

    /// <summary>The arguments that forward <c>--from</c> or <c>--to</c>; none if it was not given.</summary>
    private static string[] Bound(Option<long?> option, ParseResult parsed) =>
        parsed.GetValue(option) is { } index ? [option.Name, index.ToString(CultureInfo.InvariantCulture)] : [];

    // The folder is passed as a full path, so that a name that starts with a hyphen is not mistaken for an option.
    private static Task<int> RunAsync(CommandContext context, string verb, string folder, string[] more) =>
        NodeTool.RunAsync(context, ["log", verb, Path.GetFullPath(folder), .. more]);
}
