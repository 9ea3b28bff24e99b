using RaftCluster.Node.Consensus;

namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>One disk, or all of them, hang or are slow. The first node has the highest priority.</summary>
internal sealed class DiskSchedule(CoreCluster cluster, Schedule schedule, Random random)
{
    private int[] All => [.. Enumerable.Range(0, cluster.Network.Nodes)];

    private CoreNode[] Nodes => [.. All.Select(node => cluster.Find(node)!)];

    /// <summary>Too short to cause an election.</summary>
    private TimeSpan SlowSync => cluster.ElectionTimeout * 0.6;

    public async Task RunAsync(int kind)
    {
        await schedule.RequireProgressAsync(All);
        await schedule.RequireAsync(() => Nodes[0].Leads, () => "the preferred node does not lead");
        Func<Task>[] faults = [HangOneAsync, HangAllAsync, SlowLeaderAsync, SlowAllAsync];
        await faults[kind % faults.Length]();
        schedule.Do("quickens", All, node => Nodes[node].SyncTime = TimeSpan.Zero);
        await schedule.HealAsync(All);
        await schedule.RequireProgressAsync(All);
        await schedule.RequireAsync(
            () => Nodes.All(node => node.Core.KnownLeader.Leader?.Id == Nodes[0].Name),
            () => $"not all have returned to the preferred leader: {string.Join("; ", Nodes.Select(Describe))}"
        );
    }

    private async Task HangOneAsync()
    {
        var victim = Nodes[random.Next(2)];
        schedule.Do("hangs the disk of", [victim.Number], _ => victim.IsHung = true);
        await schedule.RequireAsync(
            () => IsWithdrawn(victim) && victim is { Leads: false, Core.KnownLeader.Leader: null },
            () => $"{victim.Name} keeps its clients"
        );
        await schedule.RequireProgressAsync(All);
    }

    private async Task HangAllAsync()
    {
        schedule.Do("hangs the disks of", All, node => Nodes[node].IsHung = true);
        await schedule.RequireAsync(
            () => Nodes.All(node => Has(node, DiskHealth.Stalled)),
            () => "a hung disk is not reported"
        );
        cluster.History.Require(!Nodes.Any(IsWithdrawn), "a node has withdrawn, although no other works");
        await cluster.PassAsync(3);
        cluster.History.Require(Nodes[0].Leads, "the leader has resigned, although no other node could do better");
    }

    private async Task SlowLeaderAsync()
    {
        var victim = Nodes[0];
        schedule.Do("slows the disk of", [0], _ => victim.SyncTime = SlowSync);
        await schedule.RequireAsync(
            () => Has(victim, DiskHealth.Slow) && Nodes[1..].Any(node => node.Leads),
            () => $"the slow node keeps the lead: {Describe(victim)}"
        );
        await schedule.RequireAsync(() => victim.Core.DiskWatch.IsSlow, () => "the slow node keeps its clients");
        var orders = victim.Orders;
        await cluster.PassAsync(6);
        cluster.History.Require(victim.Orders == orders, "its priority has brought the slow node back");
    }

    private async Task SlowAllAsync()
    {
        schedule.Do("slows the disks of", All, node => Nodes[node].SyncTime = SlowSync);
        for (var turn = 0; turn < 10; turn++)
        {
            await cluster.PassAsync(1);
            cluster.History.Require(
                !Nodes.Any(node => Has(node, DiskHealth.Slow)),
                "a disk counts as slower than its equals"
            );
        }
    }

    private static string Describe(CoreNode node) =>
        $"{node.Name} follows {node.Core.KnownLeader.Leader?.Id}, has {node.Orders} orders, "
        + $"{node.Core.DiskWatch.Verdict}, probation {node.Core.DiskWatch.IsOnProbation}";

    private static bool IsWithdrawn(CoreNode node) => node.Core.DiskWatch.Withdrawn.IsCancellationRequested;

    private static bool Has(CoreNode node, DiskHealth health) => node.Core.DiskWatch.Verdict.Health == health;
}
