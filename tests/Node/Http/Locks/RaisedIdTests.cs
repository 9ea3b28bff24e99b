using System.Globalization;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Node.Http.Locks;

/// <summary>Each leader raises fences and lease ids to its time, so they are not revisions.</summary>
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

    [Theory, InlineData(EntryFormats.Floor), InlineData(EntryCodec.Format)]
    public async Task Fences_are_raised_and_never_lowered_and_keys_stay_revisions(int stateVersion)
    {
        await using var node = await TestNode.LeaderAsync();
        node.Consensus.EntryFormat = stateVersion;
        await node.SendAsync("PUT", "/v1/tables/orders", """{"key":"revision"}""");

        RaiseIds(node);
        Assert.Equal(Now, await AcquireAsync(node, "a"));
        RaiseIds(node, Now - TimeSpan.MicrosecondsPerDay);
        Assert.Equal(Now + 1, await AcquireAsync(node, "b"));

        Assert.Equal(4, await InsertAsync(node));
    }

    [Theory, InlineData(EntryFormats.Floor), InlineData(EntryCodec.Format)]
    public async Task Keys_that_have_an_offset_keep_it(int stateVersion)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/orders", """{"key":"revision"}""");
        node.Consensus.EntryFormat = EntryFormats.Floor;
        node.Consensus.EntryTime = static () => Now;
        node.Consensus.Apply(
            EntryCodec.EncodeTransaction(Transaction.Of(new Operation.Get("$notes", "raise-ids\0"u8.ToArray())))
        );
        Assert.Equal(Now, await InsertAsync(node));

        node.Consensus.EntryFormat = stateVersion;
        RaiseIds(node, Now + 1000);

        Assert.Equal(Now + 1000, await InsertAsync(node));
    }

    private static void RaiseIds(TestNode node, long now = Now)
    {
        node.Consensus.EntryTime = () => now;
        node.Consensus.Apply(Notes.EncodeRaiseIds(node.Store, node.Consensus.EntryFormat, now));
    }

    private static async Task<long> InsertAsync(TestNode node) =>
        long.Parse(
            (await node.SendAsync("POST", "/v1/tables/orders/rows", "{}")).Json.GetProperty("key").GetString()!,
            CultureInfo.InvariantCulture
        );

    private static async Task<long> AcquireAsync(TestNode node, string name) =>
        (await node.SendAsync("PUT", $"/v1/locks/{name}?owner=me&ttl=1h", null, "Raft-Wait: 60s"))
            .Json.GetProperty("fence")
            .GetInt64();
}
