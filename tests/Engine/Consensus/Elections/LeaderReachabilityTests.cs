using System.Net;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Tests.Consensus.Elections;

/// <summary>Followers that hear the leader, and can't connect to it.</summary>
public sealed class LeaderReachabilityTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact, Long]
    public async Task Follower_that_cannot_call_the_leader_says_so()
    {
        await using var cluster = await TestCluster.StartAsync(
            3,
            options => options with { Failover = FailoverMode.Manual }
        );
        await cluster.ElectFirstAsync("n1", Token);

        await cluster.StopAsync("n2");
        await cluster.StartAsync("n2", with: Blocking("n1"));

        string? why = null;
        await Eventually.HoldsAsync(
            "n2 notices",
            async () =>
            {
                // A machine that stands still makes the leader step down.
                await cluster["n1"].FailOverAsync(Token);
                return (why = cluster["n2"].Status.LeaderUnreachable) is not null;
            }
        );
        Assert.StartsWith(
            "it receives the leader's messages, but can't connect to it: n1 at",
            why,
            StringComparison.Ordinal
        );
        Assert.Null(cluster["n3"].Status.LeaderUnreachable);
    }

    [Fact, Long]
    public async Task Leader_that_no_follower_can_call_is_replaced()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var blocked = (await cluster.LeaderAsync(Token)).Status.Self.Id;

        foreach (var id in cluster.Running.Where(id => id != blocked))
        {
            await cluster.StopAsync(id);
            await cluster.StartAsync(id, with: Blocking(blocked));
            await cluster[id].WaitForLeaderAsync(Token);
        }

        var next = await cluster.OtherLeaderAsync(blocked, Token);
        Assert.NotNull(await next.ConfirmLeadershipAsync(Token));
    }

    private static Func<ConsensusOptions, ConsensusOptions> Blocking(string id)
    {
        // The tests never listen on this port.
        var closed = new IPEndPoint(IPAddress.Loopback, 1);
        return options => options with { Route = member => member.Id == id ? closed : member.Peer };
    }
}
