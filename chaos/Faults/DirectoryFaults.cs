using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Network;

namespace RaftCluster.Chaos.Faults;

/// <summary>Deletes a running node's logs, like a clean-up job. After its repair, it must survive a crash.</summary>
internal sealed class DeletedLogFault(string name, string what) : SoloFault(name, what)
{
    /// <inheritdoc/>
    protected override async Task PlayAsync(
        FaultContext context,
        NodeProcess node,
        Random chance,
        TimeSpan hold,
        FaultReport report
    )
    {
        var (data, quarantined) = (context.Group.DataOf(node), BitRotFault.SetAside(context, node));
        var logs = Array.FindAll<string>(
            [Path.Combine(data, "log"), Path.Combine(data, "leaderless", "log")],
            Directory.Exists
        );
        var last = (await NodeView.OfAsync(node))?.Last;
        var segments = logs.SelectMany(SegmentsOf).ToList();
        segments.ForEach(File.Delete);
        report.TookEffect($"{segments.Count} log segments were deleted");
        await RequireAsync(
            context,
            node,
            "new log segments",
            async () => (await NodeView.OfAsync(node))?.First > last && logs.All(log => SegmentsOf(log).Length > 0)
        );
        await Task.Delay(hold, CancellationToken.None);
        await KillAsync(node);
        await Restart.RunAsync(context, [node], chance, report);
        await RequireAsync(
            context,
            node,
            "a start without a rebuild",
            () => Task.FromResult(BitRotFault.SetAside(context, node).IsSubsetOf(quarantined))
        );

        static string[] SegmentsOf(string log) => Directory.GetFiles(log, "*.log");
    }
}

/// <summary>Starts a node on an empty directory, and then puts the real one in its place, as a mount would.</summary>
internal sealed class LateMountFault(string name, string what) : SoloFault(name, what)
{
    private const int Displaced = 3;

    /// <inheritdoc/>
    protected override async Task PlayAsync(
        FaultContext context,
        NodeProcess node,
        Random chance,
        TimeSpan hold,
        FaultReport report
    )
    {
        var data = context.Group.DataOf(node);
        var (volume, covered) = ($"{data}.volume", $"{data}.covered");
        await KillAsync(node);
        var before = await ListAsync();
        Directory.Move(data, volume);

        // A partitioned node acknowledges nothing into the empty directory, so no write may be lost.
        var ways = context.Network.Ways((from, to) => from == node.Id || to == node.Id);
        await using (await NetworkCut.BeginAsync(context.Network, ways))
        {
            await Restart.RunAsync(context, [node], chance, report);
            await context.HoldAsync(hold);
            Directory.Move(data, covered);
            Directory.Move(volume, data);
            await RequireExitAsync(context, node, Displaced);
            await context.Network.ResetAsync(ways);
        }

        report.TookEffect(node.End);
        await RequireAsync(context, node, "unchanged files on the volume", async () => await ListAsync() == before);
        Directory.Delete(covered, recursive: true);
        await Tool.RunAsync("sync", "-f", data);
        await Restart.RunAsync(context, [node], chance, report);

        Task<string> ListAsync() => Tool.ReadAsync("ls", "-lAR", "--full-time", data);
    }
}

/// <summary>Starts a copy of a running member at other addresses. The copy must exit, and the member go on.</summary>
internal sealed class CloneFault(string name, string what) : SoloFault(name, what)
{
    private const int Duplicate = 10;

    /// <inheritdoc/>
    public override string? WhyNotIn(NetworkKind network) =>
        network == NetworkKind.Namespaces ? "it requires --network proxies" : null;

    /// <inheritdoc/>
    protected override async Task PlayAsync(
        FaultContext context,
        NodeProcess node,
        Random chance,
        TimeSpan hold,
        FaultReport report
    )
    {
        var copy = Path.Combine(context.Folder, $"{node.Id}-clone");
        await KillAsync(node);
        await Tool.RunAsync("cp", "-a", context.Group.DataOf(node), copy);
        await Restart.RunAsync(context, [node], chance, report);
        await Restart.AwaitRebuiltAsync(context, node);
        await using var clone = node.Clone(copy);
        clone.Start();
        await RequireExitAsync(context, clone, Duplicate);
        report.TookEffect($"the clone had {clone.End}");
        await Restart.AwaitRebuiltAsync(context, node);
        Directory.Delete(copy, recursive: true);
    }
}
