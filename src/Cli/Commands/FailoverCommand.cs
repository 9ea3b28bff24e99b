using System.CommandLine;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl failover</c>: makes a node start an election when there is no leader, as is needed with <c>--failover
/// manual</c>.
/// </summary>
internal static class FailoverCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var to = new Option<string?>("--to")
        {
            Description = "The next leader. Default: the reachable node with the longest log.",
            HelpName = "node",
        };
        var command = new Command(
            "failover",
            "Makes a node the leader if there is none. It never replaces a running leader."
        )
        {
            to,
        };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var views = await Task.WhenAll(
                        context.Nodes.Select(at =>
                            NodeView.QueryAsync(client, at, context.QueryTimeout, context.Cancellation)
                        )
                    );
                    var node = context.Parsed.GetValue(to) ?? BestCandidate(views);
                    if (node is null)
                    {
                        return context.Fail(
                            ExitCodes.Unavailable,
                            "unreachable",
                            "no node could be reached, except ones that are drained or being rebuilt",
                            NodeView.UnreachableHint(views)
                        );
                    }

                    // The leader that is to be replaced may accept the order, and then wait for its disk.
                    var endpoints = views
                        .OrderBy(view => view.Status?.Node != node)
                        .ThenBy(view => view.Status is null or { DiskHealth: "stalled" })
                        .Select(view => view.Url);
                    using var direct = new RaftClusterClient(
                        context.ClientOptions! with
                        {
                            Endpoints = [.. endpoints],
                        }
                    );
                    return await LeaderCommand.ShowAsync(
                        context,
                        await direct.FailOverAsync(node, context.Cancellation)
                    );
                }
            )
        );
        return command;
    }

    /// <summary>
    /// Returns the node most likely to win. The voters decide by their own logs, so a wrong guess does no harm.
    /// </summary>
    /// <returns>Null if no node responds that is not drained, stalled or being rebuilt.</returns>
    private static string? BestCandidate(NodeView[] views)
    {
        // If no node reported its status and one denied access, report the denial.
        if (
            views.All(view => view.Status is null)
            && views.FirstOrDefault(view => view.Denied is not null) is { Denied: { } denied }
        )
        {
            throw denied;
        }

        return views
            .Select(view => view.Status)
            .Where(status => status is { Drained: false, Rebuilding: null, DiskHealth: not "stalled" })
            .OrderByDescending(status => status!.LastIndex)
            .ThenBy(status => status!.Node, StringComparer.Ordinal)
            .FirstOrDefault()
            ?.Node;
    }
}
