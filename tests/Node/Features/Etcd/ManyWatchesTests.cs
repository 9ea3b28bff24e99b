using RaftCluster.Node.Core.Changes;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Watches;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Etcd.Requests;

namespace RaftCluster.Tests.Node.Features.Etcd;

/// <summary>Watches of the same keys are served from one read, and each gets what it has asked for.</summary>
public sealed class ManyWatchesTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Watches_of_one_key_share_one_read_of_each_row()
    {
        await using var node = await TestNode.LeaderAsync();
        using var plain = await FollowAsync(node.Feeds, new() { Key = Text("a") });
        using var withPrevious = await FollowAsync(node.Feeds, new() { Key = Text("a"), PrevKv = true });
        using var lone = await FollowAsync(node.Feeds, new() { Key = Text("b") });

        // More revisions than a reader lists one by one, with those of another watch in between.
        for (var at = 0; at < 20; at++)
        {
            await node.PutAsync("a", $"{at}");
            await node.PutAsync("b", $"{at}");
        }

        var (first, second) = (await ReadAsync(node.Feeds, plain), await ReadAsync(node.Feeds, withPrevious));

        var values = Enumerable.Range(0, 20).Select(static at => $"{at}").ToList();
        Assert.Equal(values, first.Select(static one => one.Kv.Value.ToStringUtf8()));
        Assert.Equal(values, (await ReadAsync(node.Feeds, lone)).Select(static one => one.Kv.Value.ToStringUtf8()));
        Assert.Equal(values[..^1], second.Skip(1).Select(static one => one.PrevKv.Value.ToStringUtf8()));
        Assert.All(first, static one => Assert.Null(one.PrevKv));
        Assert.All(
            first.Zip(second),
            static pair => Assert.True(pair.First.Kv.Value.Memory.Equals(pair.Second.Kv.Value.Memory))
        );
    }

    [Theory]
    [InlineData(16 << 20, 300_000)]
    [InlineData(64 << 10, 30_000)]
    public async Task Watches_get_what_is_too_large_or_too_old_for_the_cache(int buffer, int length)
    {
        await using var node = await TestNode.LeaderAsync();
        var limits = node.Feeds.Limits with { RecentBytes = buffer };
        await using var hub = new ChangeHub(node.Consensus, node.Store, limits, node.Time);
        using var one = await FollowAsync(hub, new() { Key = Text("a") });
        using var other = await FollowAsync(hub, new() { Key = Text("a") });
        int[] lengths = [1, length, 2, length, length, length, 3];

        foreach (var each in lengths)
        {
            await node.PutAsync("a", new string('v', each));
        }

        Assert.Equal(lengths, (await ReadAsync(hub, one)).Select(static change => change.Kv.Value.Length));
        Assert.Equal(lengths, (await ReadAsync(hub, other)).Select(static change => change.Kv.Value.Length));
    }

    [Fact]
    public async Task Stream_that_is_not_read_holds_up_no_other_watch()
    {
        const int Puts = 40;
        await using var node = await TestNode.LeaderAsync();
        var client = new EtcdClient(node);
        await using var unread = await client.WatchAsync(new() { Key = Text("a") });
        await using var all = await client.WatchAsync(new() { Key = Text("a") });
        await using var deletes = await client.WatchAsync(
            new() { Key = Text("a"), Filters = { WatchCreateRequest.Types.FilterType.Noput } }
        );

        for (var at = 0; at < Puts; at++)
        {
            await client.CallAsync<PutResponse>("KV/Put", Put("a", 50_000));
        }

        await client.CallAsync<DeleteRangeResponse>("KV/DeleteRange", Delete("a"));

        var versions = new List<long>();
        while (versions.Count <= Puts)
        {
            var response = await all.ReadAsync<WatchResponse>();
            Assert.False(response.Canceled);
            versions.AddRange(response.Events.Select(static change => change.Kv.Version));
        }

        Assert.Equal(Enumerable.Range(1, Puts).Append(0).Select(static version => (long)version), versions);
        Assert.Equal(
            Event.Types.EventType.Delete,
            Assert.Single((await deletes.ReadAsync<WatchResponse>()).Events).Type
        );
    }

    /// <summary>A watch that has caught up, and reads only when the test says so.</summary>
    private static async Task<Watch> FollowAsync(ChangeHub hub, WatchCreateRequest request)
    {
        var watch = new Watch(hub, id: 0, request, hub.Store.Applied.Revision + 1, wake: static _ => { });
        Assert.Empty(await ReadAsync(hub, watch));
        return watch;
    }

    private static async Task<List<Event>> ReadAsync(ChangeHub hub, Watch watch)
    {
        await Eventually.HoldsAsync(
            "the hub has read all changes",
            () => !watch.Cursor.IsLive || hub.Reached >= hub.Store.Applied.Revision
        );
        var (reader, events) = (new WatchEvents(budget: null), new List<Event>());
        WatchStep step;
        do
        {
            step = await reader.ReadAsync(watch, Cancellation);
            events.AddRange(step.Events);
        } while (step.HasMore);

        return events;
    }
}
