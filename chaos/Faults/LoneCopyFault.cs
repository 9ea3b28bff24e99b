using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Faults;

/// <summary>
/// The base class of faults that make a majority depend on one follower's replica, and then kill all nodes. A write
/// that this follower lacks must not have been acknowledged. The follower is the first of the other nodes.
/// </summary>
internal abstract class LoneCopyFault(string name, string what) : NetworkFault(name, what)
{
    /// <inheritdoc/>
    public override bool TakesLong => true;

    /// <inheritdoc/>
    public override async Task RunAsync(FaultContext context, Random chance, TimeSpan hold, FaultReport report)
    {
        if (await context.TakeAsync(Whom.All, chance, report) is not ({ } nodes, { } claim))
        {
            return;
        }

        using (claim)
        {
            var leader = await context.AwaitLeaderAsync() ?? nodes[0];
            await PlayAsync(
                context,
                leader,
                [.. nodes.Where(node => node != leader).OrderBy(_ => chance.Next())],
                report
            );
            await Restart.RunAsync(context, nodes, chance, report);
        }
    }

    /// <summary>Runs the fault, up to killing all nodes.</summary>
    /// <param name="context">The context of the faults.</param>
    /// <param name="leader">The leader.</param>
    /// <param name="others">The others, in any order.</param>
    /// <param name="report">Receives the observations.</param>
    protected abstract Task PlayAsync(
        FaultContext context,
        NodeProcess leader,
        List<NodeProcess> others,
        FaultReport report
    );

    /// <summary>Kills other nodes from the end of the list until a bare majority is left.</summary>
    protected static void KillBeyondMajority(FaultContext context, List<NodeProcess> others)
    {
        foreach (var node in others[^(others.Count + 1 - context.Majority)..])
        {
            node.Kill();
        }
    }
}
