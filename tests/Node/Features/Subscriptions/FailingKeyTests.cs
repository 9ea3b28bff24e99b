using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Features.Subscriptions;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Subscriptions.TestWorker;

namespace RaftCluster.Tests.Node.Features.Subscriptions;

/// <summary>A key that fails harms no other.</summary>
public sealed class FailingKeyTests : IAsyncLifetime
{
    private readonly FakeTimeProvider _clock = new();
    private TestNode _node = null!;

    public async ValueTask InitializeAsync()
    {
        _node = await TestNode.LeaderAsync();
        _node.Consensus.Clock = _clock;
    }

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task Events_of_a_failing_key_become_dead_letters_before_the_hold_ends()
    {
        await _node.SubscribeAsync();
        await _node.PutAsync("bad", "1");
        await _node.PutAsync("bad", "2");
        await _node.FailAsync(await _node.TakeAsync(), after: "720h");

        _clock.Advance(TimeSpan.FromHours(95.5));

        await _node.AwaitStatusAsync("dead", "2");
        await DropHistoryAsync();
        await _node.PutAsync("good", "1");
        Assert.Equal(["insert good"], (await _node.TakeAsync()).Shown);
    }

    [Fact]
    public async Task Stopped_key_outlasts_the_hold_and_keeps_its_order()
    {
        await _node.SubscribeAsync("""{"retries":[],"onFailure":"stop"}""");
        await _node.PutAsync("bad", "1");
        await _node.PutAsync("bad", "2");
        await _node.FailAsync(await _node.TakeAsync());
        _clock.Advance(TimeSpan.FromHours(95.5));
        await _node.AwaitStatusAsync("dead", "2");
        await DropHistoryAsync();
        await _node.PutAsync("bad", "3");
        await _node.PutAsync("good", "1");
        _node.Consensus.Lead();

        Assert.Equal(["insert good"], (await _node.DrainAsync(1)).Select(Show));
        await _node.TakesNothingAsync();
        await _node.ExpectAsync(200, "POST", $"{TestWorker.Path}/resume");

        var events = await _node.DrainAsync(3);
        Assert.Equal(["1", "2", "3"], events.Select(one => one.GetProperty("after").Text("value")));
        await _node.AwaitStatusAsync("dead", "0");
    }

    [Fact]
    public async Task Backlog_of_a_failing_key_that_fills_the_window_blocks_no_other()
    {
        const int Count = EventWindow.MaxEvents + 1000;
        await _node.ExpectAsync(201, "PUT", "/v1/tables/t", "{}");
        await _node.SubscribeAsync("""{"table":"t","by":"c"}""");
        for (var first = 0; first < Count; first += 1000)
        {
            var puts = Enumerable
                .Range(first, 1000)
                .Select(at => $$$"""{"op":"put","table":"t","key":"{{{at:D5}}}","value":{"c":"bad"}}""");
            await _node.ExpectAsync(200, "POST", "/v1/txn?wait=2m", $$"""{"then":[{{string.Join(',', puts)}}]}""");
        }

        await _node.ExpectAsync(201, "PUT", "/v1/tables/t/rows/good", """{"c":"good"}""");
        await _node.FailAsync(await _node.TakeAsync(1), after: "1h");

        Assert.Equal(["insert good"], (await _node.DrainAsync(1)).Select(Show));
        _node.Consensus.Lead();
        await _node.ExpectAsync(200, "POST", $"{TestWorker.Path}/resume");
        Assert.Equal(["00000", "00001", "00002"], (await _node.DrainAsync(3)).Select(one => one.Text("key")));
    }

    [Fact, Long]
    public async Task More_failing_keys_than_a_window_has_events_block_no_other()
    {
        await _node.SubscribeAsync();
        for (var failed = 0; failed <= EventWindow.MaxEvents; )
        {
            var puts = Enumerable
                .Range(failed, 1000)
                .Select(at => $$"""{"op":"put","table":"kv","key":"bad/{{at}}","value":"1"}""");
            await _node.ExpectAsync(200, "POST", "/v1/txn?wait=2m", $$"""{"then":[{{string.Join(',', puts)}}]}""");
            for (var written = failed + 1000; failed < written; )
            {
                var taken = await _node.TakeAsync(1000);
                await _node.FailAsync(taken, after: "1h");
                failed += taken.Ids.Length;
            }
        }

        _node.Consensus.Lead();
        await _node.PutAsync("bad/0", "2");
        await _node.PutAsync("good", "1");

        Assert.Equal(["insert good"], (await _node.DrainAsync(1)).Select(Show));
        await _node.AwaitStatusAsync("retrying", "11000");
        await _node.ExpectAsync(200, "POST", $"{TestWorker.Path}/resume");
        Assert.Equal(["insert bad/0"], (await _node.TakeAsync(1)).Shown);
    }

    [Fact]
    public async Task Done_for_an_event_that_became_a_dead_letter_is_rejected()
    {
        await _node.SubscribeAsync("""{"retries":[]}""");
        await _node.PutAsync("a", "1");
        var slow = await _node.TakeAsync();
        _clock.Advance(TimeSpan.FromMinutes(1));
        await _node.AwaitStatusAsync("dead", "1");

        await _node.SettleAsync(slow, status: 409);
    }

    private async Task DropHistoryAsync()
    {
        await _node.StatusAsync();
        await _node.ExpectAsync(
            200,
            "POST",
            "/v1/compact",
            $$"""{"revision":{{_node.Store.Applied.Revision}},"force":true}"""
        );
    }
}
