using System.CommandLine;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl leader</c>: shows the leader, or transfers leadership.</summary>
internal static class LeaderCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var to = new Argument<string?>("node")
        {
            Description = "The next leader. Default: the node with the longest log.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var transfer = new Command(
            "transfer",
            "Transfers the leadership to another node. Writes wait for some milliseconds, and none is lost."
        )
        {
            to,
        };
        transfer.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                    await ShowAsync(
                        context,
                        await client.TransferLeadershipAsync(context.Parsed.GetValue(to), context.Cancellation)
                    )
            )
        );
        var show = new Command("show", "Shows the leader, as the first node that responds knows it.");
        show.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var status = await client.GetStatusAsync(context.Cancellation);
                    return status.Leader is { } leader
                        ? await ShowAsync(context, leader)
                        : context.Fail(
                            ExitCodes.Unavailable,
                            "no-leader",
                            $"{status.Node} reports no leader",
                            "A majority of the members must run and reach each other; with --failover manual, "
                                + "'raftctl failover' elects a leader."
                        );
                }
            )
        );
        return new Command("leader", "Shows the leader, or transfers the leadership.") { transfer, show };
    }

    internal static async Task<int> ShowAsync(CommandContext context, LeaderInfo? leader)
    {
        var sentence = leader is null ? "nobody leads" : $"{leader.Id} leads";
        await context.PrintAsync(
            new LeaderLine(leader?.Id, leader?.Url?.GetLeftPart(UriPartial.Authority)),
            CliJson.Readable.LeaderLine,
            sentence
        );
        return ExitCodes.Ok;
    }
}

/// <summary>
/// The JSON output that names the leader. Only <c>raftctl node</c> adds the node that it has drained or undrained.
/// </summary>
internal sealed record LeaderLine(string? Leader, string? Url, string? Node = null, bool? Drained = null);
