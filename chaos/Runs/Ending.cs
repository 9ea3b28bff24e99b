using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.Indexes;
using RaftCluster.Chaos.Leaderless;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Runs;

/// <summary>
/// Runs the final checks after all faults are healed: the nodes converge, the rows match the responses to the clients
/// and, once the nodes have stopped, their disks match.
/// </summary>
internal sealed class Ending(FaultContext context)
{
    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(60);

    /// <summary>Runs the checks. Violations are reported to the context, or follow from the history.</summary>
    /// <exception cref="HarnessException">A node does not respond as expected.</exception>
    public async Task RunAsync(Load load, Action<string> tell, Func<Func<Task>, Task> attempt)
    {
        tell("waiting for leases to end");
        await attempt(() => AuditAsync(load));
        if (load.HasIndexes)
        {
            tell("verifying indexes");
            (await IndexedTable.VerifyAsync(context.World, _bound)).ForEach(context.Violate);
        }

        tell("comparing replicas");
        await attempt(() => CopyAudit.RunAllAsync(context));
        await attempt(() => CompareNodesAsync(load, tell));
    }

    /// <summary>Compares the nodes' states and the feeds of a load, stops the nodes, and compares their logs.</summary>
    public async Task CompareNodesAsync(Load? load, Action<string> tell)
    {
        tell("comparing nodes");
        if (await ConvergeAsync() is not { } agreed)
        {
            return;
        }

        if (load is not null)
        {
            await FeedsAsync(load, agreed.Revision);
        }

        tell("stopping nodes and reading their logs");
        await StopAsync(agreed.Applied);
    }

    private async Task AuditAsync(Load load)
    {
        using var auditor = new Auditor(context.World);
        if (!await Until.IsAsync(_bound, async () => await auditor.CountAsync(LeaseClient.Prefix) == 0))
        {
            context.Violate(
                new Violation(
                    Promise.LeasesLast,
                    LeaseClient.Prefix,
                    $"no row within {_bound.TotalSeconds} s after the last keep-alive",
                    "some"
                )
            );
        }

        await auditor.ReadAllAsync(load.Counters);
    }

    private async Task<NodeView?> ConvergeAsync()
    {
        var same = await Agreement.AwaitAsync(context.Nodes, _bound, NodeView.Short, CancellationToken.None);
        if (same.Agreed is { } agreed)
        {
            return agreed;
        }

        context.Violate(
            new Violation(
                same.IsReached ? Promise.NodesAreEqual : Promise.NodesRecover,
                "all nodes",
                same.IsReached ? "one state" : $"one applied index within {_bound.TotalSeconds} s of the last healing",
                string.Join(
                    "; ",
                    context.Nodes.Zip(same.Views, (node, view) => $"{node.Id}: {view?.ToString() ?? node.End}")
                )
            )
        );
        return null;
    }

    private async Task FeedsAsync(Load load, long revision)
    {
        if (!await Until.IsAsync(_bound, () => Task.FromResult(load.Feeds.All(feed => feed.Next > revision))))
        {
            context.Violate(
                new Violation(
                    Promise.TheFeedIsTheLog,
                    "consumers",
                    $"every event up to {revision}",
                    string.Join(", ", load.Feeds.Select(feed => feed.Next - 1))
                )
            );
        }

        await load.EndFeedsAsync();
    }

    private async Task StopAsync(long applied)
    {
        using var claim = context.Claim(context.Nodes);
        var ends = await Task.WhenAll(context.Nodes.Select(node => node.StopAsync()));
        foreach (var (node, end) in context.Nodes.Zip(ends).Where(each => each.Second != 0))
        {
            context.Violate(new Violation(Promise.NodesRecover, node.Id, "a clean stop", node.End));
        }

        var copies = await LogReader.ReadAllAsync(context.Program, context.Group, context.Nodes, context.Folder, "end");
        LogCheck.Sound(copies).Concat(LogCheck.Equal(copies, applied)).ToList().ForEach(context.Violate);
    }
}
