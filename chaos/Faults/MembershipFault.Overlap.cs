using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Faults;

/// <content>Concurrent membership changes, which only the cluster's own rules serialize.</content>
internal sealed partial class MembershipFault
{
    /// <summary>
    /// A voter loses its disk. At once another voter's demotion is requested, and a new node may join. As soon as the
    /// demotion is done, the first voter restarts. If it had not been rebuilt by then, no leader could be elected
    /// again.
    /// </summary>
    private static async Task OverlapAsync(FaultContext context, Random chance, NodeProcess spare, FaultReport report)
    {
        if (await context.TakeAsync(Whom.All, chance, report) is not ({ } nodes, { } claim))
        {
            return;
        }

        using var claimed = claim;

        // Always the node that gets bit rot: losing two disks of three loses writes.
        var order = nodes.OrderBy(node => node == context.Rotten ? -1 : chance.Next()).ToList();
        var (wiped, demoted) = (order[0], order[1]);
        report.Meets(wiped.Id, spare.Id);
        wiped.Kill();
        await wiped.GoneAsync();
        Directory.Delete(context.Group.DataOf(wiped), recursive: true);
        await Restart.RunAsync(context, [wiped], chance, report);

        var joining = chance.Next(2) == 0 ? JoinAsync(context, spare, new Random(chance.Next())) : null;
        if (await ChangeAsync(context, chance, demoted, "learner"))
        {
            wiped.Kill();
            await wiped.GoneAsync();
            await Restart.RunAsync(context, [wiped], chance, report);
            report.TookEffect($"{demoted.Id} lost its vote beside the rebuild of {wiped.Id}, which restarted then");
        }

        await Restart.AwaitRebuiltAsync(context, wiped);
        var promoting = ChangeAsync(context, new Random(chance.Next()), demoted, "voter");
        if (joining is not null)
        {
            await joining;
            await RemoveAsync(context, chance, spare);
            report.Say($"{spare.Id} joined and left meanwhile");
        }

        await promoting;
    }
}
