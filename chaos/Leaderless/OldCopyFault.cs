using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.History;

namespace RaftCluster.Chaos.Leaderless;

/// <summary>
/// Copies a node's folder of the tables without a leader, and deletes some of its rows. The node then restarts on the
/// stale copy, either at once or after the tombstones are purged.
/// </summary>
/// <param name="name">Its name.</param>
/// <param name="what">What it does.</param>
/// <param name="isWhole">Whether the log, the vote and the other rows are rolled back too, as by a snapshot.</param>
internal sealed class OldCopyFault(string name, string what, bool isWhole = false) : Fault(name, what)
{
    private const int Rows = 8;

    /// <summary>Long enough for several sweeps.</summary>
    private static readonly TimeSpan _forgotten = TimeSpan.FromSeconds(12);
    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(90);

    /// <inheritdoc/>
    public override bool TakesLong => true;

    /// <inheritdoc/>
    public override int LeastNodes => 3;

    /// <inheritdoc/>
    public override async Task RunAsync(FaultContext context, Random chance, TimeSpan hold, FaultReport report)
    {
        var node = context.Nodes[chance.Next(context.Nodes.Count)];
        var replicas = Path.Combine(context.Group.DataOf(node), "leaderless");
        var folder = isWhole ? context.Group.DataOf(node) : replicas;

        // Claim all nodes, because only those that remember a later state can detect the old folder.
        using var claim = context.Claim(context.Nodes);
        if (claim is null || context.Rotten is not null || !Directory.Exists(replicas))
        {
            report.Skip("a node is in another fault's hands, a disk can't be trusted, or there is no such folder");
            return;
        }

        report.Meets(node.Id);
        var old = Path.Combine(context.Folder, $"{node.Id}.old-copy");
        var writers = Enumerable
            .Range(0, Rows)
            .Select(_ => new Witness(context.World, Workload.Deleted, node))
            .ToList();
        await Task.WhenAll(writers.Select(writer => writer.WriteAsync("w=all")));
        await KillAsync(node);
        await Tool.RunAsync("cp", "-a", folder, old);
        await Restart.RunAsync(context, [node], chance, report);
        await Task.WhenAll(writers.Select(writer => Until.IsAsync(_forgotten, writer.DeleteAsync)));
        await context.HoldAsync(chance.Next(2) == 0 ? hold : _forgotten);

        await KillAsync(node);
        if (!isWhole || await OldFolderFault.CommitsWithoutAsync(context, node))
        {
            Directory.Delete(folder, recursive: true);
            await Tool.RunAsync("mv", old, folder);
            await Tool.RunAsync("sync", "-f", folder);
            report.TookEffect($"{node.Id} started on an old copy of its {(isWhole ? "disk" : "replicas")}");
        }
        else
        {
            Directory.Delete(old, recursive: true);
            report.Skip("the others committed nothing by themselves");
        }

        node.Start();
        if (!await Until.IsAsync(_bound, () => IsBackAsync(context, node)))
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

        await Task.WhenAll(writers.Select(writer => writer.ReadAsync(CopyClient.FromAll)));
        writers.ForEach(writer => writer.Dispose());
    }

    /// <summary>
    /// Restarts a node that exited because of its old folder, and checks whether it has been refilled.
    /// </summary>
    private static async Task<bool> IsBackAsync(FaultContext context, NodeProcess node)
    {
        if (node.ExitCode == FailStops.Corrupt)
        {
            node.Start();
        }

        // The first request waits until the node has met another one.
        return await PlacementCalls.GetAsync(node, Workload.Deleted, "rows?limit=1") is not null
            && await CopyAudit.IsCompleteAsync(context.World, node)
            && await PlacementCalls.SendAsync(node, "GET", "/readyz") is { Status: 200 };
    }

    private static Task KillAsync(NodeProcess node)
    {
        node.Kill();
        return node.GoneAsync();
    }
}
