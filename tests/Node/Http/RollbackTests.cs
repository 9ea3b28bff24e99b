using RaftCluster.Client;
using RaftCluster.StateMachine;
using SessionToken = RaftCluster.Node.Core.Consistency.SessionToken;

namespace RaftCluster.Tests.Node.Http;

/// <summary>A cluster starts on a snapshot of its disks, and meets clients that have seen what it has lost.</summary>
public sealed class RollbackTests : IAsyncLifetime
{
    private const string Batches = "Accept: application/json";

    private TestNode _before = null!;
    private (long Term, byte[] Entry)[] _disk = [];
    private string _kept = "";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _before = await StartAsync();
        _ = await _before.SendAsync("PUT", "/v1/subscriptions/mail", """{"prefix":"jobs/"}""");
        _kept = await WriteAsync(_before, "kept", 1);
        _disk = _before.Consensus.CopyLog();
    }

    public ValueTask DisposeAsync() => _before.DisposeAsync();

    [Theory]
    [InlineData(0)]
    [InlineData(5)]
    public async Task Lost_session_is_rejected_and_nothing_is_done(int laterWrites)
    {
        var lost = $"Raft-Session: {await WriteAsync(_before, "a", 3)}";
        await using var node = await StartAsync();
        _ = await WriteAsync(node, "b", laterWrites);
        var revision = node.Store.Applied.Revision;

        Answer[] answers =
        [
            await node.GetAsync("/v1/kv/jobs/kept0", lost),
            await node.GetAsync("/v1/kv/jobs/kept0", lost, "Raft-Consistency: session"),
            await node.GetAsync("/v1/changes?from=2", lost, Batches, "Raft-Wait: 0s"),
            await node.PutAsync("c", "v", lost),
            await node.SendAsync("PUT", "/v1/leases/2", null, lost),
        ];

        Assert.All(answers, answer => Assert.Equal((400, "Raft-Session"), (answer.Status, answer.Field)));
        Assert.Equal(revision, node.Store.Applied.Revision);
        await node.Logged.WhenLoggedAsync("which this cluster has lost");
        Assert.NotNull((await node.GetAsync("/v1/node")).Json.GetProperty("lostPositionAt").GetString());
    }

    [Fact]
    public async Task Tokens_that_the_snapshot_has_or_that_name_no_timeline_stay_valid()
    {
        await using var node = await StartAsync();
        _ = await WriteAsync(node, "b", 5);

        foreach (var token in (string[])[_kept, TestNode.History.At(4).ToString()])
        {
            var read = await node.GetAsync("/v1/kv/jobs/kept0", $"Raft-Session: {token}", "Raft-Consistency: session");
            Assert.Equal(200, read.Status);
        }

        Assert.Null((await node.GetAsync("/v1/node")).Json.GetProperty("lostPositionAt").GetString());
    }

    [Fact]
    public async Task Page_token_of_a_lost_revision_is_rejected()
    {
        _ = await WriteAsync(_before, "a", 3);
        var next = (await _before.GetAsync("/v1/kv?limit=1")).Json.GetProperty("next").GetString();
        await using var node = await StartAsync();
        _ = await WriteAsync(node, "b", 5);

        var page = await node.GetAsync($"/v1/kv?limit=1&after={next}");

        Assert.Equal((400, "after"), (page.Status, page.Field));
        Assert.Equal(200, (await _before.GetAsync($"/v1/kv?limit=1&after={next}")).Status);
    }

    [Fact]
    public async Task Only_the_events_that_the_snapshot_has_keep_their_ids()
    {
        _ = await WriteAsync(_before, "a", 3);
        await using var node = await StartAsync();
        _ = await WriteAsync(node, "b", 3);

        var (before, after) = (await TakeAsync(_before), await TakeAsync(node));

        Assert.Equal([before[0]], before.Intersect(after));

        static async Task<List<string>> TakeAsync(TestNode from)
        {
            List<string> ids = [];
            while (ids.Count < 4)
            {
                var taken = await from.SendAsync("POST", "/v1/subscriptions/mail/take?worker=w&wait=10s");
                ids.AddRange(
                    taken.Json.GetProperty("events").EnumerateArray().Select(one => $"{one.GetProperty("id")}")
                );
            }

            return ids;
        }
    }

    [Fact]
    public async Task Token_of_a_long_poll_covers_the_event_that_ends_it()
    {
        var poll = _before.GetAsync($"/v1/changes?from={_before.Store.Applied.Revision + 1}", Batches);
        await Eventually.HoldsAsync("the poll waits", () => _before.Feeds.Readers > 0);

        var written = await WriteAsync(_before, "a", 1);

        Assert.Equal(written, (await poll)["Raft-Session"]);
    }

    [Fact]
    public async Task Cursor_of_a_feed_that_was_opened_before_the_snapshot_is_rejected()
    {
        using var client = ClientOf(_before);
        var feed = client.Follow(new FeedQuery { From = 1, Table = "kv" });
        await using (var events = feed.GetAsyncEnumerator(Cancellation))
        {
            Assert.True(await events.MoveNextAsync());
            _ = await WriteAsync(_before, "a", 1);
            Assert.True(await events.MoveNextAsync());
        }

        await using var node = await StartAsync();
        _ = await WriteAsync(node, "b", 5);
        using var later = ClientOf(node);
        await using var resumed = later.Follow(new FeedQuery { Cursor = feed.Cursor }).GetAsyncEnumerator(Cancellation);

        var rejected = await Assert.ThrowsAsync<RaftClusterException>(async () => await resumed.MoveNextAsync());
        Assert.Equal("Raft-Session", rejected.Problem?.Field);
    }

    [Fact]
    public async Task Rejection_has_a_token_that_clients_take_for_another_history()
    {
        var lost = await WriteAsync(_before, "a", 3);
        await using var node = await StartAsync();

        var offered = (await node.GetAsync("/v1/kv/jobs/kept0", $"Raft-Session: {lost}"))["Raft-Session"]!;

        Assert.NotEqual(lost[..12], offered[..12]);
        Assert.Equal(200, (await node.GetAsync("/v1/kv/jobs/kept0", $"Raft-Session: {offered}")).Status);
    }

    [Fact]
    public async Task Follower_that_lags_names_the_timeline_of_a_forwarded_write()
    {
        var pair = await TestNode.PairAsync();
        await using var leader = pair.Leader;
        await using var follower = pair.Follower;
        leader.Consensus.EntryFormat = EntryFormats.OfTimelines;
        follower.Consensus.ForwardsProposals = true;
        _ = await WriteAsync(leader, "a", 1);
        follower.Consensus.IsCutOff = true;

        // A follower that is cut off gets no read index, so these writes would time out if they waited for one.
        var inSameTerm = await WriteAsync(follower, "b", 1);
        var withToken = await follower.PutAsync("c", "v", $"Raft-Session: {inSameTerm}");
        leader.Consensus.Lead();
        follower.Consensus.Follow(leader.Consensus, leader.Self);
        var inNextTerm = await WriteAsync(follower, "d", 1);

        Assert.Equal(201, withToken.Status);
        Assert.Equal(
            leader.Store.Timelines.Listed.Select(timeline => timeline.Id),
            ((string[])[inSameTerm, inNextTerm]).Select(text =>
                SessionToken.TryParse(text, out var token) ? token.Timeline : 0
            )
        );
    }

    private static RaftClusterClient ClientOf(TestNode node) =>
        new(new RaftClusterOptions { Endpoints = [node.Self.Url], FollowLeader = false });

    /// <summary>Writes rows, and returns the session token of the last.</summary>
    private static async Task<string> WriteAsync(TestNode node, string name, int count)
    {
        var token = "";
        for (var at = 0; at < count; at++)
        {
            token = (await node.PutAsync($"jobs/{name}{at}", "v"))["Raft-Session"]!;
        }

        return token;
    }

    private Task<TestNode> StartAsync() => TestNode.LeaderAsync(prepare: node => node.Consensus.StartOn(_disk));
}
