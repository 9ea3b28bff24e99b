using RaftCluster.Node.Core.Consistency;

namespace RaftCluster.Tests.Node.Http;

/// <summary>A response's session token names the write that the client has seen, with that write's timeline.</summary>
public sealed class IssuedSessionTokenTests
{
    [Fact]
    public async Task Long_poll_returns_the_token_of_the_write_that_ends_it()
    {
        await using var node = await TestNode.LeaderAsync(prepare: node => node.Consensus.StartOn([]));
        _ = await WriteAsync(node, "earlier");
        var poll = node.GetAsync($"/v1/changes?from={node.Store.Applied.Revision + 1}", "Accept: application/json");
        await Eventually.HoldsAsync("the poll waits", () => node.Feeds.Readers > 0);

        var written = await WriteAsync(node, "a");

        Assert.Equal(written, (await poll)["Raft-Session"]);
    }

    [Fact]
    public async Task Lagging_follower_returns_the_timeline_of_a_forwarded_write()
    {
        var pair = await TestNode.PairAsync();
        await using var leader = pair.Leader;
        await using var follower = pair.Follower;
        follower.Consensus.ForwardsProposals = true;
        _ = await WriteAsync(leader, "a");
        follower.Consensus.IsCutOff = true;

        // A follower that is cut off gets no read index, so these writes would time out if they waited for one.
        var inSameTerm = await WriteAsync(follower, "b");
        var withToken = await follower.PutAsync("c", "v", $"Raft-Session: {inSameTerm}");
        leader.Consensus.Lead();
        follower.Consensus.Follow(leader.Consensus, leader.Self);
        var inNextTerm = await WriteAsync(follower, "d");

        Assert.Equal(201, withToken.Status);
        Assert.Equal(
            leader.Store.Timelines.Listed.Select(timeline => timeline.Id),
            ((string[])[inSameTerm, inNextTerm]).Select(text =>
                SessionToken.TryParse(text, out var token) ? token.Timeline : 0
            )
        );
    }

    /// <summary>Writes a row, and returns the session token.</summary>
    private static async Task<string> WriteAsync(TestNode node, string key) =>
        (await node.PutAsync(key, "v"))["Raft-Session"]!;
}
