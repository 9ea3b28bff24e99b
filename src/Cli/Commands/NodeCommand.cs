using System.CommandLine;

namespace RaftCluster.Cli;

/// <summary><c>raftctl node</c>: checks that a node can be stopped, drains it, and undrains it.</summary>
internal static class NodeCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals) =>
        new("node", "Prepares a node for maintenance.")
        {
            CanStopCommand.Create(terminal, globals),
            CreateSubcommand(
                terminal,
                globals,
                "drain",
                "Makes a node lead only if no other can, even after a restart. It still votes and replicates.",
                drained: true
            ),
            CreateSubcommand(terminal, globals, "undrain", "Lets a drained node lead again.", drained: false),
        };

    /// <summary>Builds <c>drain</c> or <c>undrain</c>. Both print the node's new state, and who leads now.</summary>
    private static Command CreateSubcommand(
        Terminal terminal,
        GlobalOptions globals,
        string name,
        string description,
        bool drained
    )
    {
        var node = new Argument<string>("node") { Description = "The node." };
        var command = new Command(name, description) { node };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var id = context.Parsed.GetRequiredValue(node);
                    var leader = await client.DrainAsync(id, drained, context.Cancellation);
                    await context.PrintAsync(
                        new LeaderLine(leader?.Id, leader?.Url?.GetLeftPart(UriPartial.Authority), id, drained),
                        CliJson.Readable.LeaderLine,
                        $"{id} is {(drained ? "drained" : "no longer drained")}; "
                            + $"{(leader is null ? "nobody leads" : $"{leader.Id} leads")}"
                    );
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }
}
