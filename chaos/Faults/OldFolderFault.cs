using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Faults;

/// <summary>
/// Copies a node's data folder and lets the node continue. Later the node is restarted on the stale copy, without being
/// notified.
/// </summary>
/// <param name="name">Its name.</param>
/// <param name="what">What it does.</param>
internal sealed class OldFolderFault(string name, string what) : Fault(name, what)
{
    private const string Replicas = "leaderless";

    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(60);

    /// <inheritdoc/>
    public override bool TakesLong => true;

    /// <inheritdoc/>
    public override int LeastNodes => 3;

    /// <inheritdoc/>
    public override async Task RunAsync(FaultContext context, Random chance, TimeSpan hold, FaultReport report)
    {
        if (await context.TakeAsync(Whom.All, chance, report) is not ({ } nodes, { } claim))
        {
            return;
        }

        using var claimed = claim;
        if (context.Rotten is not null)
        {
            report.Skip("a disk can't be trusted already, and two of three lose writes");
            return;
        }

        var node = nodes[chance.Next(nodes.Count)];
        var (data, copy) = (context.Group.DataOf(node), Path.Combine(context.Folder, $"{node.Id}.old"));
        report.Meets(node.Id);
        await KillAsync(node);
        await Tool.RunAsync("cp", "-a", data, copy);
        await Restart.RunAsync(context, [node], chance, report);
        await Restart.AwaitRebuiltAsync(context, node);
        await context.HoldAsync(hold);
        await KillAsync(node);

        // A write that is only on this node and a minority of the others is lost with a rolled-back disk, as with a
        // lost one.
        if (await CommitsWithoutAsync(context, node))
        {
            await SetBackAsync(data, copy);
            report.TookEffect($"{node.Id} started on an old copy of its folder");
        }
        else
        {
            report.Skip("the others committed nothing by themselves");
        }

        Directory.Delete(copy, recursive: true);
        await Restart.RunAsync(context, [node], chance, report);
        await Restart.AwaitRebuiltAsync(context, node);
    }

    private static Task KillAsync(NodeProcess node)
    {
        node.Kill();
        return node.GoneAsync();
    }

    /// <summary>Waits until an entry is applied that no log had when the node ended.</summary>
    public static async Task<bool> CommitsWithoutAsync(FaultContext context, NodeProcess node)
    {
        var others = context.Nodes.Where(other => other != node).ToList();
        Task<NodeView?[]> LookAsync() => Task.WhenAll(others.Select(other => NodeView.OfAsync(other, NodeView.Short)));

        var before = await LookAsync();
        return before.All(view => view is not null)
            && before.Max(view => view!.Last) is var last
            && await Until.IsAsync(_bound, async () => (await LookAsync()).Any(view => view?.Applied > last));
    }

    private static async Task SetBackAsync(string data, string copy)
    {
        static bool IsSetBack(string entry) => !Path.GetFileName(entry).StartsWith(Replicas, StringComparison.Ordinal);

        await Tool.RunAsync("rm", ["-rf", .. Directory.GetFileSystemEntries(data).Where(IsSetBack)]);
        await Tool.RunAsync("cp", ["-a", .. Directory.GetFileSystemEntries(copy).Where(IsSetBack), data]);

        // The copy must survive a cut of the power, as the folder did.
        await Tool.RunAsync("sync", "-f", data);
    }
}
