using RaftCluster.Node.Consensus;

namespace RaftCluster.Tests.Consensus;

/// <summary>Machines that all have other addresses after an outage.</summary>
public sealed class MovedClusterTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Nodes_that_all_moved_at_once_find_each_other_where_they_were_told()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var written = Assert.IsType<Proposal.Done>(
            await (await cluster.LeaderAsync(Cancellation)).ProposeAsync(
                TestCluster.Put("a", "1"),
                Durability.All,
                Cancellation
            )
        );
        foreach (var id in cluster.Running)
        {
            await cluster.StopAsync(id);
        }

        // Each is now where another one was, and answers who looks for that one there.
        string[] ids = [.. cluster.Members.Select(member => member.Id)];
        Member Moved(Member member) =>
            member with
            {
                Peer = cluster.Members[(Array.IndexOf(ids, member.Id) + 1) % ids.Length].Peer,
            };
        cluster.ListenAt = member => Moved(member).Peer.ToEndPoint();
        cluster.Tune = options =>
            options with
            {
                Self = Moved(options.Self),
                EditedMembers = [.. cluster.Members.Select(Moved)],
            };
        foreach (var id in ids)
        {
            await cluster.StartAsync(id);
        }

        var leader = await cluster.LeaderAsync(Cancellation);
        await leader.WaitForAppliedAsync(written.Index, Cancellation);
        Assert.IsType<Proposal.Done>(
            await leader.ProposeAsync(TestCluster.Put("a", "2"), Durability.Quorum, Cancellation)
        );

        // After a restart, they would need their edits again.
        Assert.All(cluster.Nodes, node => Assert.True(node.Core.Edits.ArePending));
    }
}
