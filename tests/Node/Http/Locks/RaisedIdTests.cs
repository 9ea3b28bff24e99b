using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Node.Http.Locks;

/// <summary>Locks whose fences and leases are not revisions, as with <c>--unique-ids</c>.</summary>
public sealed class RaisedIdTests
{
    private const long Now = 1_800_000_000_000_000;

    [Fact]
    public async Task Fences_follow_the_leaders_clock_after_a_clock_was_ahead()
    {
        await using var node = await TestNode.LeaderAsync();
        node.Consensus.EntryTime = static () => Now + TimeSpan.MicrosecondsPerDay;
        await AcquireAsync(node, "earlier");

        RaiseIds(node);

        Assert.Equal(Now, await AcquireAsync(node, "a"));
    }

    [Fact]
    public async Task Only_a_lease_from_an_earlier_request_is_renewed()
    {
        await using var node = await TestNode.LeaderAsync();
        await Eventually.HoldsAsync("the leases are loaded", () => node.Leases.LoadedTerm > 0);
        RaiseIds(node);
        await AcquireAsync(node, "earlier");

        // Proposals still succeed, but a renewal can't confirm the leadership.
        node.Consensus.IsCutOff = true;

        Assert.InRange(await AcquireAsync(node, "a"), Now, long.MaxValue);
        var again = await node.SendAsync("PUT", "/v1/locks/a?owner=me&ttl=1h", null, "Raft-Wait: 100ms");
        Assert.InRange(again.Status, 503, 504);
    }

    private static void RaiseIds(TestNode node)
    {
        node.Consensus.EntryTime = static () => Now;
        node.Consensus.Apply(Notes.EncodeRaiseIds());
    }

    private static async Task<long> AcquireAsync(TestNode node, string name) =>
        (await node.SendAsync("PUT", $"/v1/locks/{name}?owner=me&ttl=1h", null, "Raft-Wait: 60s"))
            .Json.GetProperty("fence")
            .GetInt64();
}
