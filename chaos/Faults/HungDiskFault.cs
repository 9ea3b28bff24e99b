using System.Diagnostics;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Faults;

/// <summary>
/// Makes a node's disk calls hang. While the others go on, it must stop naming a leader, which sends its clients away.
/// </summary>
internal sealed class HungDiskFault(string name, string what, DiskCalls calls) : Fault(name, what)
{
    /// <summary>A node needs a second or two. The rest is for a busy machine.</summary>
    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(20);

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(500);

    /// <inheritdoc/>
    public override bool NeedsShim => true;

    /// <inheritdoc/>
    public override int LeastNodes => 3;

    /// <inheritdoc/>
    public override async Task RunAsync(FaultContext context, Random chance, TimeSpan hold, FaultReport report)
    {
        if (await context.TakeOneAsync(chance, report) is not ({ } node, { } claim))
        {
            return;
        }

        using (claim)
        {
            var before = NodeShim.HungCalls(context.Folder, node.Id);
            try
            {
                NodeShim.Hang(context.Folder, node.Id, calls);
                await AwaitWithdrawalAsync(context, node);
                await context.HoldAsync(hold);
            }
            finally
            {
                NodeShim.Hang(context.Folder, node.Id, DiskCalls.None);
            }

            if (NodeShim.HungCalls(context.Folder, node.Id) - before is > 0 and var hung)
            {
                report.TookEffect($"{hung} calls hung");
            }
        }
    }

    /// <summary>Nothing is required while a node is down or another fault is active: no majority may work.</summary>
    private static async Task AwaitWithdrawalAsync(FaultContext context, NodeProcess node)
    {
        var clock = Stopwatch.StartNew();
        while (!context.Stop.IsCancellationRequested && context.Free().Count == context.Nodes.Count - 1)
        {
            if (await NodeView.OfAsync(node) is not { Leader: not null } view)
            {
                return;
            }

            if (context.ActiveFaults > 1)
            {
                clock.Restart();
            }
            else if (clock.Elapsed > _timeLimit + context.ExtraTime)
            {
                context.Violate(
                    new Violation(
                        Promise.NodesFailStop,
                        node.Id,
                        "a node that names no leader while its disk hangs",
                        $"{view}, naming {view.Leader} after {clock.Elapsed.TotalSeconds:0} s"
                    )
                );
                return;
            }

            await context.HoldAsync(_pause);
        }
    }
}
