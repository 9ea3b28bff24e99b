using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Network;

namespace RaftCluster.Chaos.Faults;

/// <summary>
/// Isolates the leader only until another node is elected, so that its last entry is replaced while the callers still
/// wait for it. In a longer partition they would have timed out by then.
/// </summary>
internal sealed class DeposedLeaderFault(string name, string what) : NetworkFault(name, what)
{
    /// <inheritdoc/>
    public override int LeastNodes => 3;

    /// <inheritdoc/>
    public override async Task RunAsync(FaultContext context, Random chance, TimeSpan hold, FaultReport report)
    {
        if (await context.AwaitLeaderAsync() is not { } leader)
        {
            report.Skip("nobody leads");
            return;
        }

        report.Meets(leader.Id);
        var ways = context.Network.Ways((from, to) => from == leader.Id || to == leader.Id);
        await using (await NetworkCut.BeginAsync(context.Network, ways))
        {
            if (await Until.IsAsync(hold, async () => await context.LeaderAsync() is { } next && next != leader))
            {
                report.TookEffect($"{leader.Id} was cut off until another node led");
            }

            // Otherwise its last entry would arrive late, and it would wait for the old connections.
            await context.Network.ResetAsync(ways);
        }
    }
}
