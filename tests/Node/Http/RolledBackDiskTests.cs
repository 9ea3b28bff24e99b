using RaftCluster.Client;

namespace RaftCluster.Tests.Node.Http;

/// <summary>
/// A cluster that starts on an old snapshot of its disks rejects the tokens and cursors of the writes that it has lost.
/// Each test writes to the original node after the snapshot, and then starts a second node on the snapshot.
/// </summary>
public sealed class RolledBackDiskTests : IAsyncLifetime
{
    private TestNode _original = null!;
    private (long Term, byte[] Entry)[] _snapshot = [];
    private string _tokenInSnapshot = "";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _original = await StartOnSnapshotAsync();
        _ = await _original.SendAsync("PUT", "/v1/subscriptions/mail", """{"prefix":"jobs/"}""");
        _tokenInSnapshot = await WriteAsync(_original, "kept", 1);
        _snapshot = _original.Consensus.CopyLog();
    }

    public ValueTask DisposeAsync() => _original.DisposeAsync();

    [Theory]
    [InlineData(0)]
    [InlineData(5)]
    public async Task Session_token_of_a_lost_write_is_rejected_without_effect(int laterWrites)
    {
        var lost = $"Raft-Session: {await WriteAsync(_original, "a", 3)}";
        await using var node = await StartOnSnapshotAsync();
        _ = await WriteAsync(node, "b", laterWrites);
        var revision = node.Store.Applied.Revision;

        Answer[] answers =
        [
            await node.GetAsync("/v1/kv/jobs/kept0", lost),
            await node.GetAsync("/v1/kv/jobs/kept0", lost, "Raft-Consistency: session"),
            await node.GetAsync("/v1/changes?from=2", lost, "Accept: application/json", "Raft-Wait: 0s"),
            await node.PutAsync("c", "v", lost),
            await node.SendAsync("PUT", "/v1/leases/2", null, lost),
        ];

        Assert.All(answers, answer => Assert.Equal((400, "Raft-Session"), (answer.Status, answer.Field)));
        Assert.Equal(revision, node.Store.Applied.Revision);
        await node.Logged.WhenLoggedAsync("which this cluster has lost");
        Assert.NotNull((await node.GetAsync("/v1/node")).Json.GetProperty("lostPositionAt").GetString());
    }

    [Fact]
    public async Task Token_from_before_the_snapshot_or_without_a_timeline_stays_valid()
    {
        await using var node = await StartOnSnapshotAsync();
        _ = await WriteAsync(node, "b", 5);

        foreach (var token in (string[])[_tokenInSnapshot, TestNode.History.At(4).ToString()])
        {
            var read = await node.GetAsync("/v1/kv/jobs/kept0", $"Raft-Session: {token}", "Raft-Consistency: session");
            Assert.Equal(200, read.Status);
        }

        Assert.Null((await node.GetAsync("/v1/node")).Json.GetProperty("lostPositionAt").GetString());
    }

    [Fact]
    public async Task Page_token_of_a_lost_revision_is_rejected()
    {
        _ = await WriteAsync(_original, "a", 3);
        var next = (await _original.GetAsync("/v1/kv?limit=1")).Json.GetProperty("next").GetString();
        await using var node = await StartOnSnapshotAsync();
        _ = await WriteAsync(node, "b", 5);

        var page = await node.GetAsync($"/v1/kv?limit=1&after={next}");

        Assert.Equal((400, "after"), (page.Status, page.Field));
        Assert.Equal(200, (await _original.GetAsync($"/v1/kv?limit=1&after={next}")).Status);
    }

    [Fact]
    public async Task New_events_do_not_reuse_the_ids_of_lost_events()
    {
        _ = await WriteAsync(_original, "a", 3);
        await using var node = await StartOnSnapshotAsync();
        _ = await WriteAsync(node, "b", 3);

        var (before, after) = (await TakeAsync(_original), await TakeAsync(node));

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
    public async Task Feed_cursor_after_a_lost_write_is_rejected()
    {
        using var client = ClientOf(_original);
        var feed = client.Follow(new FeedQuery { From = 1, Table = "kv" });
        await using (var events = feed.GetAsyncEnumerator(Cancellation))
        {
            Assert.True(await events.MoveNextAsync());
            _ = await WriteAsync(_original, "a", 1);
            Assert.True(await events.MoveNextAsync());
        }

        await using var node = await StartOnSnapshotAsync();
        _ = await WriteAsync(node, "b", 5);
        using var later = ClientOf(node);
        await using var resumed = later.Follow(new FeedQuery { Cursor = feed.Cursor }).GetAsyncEnumerator(Cancellation);

        var rejected = await Assert.ThrowsAsync<RaftClusterException>(async () => await resumed.MoveNextAsync());
        Assert.Equal("Raft-Session", rejected.Problem?.Field);
    }

    [Fact]
    public async Task Rejection_offers_a_valid_token_with_another_history_id()
    {
        var lost = await WriteAsync(_original, "a", 3);
        await using var node = await StartOnSnapshotAsync();

        var offered = (await node.GetAsync("/v1/kv/jobs/kept0", $"Raft-Session: {lost}"))["Raft-Session"]!;

        Assert.NotEqual(lost[..12], offered[..12]);
        Assert.Equal(200, (await node.GetAsync("/v1/kv/jobs/kept0", $"Raft-Session: {offered}")).Status);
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

    private Task<TestNode> StartOnSnapshotAsync() =>
        TestNode.LeaderAsync(prepare: node => node.Consensus.StartOn(_snapshot));
}
