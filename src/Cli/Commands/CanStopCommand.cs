using System.CommandLine;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl node can-stop</c>: whether the cluster can spare a node now.</summary>
internal static class CanStopCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var node = new Argument<string>("node") { Description = "The node." };
        var command = new Command(
            "can-stop",
            "Checks that the quorum and every partition can spare a node now. Exit code: 0 if so, 3 if not."
        )
        {
            node,
        };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                (context, client) => RunAsync(context, client, context.Parsed.GetRequiredValue(node))
            )
        );
        return command;
    }

    private static async Task<int> RunAsync(CommandContext context, RaftClusterClient client, string id)
    {
        var views = await StatusCommand.ViewsAsync(client, context.Nodes, context.QueryTimeout, context.Cancellation);
        var leader = StatusReport.LeaderOf(views.Select(view => view.Status));
        if (leader is not null && leader.Members.All(member => member.Id != id))
        {
            return context.Fail(ExitCodes.NotFound, "no-such-member", $"there is no member {id}");
        }

        if (views.All(view => view.Status is null))
        {
            return context.Fail(ExitCodes.Unavailable, "unreachable", $"no node could be reached: {views[0].Failure}");
        }

        var info = await RedundancyQuery.AskAsync(context, client, views);
        var answer = info?.Members.FirstOrDefault(member => member.Id == id);
        var why = answer is { CanStop: true }
            ? null
            : answer?.Reason
                ?? new(
                    "unknown",
                    info is { Problems: [{ Code: "unknown" } first, ..] }
                        ? first.Detail
                        : "no leader has confirmed the members"
                );
        if (context.Json)
        {
            await context.PrintJsonAsync(
                new StoppableMember(id, CanStop: why is null, why, answer?.Zone),
                CliJson.Readable.StoppableMember
            );
        }
        else if (why is null)
        {
            await context.Terminal.Out.WriteLineAsync($"{id} can be stopped");
        }

        return why is null
            ? ExitCodes.Ok
            : context.Fail(ExitCodes.PreconditionFailed, why.Code, $"{id} can't be stopped now: {why.Detail}");
    }
}
