using RaftCluster.Node.Core.Consistency;

namespace RaftCluster.Tests.Node.Http.Forwarding;

/// <summary>Another cluster listens at the address of a follower's leader.</summary>
public sealed class OtherClusterTests
{
    [Fact]
    public async Task Hedged_write_is_applied_only_by_the_cluster_that_it_names()
    {
        var members = TestNode.Members(1);
        await using var node = await TestNode.StartAsync(members[0], members);
        node.Consensus.Lead();
        await node.PutAsync("a", "1");
        var own = (await node.GetAsync("/v1/node")).Json.GetProperty("incarnation").GetString()!;

        var rejected = await node.PutAsync("b", "1", $"Raft-Hedge: {own[..16]}");

        Assert.Equal("Raft-Hedge", rejected.Json.GetProperty("field").GetString());
        Assert.Equal(201, (await node.PutAsync("b", "1", $"Raft-Hedge: {own}")).Status);
    }

    [Theory]
    [InlineData(7UL, 0UL, "PUT", "/v1/kv/a")]
    [InlineData(TestNode.ClusterId, ulong.MaxValue, "POST", "/v3/kv/put")]
    public async Task Forwarded_write_is_rejected_and_waits_for_the_own_leader(
        ulong id,
        ulong nonce,
        string verb,
        string path
    )
    {
        var members = TestNode.Members(2);
        await using var other = await TestNode.StartAsync(members[0], members, history: new History(id, 1));
        await using var follower = await TestNode.StartAsync(
            members[1],
            members,
            options => options with { EtcdWait = options.Wait }
        );
        other.Consensus.SessionNonce = nonce;
        other.Consensus.Lead();
        follower.Consensus.Leadership = other.Consensus.Leadership with { Role = follower.Consensus.Leadership.Role };

        var writing = follower.SendAsync(verb, path, """{"key":"YQ=="}""");
        await Eventually.HoldsAsync(
            "it was forwarded",
            async () => writing.IsCompleted || (await follower.GetAsync("/metrics")).Text.Split('\n').Any(IsRetry)
        );
        follower.Consensus.Lead();

        Assert.InRange((await writing).Status, 200, 201);
        Assert.Equal(0, other.Store.Applied.Revision);

        static bool IsRetry(string line) =>
            line.StartsWith("raftcluster_forward", StringComparison.Ordinal)
            && !line.EndsWith(" 0", StringComparison.Ordinal);
    }
}
