using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Faults;

/// <content>Changes that only the cluster's own rules keep apart.</content>
internal sealed partial class MembershipFault
{
    /// <summary>
    /// A voter loses its disk. At once another one is asked to give up its vote, and perhaps a fresh node joins. As
    /// soon as the vote is gone, the first one restarts: had it not been rebuilt by then, nobody would lead again.
    /// </summary>
    private static async Task OverlapAsync(FaultContext context, Random chance, NodeProcess spare, FaultReport report)
    {
        if (await context.TakeAsync(Whom.All, chance, report) is not ({ } nodes, { } claim))
        {
            return;
        }

        using var claimed = claim;

        // Always the node whose bits turn: two lost disks of three lose writes.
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
