using System.CommandLine;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl rolling-restart</c>: every node is restarted, one after the other, while the cluster serves.
/// </summary>
internal static class RollingRestartCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var exec = new Option<string?>("--exec")
        {
            Description =
                "The shell command that restarts a node. It may use {node}, {host} and {pid}. Without "
                + "it, restart each node when prompted.",
            HelpName = "command",
        };
        var within = new Option<TimeSpan>("--within")
        {
            Description = "How long a node may take until it is back and has caught up, such as 10m.",
            HelpName = "time",
            CustomParser = Durations.Parse,
            DefaultValueFactory = _ => TimeSpan.FromMinutes(5),
        };
        var skip = new Option<string[]>("--skip")
        {
            Description = "Nodes not to restart, such as n1,n2. Use it to resume an interrupted rolling restart.",
            HelpName = "nodes",
            CustomParser = static result =>
                [
                    .. result.Tokens.SelectMany(token =>
                        token.Value.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
                    ),
                ],
            DefaultValueFactory = _ => [],
        };
        var yes = new Option<bool>("--yes")
        {
            Description = "Starts the restart. Without it, raftctl shows the order and does nothing.",
        };
        var command = new Command(
            "rolling-restart",
            "Restarts the nodes one after the other, the leader last. It drains each node, restarts it, "
                + "and waits until it is back.\n"
                + "It stops at the first error. docs/operate/upgrade.md has the whole procedure."
        )
        {
            exec,
            within,
            skip,
            yes,
        };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                (context, client) =>
                    new RollingRestart(
                        context,
                        client,
                        context.Parsed.GetValue(exec),
                        context.Parsed.GetValue(within),
                        context.Parsed.GetValue(skip) ?? []
                    ).RunAsync(context.Parsed.GetValue(yes))
            )
        );
        return command;
    }
}
