using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Network;

namespace RaftCluster.Chaos.Leaderless;

/// <summary>
/// Lets a write reach only one replica. It then reads a majority with that replica and a majority without it. The
/// second read must not be older than the first.
/// </summary>
internal sealed class PartialWriteFault(string name, string what) : NetworkFault(name, what)
{
    /// <inheritdoc/>
    public override int LeastNodes => 3;

    /// <inheritdoc/>
    public override string? WhyNotIn(NetworkKind network) =>
        network == NetworkKind.Namespaces ? Weathers.OnlyProxies : null;

    /// <inheritdoc/>
    public override async Task RunAsync(FaultContext context, Random chance, TimeSpan hold, FaultReport report)
    {
        if (!context.UsesLeaderless)
        {
            report.Skip("nobody uses a table without a leader");
            return;
        }

        var row = $"{Workload.Copied}-partial-{context.World.NewProcess()}";
        var nodes = context.Nodes.OrderBy(_ => chance.Next()).ToList();
        if (context.World.IsPlaced)
        {
            var holders = await PlacementCalls.HoldersAsync(nodes[0], Workload.Copied, row);
            nodes.RemoveAll(node => !holders.Contains(node.Id));
        }

        if (nodes.Count < LeastNodes)
        {
            report.Skip("the holders of the row are not known");
            return;
        }

        var majority = (nodes.Count / 2) + 1;
        report.Meets(nodes.Select(node => node.Id));
        using var writer = new Witness(context.World, Workload.Copied, nodes[0]) { Row = row };

        // Its own requests are held up. It still responds to the others, on their connections.
        var held = nodes[1..].SelectMany(other => ((DoorNetwork)context.Network).Hold(nodes[0].Id, other.Id)).ToList();
        try
        {
            await writer.WriteAsync(CopyClient.ToOne);
            var first = await ReadAmongAsync(context, nodes[..majority], row);
            var second = await ReadAmongAsync(context, nodes[^majority..], row);
            if (first.Result is not null && second.Outcome == Outcome.Ok)
            {
                report.TookEffect($"a write to {nodes[0].Id} alone was read from two majorities");
            }
        }
        finally
        {
            held.ForEach(passage => passage.LetGo());
        }
    }

    private static async Task<Operation> ReadAmongAsync(FaultContext context, List<NodeProcess> majority, string row)
    {
        using var reader = new Witness(context.World, Workload.Copied, majority[^1]) { Row = row };
        var ways = context.Network.Ways(
            (from, to) => from == majority[^1].Id && !majority.Exists(node => node.Id == to)
        );
        await using (await NetworkCut.BeginAsync(context.Network, ways))
        {
            return await reader.ReadAsync("r=majority");
        }
    }
}
