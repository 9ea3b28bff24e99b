using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Node.Http;

/// <summary>A marked retry is applied once or gets <c>unknown</c>, also after its outcome was evicted.</summary>
public sealed class EvictedRetryTests : IAsyncLifetime
{
    private const string Add = """{"then":[{"op":"add","key":"n"}]}""";
    private const string Key = "Idempotency-Key: pay";
    private const string Retry = "Idempotency-Repeat: true; age=61000";

    private TestNode _leader = null!;
    private TestNode _follower = null!;

    public async ValueTask InitializeAsync()
    {
        (_leader, _follower) = await TestNode.PairAsync(static options => options with { IdempotencyKeys = 2 });
        DateEntries(ago: TimeSpan.FromMinutes(1));
    }

    public async ValueTask DisposeAsync()
    {
        await _follower.DisposeAsync();
        await _leader.DisposeAsync();
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Retry_of_a_transaction_is_unknown_at_any_node(bool isForwarded)
    {
        await _leader.SendAsync("POST", "/v1/txn", Add, Key);
        await EvictAsync();

        var retry = await (isForwarded ? _follower : _leader).SendAsync("POST", "/v1/txn", Add, Key, Retry);

        Assert.Equal((504, "unknown", "Idempotency-Repeat"), (retry.Status, retry.Outcome, retry.Field));
        Assert.Equal("1", (await _leader.GetAsync("/v1/kv/n")).Text);
    }

    [Fact]
    public async Task Retry_that_a_follower_encodes_does_not_overwrite_a_later_write()
    {
        _follower.Consensus.ForwardsProposals = true;
        await _follower.PutAsync("n", "first", Key);
        await _leader.PutAsync("n", "later");
        await EvictAsync();

        Assert.Equal("unknown", (await _follower.PutAsync("n", "first", Key, Retry)).Outcome);
        Assert.Equal("later", (await _leader.GetAsync("/v1/kv/n")).Text);
    }

    [Fact]
    public async Task Retry_of_a_batch_item_is_unknown()
    {
        const string Batch = """{"items":[{"op":"add","key":"n","idempotencyKey":"pay"}]}""";
        await _leader.SendAsync("POST", "/v1/batch", Batch);
        await EvictAsync();

        var item = (await _follower.SendAsync("POST", "/v1/batch", Batch, Retry)).Json.GetProperty("items")[0];

        Assert.Equal("unknown", item.GetProperty("problem").GetProperty("outcome").GetString());
        Assert.Equal("1", (await _leader.GetAsync("/v1/kv/n")).Text);
    }

    [Fact]
    public async Task Retry_of_an_outcome_that_has_expired_is_unknown()
    {
        DateEntries(ago: TimeSpan.FromDays(30));
        await _leader.SendAsync("POST", "/v1/txn", Add, Key);
        DateEntries(ago: TimeSpan.Zero);

        var retry = await _leader.SendAsync("POST", "/v1/txn", Add, Key, "Idempotency-Repeat: true");

        Assert.Equal("unknown", retry.Outcome);
    }

    [Fact]
    public async Task Retry_whose_first_attempt_followed_the_eviction_is_applied_once()
    {
        await _leader.PutAsync("old", "v", "Idempotency-Key: old");
        await EvictAsync();

        foreach (var replayed in new[] { null, "true" })
        {
            var retry = await _follower.SendAsync("POST", "/v1/txn", Add, Key, "Idempotency-Repeat: true; age=5");
            Assert.Equal((200, replayed), (retry.Status, retry["Raft-Replayed"]));
        }
    }

    [Fact]
    public async Task Retry_of_any_age_is_applied_while_nothing_was_evicted()
    {
        await _leader.PutAsync("other", "v", "Idempotency-Key: other");

        Assert.Equal(200, (await _leader.SendAsync("POST", "/v1/txn", Add, Key, "Idempotency-Repeat: true")).Status);
    }

    [Fact]
    public async Task Entries_of_the_previous_release_keep_their_rule()
    {
        _leader.Consensus.EntryFormat = EntryFormats.Floor;
        await _leader.SendAsync("POST", "/v1/txn", Add, Key);
        await EvictAsync();

        Assert.Equal(200, (await _leader.SendAsync("POST", "/v1/txn", Add, Key, Retry)).Status);
    }

    private void DateEntries(TimeSpan ago) =>
        _leader.Consensus.EntryTime = () => UnixTime.ToMicroseconds(_leader.Time.GetUtcNow() - ago);

    // Outcomes of one time are evicted in the order of their keys, so these come last.
    private async Task EvictAsync()
    {
        await _leader.PutAsync("x", "v", "Idempotency-Key: x");
        await _leader.PutAsync("y", "v", "Idempotency-Key: y");
    }
}
