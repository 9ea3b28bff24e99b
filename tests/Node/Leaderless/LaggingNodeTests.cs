using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Leaderless;

/// <summary>A node that has yet to hear of a table without a leader.</summary>
public sealed class LaggingNodeTests
{
    [Fact]
    public async Task A_delete_does_not_look_for_the_row_in_the_log()
    {
        await using var node = await TestNode.LeaderAsync();
        node.Consensus.BeforeProposal = async () =>
        {
            node.Consensus.BeforeProposal = null;
            await node.SendAsync("PUT", "/v1/tables/carts", """{"leaderless":{}}""");
            await node.SendAsync("PUT", "/v1/tables/carts/rows/42", "{}");
        };

        Assert.True((await node.SendAsync("DELETE", "/v1/tables/carts/rows/42", null)).Json.GetProperty("retryable").GetBoolean());
        Assert.Equal(200, (await node.SendAsync("DELETE", "/v1/tables/carts/rows/42", null)).Status);
    }
}
