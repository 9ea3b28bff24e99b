using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Consensus.Simulation;

internal sealed partial class CoreCluster
{
    private TimeSpan? ReplaceAfter { get; init; }

    /// <summary>Runs a seed of <see cref="ReplacementSchedule"/>.</summary>
    public static async Task<History> RunReplacementsAsync(int seed)
    {
        var random = new Random(seed);
        var kind = seed % ReplacementSchedule.Kinds;
        var voters = kind == 0 ? 5 : 3;
        var nodes = voters + 3;
        await using var cluster = new CoreCluster(nodes, voters, FailoverMode.Automatic, random)
        {
            ElectionTimeout = Timeout * 3,
            ReplaceAfter = Timeout * 3 * ReplacementSchedule.Limit,
        };

        // A member that keeps rejecting reordered appends never counts as caught up.
        cluster.Network.IsRough = false;
        var members = cluster._members.Select(
            (member, at) =>
                new ConfiguredMember(
                    member,
                    at < voters ? MemberRole.Voter : MemberRole.Learner,
                    at == voters ? Promotion.Manual : Promotion.Auto
                )
        );
        var first = new ConfigurationAt(0, 0, new(members, EntryCodec.Format));
        for (var node = 0; node < nodes; node++)
        {
            cluster._folders[node].Members = first;
        }

        await new ReplacementSchedule(cluster, new Schedule(cluster, nodes, random, Bound), voters, random).RunAsync(
            kind
        );
        return cluster.History;
    }
}
