using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>Fetches the nodes' answer to whether a member may be stopped, for all commands that use it.</summary>
internal static class RedundancyQuery
{
    /// <summary>How long a node may wait for unresponsive members, in addition to the usual timeout.</summary>
    private static readonly TimeSpan _surveyTime = TimeSpan.FromSeconds(2);

    /// <summary>Asks the nodes that have responded, the leader first.</summary>
    internal static Task<RedundancyInfo?> AskAsync(
        CommandContext context,
        RaftClusterClient client,
        IEnumerable<NodeView> views
    ) =>
        AskAsync(
            context,
            client,
            views
                .Where(view => view.Status is not null)
                .OrderBy(view => view.Status!.Role != "leader")
                .Select(view => view.Url)
        );

    /// <summary>Asks one node after the other, until one answers. If none does, that is the problem.</summary>
    /// <returns>Null if there is no node to ask.</returns>
    internal static async Task<RedundancyInfo?> AskAsync(
        CommandContext context,
        RaftClusterClient client,
        IEnumerable<Uri> nodes
    )
    {
        RedundancyInfo? failure = null;
        foreach (var node in nodes)
        {
            try
            {
                return await client.GetRedundancyAsync(node, context.QueryTimeout + _surveyTime, context.Cancellation);
            }
            catch (RaftClusterException failed)
            {
                var unknown = new RedundancyIssue(
                    "unknown",
                    $"no node has reported the redundancy: {RootCause.Of(failed)}"
                );
                failure ??= new RedundancyInfo(Redundant: false, Degraded: true, [unknown], Members: []);
            }
        }

        return failure;
    }

    /// <summary>Says on standard error what the cluster lacks. Other output shows a missing leader or node.</summary>
    internal static async Task WarnAsync(CommandContext context, RedundancyInfo? info)
    {
        if (info is { Degraded: true, Problems: [{ Code: not "unknown" } first, ..] })
        {
            await context.Terminal.Error.WriteLineAsync(
                $"raftctl: redundancy is reduced: {RowText.Printable(first.Detail)}. "
                    + "Stop no other node unless 'raftctl node can-stop' allows it."
            );
        }
    }
}
