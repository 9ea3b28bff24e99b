using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Faults;

/// <summary>Restarts nodes after a fault, and waits for them.</summary>
internal static class Restart
{
    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(60);

    /// <summary>
    /// Starts the nodes and waits until each responds. If the entire cluster is down, only a majority is started at
    /// first.
    /// </summary>
    public static async Task RunAsync(
        FaultContext context,
        IReadOnlyList<NodeProcess> nodes,
        Random chance,
        FaultReport report
    )
    {
        var order = nodes.OrderBy(_ => chance.Next()).ToList();
        var first = nodes.Count == context.Nodes.Count ? order.Take(context.Majority).ToList() : order;
        await StartAsync(context, first);
        if (first.Count < order.Count)
        {
            report.Say($"{string.Join(' ', first.Select(node => node.Id))} back first");

            // Entries that only the remaining nodes have must be replaced by what the majority writes now.
            var acknowledged = context.Journal.Acknowledged;
            _ =
                await Until.HasAsync(
                    _bound + context.ExtraTime,
                    () => Task.FromResult(context.Journal.Acknowledged > acknowledged + 20 ? context : null),
                    CancellationToken.None
                ) ?? Fail(context, first, "successful writes with a majority");
            await StartAsync(context, [.. order.Except(first)]);
        }
    }

    /// <summary>
    /// Waits until a node that lost its folder is rebuilt. Until then it does not count towards a majority.
    /// </summary>
    public static async Task AwaitRebuiltAsync(FaultContext context, NodeProcess node)
    {
        async Task<bool> IsRebuiltAsync()
        {
            StartIfRotten(context, node);
            try
            {
                using var connection = new HttpConnection(node.Http, NodeView.Short);
                return (await connection.SendAsync("GET", "/readyz", body: null)).Status == 200;
            }
            catch (Exception silent) when (silent is IOException or NotSentException or TimeoutException)
            {
                return false;
            }
        }

        if (!await Until.IsAsync(_bound + context.ExtraTime, IsRebuiltAsync))
        {
            _ = Fail(context, [node], "a node that is rebuilt after it lost its data directory");
        }
    }

    private static async Task StartAsync(FaultContext context, IReadOnlyList<NodeProcess> nodes)
    {
        foreach (var node in nodes)
        {
            node.Start();
        }

        foreach (var node in nodes)
        {
            _ =
                await Until.HasAsync(
                    _bound + context.ExtraTime,
                    async () =>
                    {
                        StartIfRotten(context, node);
                        return node.IsUp ? await NodeView.OfAsync(node, NodeView.Short) : null;
                    },
                    CancellationToken.None
                ) ?? (object)Fail(context, [node], "a node that answers");
        }
    }

    private static void StartIfRotten(FaultContext context, NodeProcess node)
    {
        if (!node.IsUp && node == context.Rotten && node.ExitCode == FailStops.Corrupt)
        {
            // It detected the bit rot and recorded that. The next start rebuilds it.
            node.Start();
        }
    }

    private static FaultContext Fail(FaultContext context, IReadOnlyList<NodeProcess> nodes, string what)
    {
        context.Violate(
            new Violation(
                Promise.NodesRecover,
                string.Join(' ', nodes.Select(node => node.Id)),
                $"{what}, within {(_bound + context.ExtraTime).TotalSeconds} s of a restart",
                NodeProcess.Ends(nodes)
            )
        );
        return context;
    }
}
