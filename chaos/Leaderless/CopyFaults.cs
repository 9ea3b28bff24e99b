using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Network;

namespace RaftCluster.Chaos.Leaderless;

/// <summary>
/// Wipes a node's data folder, or only its replicas of the tables without a leader. The node is isolated at first when
/// it restarts.
/// </summary>
internal sealed class LostDiskFault(string name, string what, bool isWhole) : NetworkFault(name, what)
{
    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(90);

    /// <inheritdoc/>
    public override bool TakesLong => true;

    /// <inheritdoc/>
    public override int LeastNodes => 3;

    /// <inheritdoc/>
    public override async Task RunAsync(FaultContext context, Random chance, TimeSpan hold, FaultReport report)
    {
        // Always the node that gets bit rot: it may detect the damage at any time, and losing two disks of three loses
        // writes.
        var node = context.Rotten ?? context.Nodes[chance.Next(context.Nodes.Count)];
        var copy = Path.Combine(context.Group.DataOf(node), "leaderless");
        using var claim = context.Claim(node);
        if (claim is null || !Directory.Exists(copy))
        {
            report.Skip($"{node.Id} is in another fault's hands, or has no copy");
            return;
        }

        report.Meets(node.Id);
        using var reader = new Witness(context.World, Workload.AllOne, node);
        using var writer = new Witness(context.World, Workload.Recorded, node);
        await Task.WhenAll(reader.WriteAsync("w=all"), writer.WriteAsync("w=majority"));
        node.Kill();
        await node.GoneAsync();
        Directory.Delete(isWhole ? context.Group.DataOf(node) : copy, recursive: true);
        report.TookEffect($"{node.Id} lost {(isWhole ? "its data folder" : "its copy")}");
        var ways = context.Network.Ways((from, to) => !isWhole && (from == node.Id || to == node.Id));
        await using (await NetworkCut.BeginAsync(context.Network, ways))
        {
            await Restart.RunAsync(context, [node], chance, report);
            // These find their connections closed.
            await Task.WhenAll(reader.ReadAsync("r=1"), writer.ReadAsync("r=1"));

            // The empty replica must neither deny the one row, nor claim to have seen the other's version.
            await Task.WhenAll(reader.ReadAsync("r=1"), writer.WriteAsync(CopyClient.ToOne), context.HoldAsync(hold));
        }

        await AwaitFilledAsync(context, node, chance, report);
    }

    /// <summary>Waits until a node's lost replica is refilled, so that no other fault destroys a second one.</summary>
    public static async Task AwaitFilledAsync(FaultContext context, NodeProcess node, Random chance, FaultReport report)
    {
        if (!await Until.IsAsync(_bound, () => IsBackAsync(context, node, chance, report)))
        {
            context.Violate(
                new Violation(
                    Promise.CopiesConverge,
                    node.Id,
                    $"a copy that is filled within {_bound.TotalSeconds} s",
                    node.End
                )
            );
        }
    }

    private static async Task<bool> IsBackAsync(
        FaultContext context,
        NodeProcess node,
        Random chance,
        FaultReport report
    )
    {
        if (node == context.Rotten && node.ExitCode == FailStops.Corrupt)
        {
            await Restart.RunAsync(context, [node], chance, report);
        }

        return await CopyAudit.IsCompleteAsync(context.World, node);
    }
}

/// <summary>
/// Delays the frames in flight between all nodes until the rows in them are deleted and their tombstones purged.
/// </summary>
internal sealed class LateCopyFault(string name, string what) : NetworkFault(name, what)
{
    /// <summary>Long enough for several sweeps.</summary>
    private static readonly TimeSpan _forgotten = TimeSpan.FromSeconds(12);

    /// <inheritdoc/>
    public override bool TakesLong => true;

    /// <inheritdoc/>
    public override int LeastNodes => 2;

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

        // They write without pause, so that the delayed frames contain their rows.
        var writers = context
            .Nodes.Concat(context.Nodes)
            .Select(node => new Witness(context.World, Workload.Deleted, node))
            .ToList();
        using var end = new CancellationTokenSource(TimeSpan.FromSeconds(1));
        var writing = Task.WhenAll(writers.Select(writer => writer.RunAsync(end.Token)));
        await context.HoldAsync(TimeSpan.FromSeconds(0.5));
        var held = context
            .Network.Ways((_, _) => true)
            .SelectMany(way => ((DoorNetwork)context.Network).Hold(way.From, way.To))
            .ToList();
        await writing;
        await Task.WhenAll(writers.Select(writer => Until.IsAsync(_forgotten, writer.DeleteAsync)));
        writers.ForEach(writer => writer.Dispose());
        await context.HoldAsync(_forgotten);
        held.ForEach(passage => passage.LetGo());
        if (held.Sum(passage => passage.HeldBytes) is > 0 and var bytes)
        {
            report.TookEffect(
                $"{bytes} bytes on {held.Count} connections were held for over {_forgotten.TotalSeconds} s"
            );
        }
    }
}

/// <summary>
/// Makes a node miss a write to all replicas while it is down. It restarts isolated, and that row is read from it.
/// </summary>
internal sealed class StaleCopyFault(string name, string what) : NetworkFault(name, what)
{
    /// <inheritdoc/>
    public override int LeastNodes => 3;

    /// <inheritdoc/>
    public override async Task RunAsync(FaultContext context, Random chance, TimeSpan hold, FaultReport report)
    {
        var nodes = context.Free().OrderBy(_ => chance.Next()).ToList();
        using var claim = nodes.Count < 2 ? null : context.Claim(nodes[0]);
        if (claim is null || !context.UsesLeaderless)
        {
            report.Skip("too few nodes are free, or nobody uses a table without a leader");
            return;
        }

        var node = nodes[0];
        report.Meets(node.Id);
        node.Kill();
        await node.GoneAsync();
        using var writer = new Witness(context.World, Workload.AllOne, nodes[1]);
        using var reader = new Witness(context.World, Workload.AllOne, node) { Row = writer.Row };
        await writer.WriteAsync("w=all");
        report.TookEffect($"{node.Id} missed a write");
        var ways = context.Network.Ways((from, to) => from == node.Id || to == node.Id);
        await using (await NetworkCut.BeginAsync(context.Network, ways))
        {
            await Restart.RunAsync(context, [node], chance, report);
            await Task.WhenAll(reader.ReadAsync("r=1"), context.HoldAsync(hold));
        }
    }
}
