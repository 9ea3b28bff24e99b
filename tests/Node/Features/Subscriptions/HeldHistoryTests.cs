using RaftCluster.Node.Operations.Retention;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.Node.Platform.Space;
using static RaftCluster.Tests.Node.Features.Subscriptions.TestWorker;

namespace RaftCluster.Tests.Node.Features.Subscriptions;

/// <summary>What each kind of compaction does to history that a subscription still needs.</summary>
public sealed class HeldHistoryTests
{
    [Theory]
    [InlineData("/v1/compact", """{"revision":4}""")]
    [InlineData("/v1/compact", """{"olderThan":"0s"}""")]
    [InlineData("/v3/kv/compaction", """{"revision":"4"}""")]
    public async Task Compaction_stops_before_the_oldest_unfinished_event(string path, string body)
    {
        await using var node = await BehindAsync();

        var answer = await node.ExpectAsync(200, "POST", path, body);

        using var rows = node.Store.Read();
        Assert.Equal(2, rows.OldestRevision);
        Assert.Equal(path == "/v1/compact", answer.Text.Contains("\"heldBy\":[\"s\"]", StringComparison.Ordinal));
        Assert.Equal(["0", "1"], (await node.DrainAsync(2)).Select(one => one.GetProperty("before").Text("value")));
    }

    [Fact]
    public async Task Hold_ends_at_its_limit_and_on_a_low_disk()
    {
        await using var node = await BehindAsync();
        using var rows = node.Store.Read();
        var (policy, now) = (new RetentionPolicy(null, Revisions: 0), DateTimeOffset.UtcNow);
        var holders = node.Services.HistoryHolders;

        Assert.Equal(2, Compaction.FloorOf(rows, holders, policy, now.AddHours(95)));
        Assert.Equal(4, Compaction.FloorOf(rows, holders, policy, now.AddHours(97)));
        Assert.Equal(4, Compaction.FloorOf(rows, holders, policy, now, isDiskLow: true));
    }

    [Fact]
    public async Task Filter_without_matches_holds_nothing()
    {
        await using var node = await BehindAsync("""{"prefix":"none/"}""");

        var answer = await node.ExpectAsync(200, "POST", "/v1/compact", """{"revision":4}""");

        Assert.Equal("""{"revision":4,"oldestRevision":4}""", answer.Text);
        Assert.Equal("active", (await node.StatusAsync()).Text("state"));
    }

    [Fact]
    public async Task Forced_compaction_leaves_it_lost_until_a_replay()
    {
        await using var node = await BehindAsync();
        await node.ExpectAsync(409, "POST", "/v1/compact", """{"revision":99,"raise":true}""");

        await node.ExpectAsync(200, "POST", "/v1/compact", """{"revision":4,"force":true}""");

        await node.ExpectAsync(410, "POST", $"{TestWorker.Path}/take");
        await node.ExpectAsync(410, "POST", $"{TestWorker.Path}/resume");
        await node.ExpectAsync(410, "POST", $"{TestWorker.Path}/replay", """{"from":4}""");
        var status = await node.StatusAsync();
        Assert.Equal(("lost", """{"from":3,"to":4}"""), (status.Text("state"), status.Text("missed")));
        await node.ExpectAsync(200, "POST", $"{TestWorker.Path}/replay", """{"from":0}""");
        Assert.Equal(["snapshot a"], (await node.DrainAsync(1)).Select(Show));
    }

    [Fact]
    public async Task Low_disk_takes_a_replay_that_lets_history_go()
    {
        var volume = new TestVolume(10_000_000_000, 5_000_000_000);
        await using var node = await TestNode.LeaderAsync(options => options with { DiskReserve = 1 << 30 }, volume);
        await node.SubscribeAsync();
        await node.PutAsync("a", "1");
        volume.Free = 1 << 29;
        await Eventually.HoldsAsync("a low disk", () => Task.FromResult(node.Space!.GetRecent().IsLow));

        await node.ExpectAsync(507, "POST", $"{TestWorker.Path}/replay", """{"from":2}""");
        await node.ExpectAsync(200, "POST", $"{TestWorker.Path}/replay", """{"from":"now"}""");

        await node.TakesNothingAsync();
    }

    /// <summary>A node whose subscription is revision 2, with updates in revisions 3 and 4.</summary>
    private static async Task<TestNode> BehindAsync(string definition = "{}")
    {
        var node = await TestNode.LeaderAsync();
        node.Consensus.EntryTime = () => DateTimeOffset.UtcNow.AddMinutes(-1).ToUnixTimeMilliseconds() * 1000;
        await node.PutAsync("a", "0");
        await node.SubscribeAsync(definition);
        await node.PutAsync("a", "1");
        await node.PutAsync("a", "2");
        return node;
    }
}
