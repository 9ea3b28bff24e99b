using RaftCluster.Node.Features.Subscriptions;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Subscriptions;

/// <summary>Events that take much memory.</summary>
public sealed class LargeEventTests
{
    private const string Push = """{"push":{"url":"https://a.example"}}""";
    private const string TakeThatLeft = "/take\",method=\"POST\",code=\"499\"";

    private static TimeSpan Patience => TimeSpan.FromMinutes(1);

    /// <summary>Its JSON has over 1 MiB. Characters of several bytes lie across the ends of its segments.</summary>
    private static string Long { get; } = string.Concat(Enumerable.Repeat("\u0001ä€😀\"", 60_000));

    [Fact]
    public async Task Push_waits_while_its_open_requests_carry_too_many_bytes()
    {
        var (pusher, cancellation) = (new TestPusher(), TestContext.Current.CancellationToken);
        await using var node = await TestNode.LeaderAsync();
        node.Subscriptions.Pusher = pusher;
        await node.SubscribeAsync(Push);
        var deliveries = await pusher.NextAsync();
        foreach (var key in "abcd")
        {
            // JSON takes six bytes for each of these characters.
            await node.PutAsync($"{key}", new string('\u0001', 1_000_000));
        }

        var open = new List<Delivery>();
        while (open.Count < 3)
        {
            open.Add(await deliveries.NextAsync(cancellation).AsTask().WaitAsync(Patience, cancellation));
        }

        var fourth = deliveries.NextAsync(cancellation).AsTask();
        Assert.Equal("3", (await node.StatusAsync()).Text("claimed"));
        Assert.False(fourth.IsCompleted);

        deliveries.Report(open[0], new DeliveryOutcome.Delivered());

        var last = Assert.Single((await fourth.WaitAsync(Patience, cancellation)).Events);
        Assert.Equal("d"u8.ToArray(), last.Key.ToArray());
    }

    [Fact]
    public async Task Push_that_runs_out_of_memory_begins_anew()
    {
        var (pusher, cancellation) = (new TestPusher(), TestContext.Current.CancellationToken);
        await using var node = await TestNode.LeaderAsync();
        node.Subscriptions.Pusher = new FailsOnce(pusher);
        await node.SubscribeAsync(Push);
        await node.PutAsync("a", "1");

        var deliveries = await pusher.NextAsync();

        var delivery = await deliveries.NextAsync(cancellation).AsTask().WaitAsync(Patience, cancellation);
        Assert.Equal(1, Assert.Single(delivery.Events).Attempt);
    }

    [Fact]
    public async Task Long_event_waits_for_memory_while_short_ones_go_on()
    {
        await using var node = await TestNode.LeaderAsync();
        using var others = node.Services.Budgets.SubscriptionEvents.Open();
        await node.SubscribeAsync();
        await node.PutAsync("a", "1");
        await node.PutAsync("b", Long);
        others.Resize(others.Pool.Maximum);

        Assert.Equal(["insert a"], (await node.TakeAsync()).Shown);
        await node.TakesNothingAsync();
        var waiting = node.TakeAsync();
        others.Dispose();

        var taken = Assert.Single((await waiting).Events);
        Assert.Equal(("1", Long), (taken.Text("attempt"), taken.GetProperty("after").Text("value")));
        await TakeAllAsync(others);
    }

    [Fact]
    public async Task Push_holds_memory_until_its_request_ends()
    {
        var (pusher, cancellation) = (new TestPusher(), TestContext.Current.CancellationToken);
        await using var node = await TestNode.LeaderAsync();
        using var others = node.Services.Budgets.SubscriptionEvents.Open();
        node.Subscriptions.Pusher = pusher;
        await node.SubscribeAsync(Push);
        var deliveries = await pusher.NextAsync();

        // Enough to render one such event, which may grow sixfold and is in memory twice, but not a second one.
        others.Resize(others.Pool.Available - others.Pool.SmallReserve - (9 << 20));
        await node.PutAsync("a", Long);
        await node.PutAsync("b", Long);
        var first = await deliveries.NextAsync(cancellation).AsTask().WaitAsync(Patience, cancellation);

        var second = deliveries.NextAsync(cancellation).AsTask();
        Assert.Equal("2", (await node.StatusAsync()).Text("open"));
        Assert.False(second.IsCompleted);
        first.Dispose();

        Assert.Equal(1, Assert.Single((await second.WaitAsync(Patience, cancellation)).Events).Attempt);
    }

    [Fact]
    public async Task Push_that_hangs_leaves_memory_for_other_subscriptions()
    {
        var (pusher, cancellation) = (new TestPusher(), TestContext.Current.CancellationToken);
        await using var node = await TestNode.LeaderAsync();
        node.Subscriptions.Pusher = pusher;
        await node.ExpectAsync(201, "PUT", "/v1/subscriptions/hangs", Push);
        await node.SubscribeAsync();
        var deliveries = await pusher.NextAsync();
        await node.PutAsync("a", new string('a', 100_000));
        await node.PutAsync("b", new string('b', 100_000));
        var first = await deliveries.NextAsync(cancellation).AsTask().WaitAsync(Patience, cancellation);
        first.Memory.Resize(first.Memory.Pool.Available / 2);

        var second = deliveries.NextAsync(cancellation).AsTask();
        Assert.Equal(["insert a", "insert b"], (await node.DrainAsync(2)).Select(TestWorker.Show));
        Assert.False(second.IsCompleted);
        first.Dispose();

        Assert.Equal(1, Assert.Single((await second.WaitAsync(Patience, cancellation)).Events).Attempt);
    }

    [Fact]
    public async Task Worker_that_leaves_its_wait_at_a_follower_gets_no_claim()
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using var first = leader;
        await using var second = follower;
        var keeper = leader.Subscriptions;
        await leader.SubscribeAsync("{\"claimFor\":\"1h\"}");
        await leader.PutAsync("a", Long);
        // Without memory the take uses up a claim's number before it waits, which shows that it has arrived.
        using var others = leader.Services.Budgets.SubscriptionEvents.Open();
        others.Resize(others.Pool.Maximum);
        using var leaves = new CancellationTokenSource();
        var waiting = follower.Http.PostAsync(
            new Uri($"{TestWorker.Path}/take?wait=10m", UriKind.Relative),
            content: null,
            leaves.Token
        );
        await Eventually.HoldsAsync(
            "a take that waits",
            () =>
                Task.FromResult(
                    keeper.TryFind("s", out var found) && found!.Ledger.Change(static ledger => ledger.LastClaim) > 0
                )
        );

        await leaves.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
        await Eventually.HoldsAsync(
            "the end of the take",
            async () => (await leader.GetAsync("/metrics")).Text.Contains(TakeThatLeft, StringComparison.Ordinal)
        );
        others.Dispose();
        Assert.Equal("1", Assert.Single((await leader.TakeAsync()).Events).Text("attempt"));
    }

    [Fact]
    public async Task Long_dead_letter_needs_memory_and_comes_back_whole()
    {
        await using var node = await TestNode.LeaderAsync();
        using var others = node.Services.Budgets.SubscriptionEvents.Open();
        await node.SubscribeAsync("""{"retries":[]}""");
        await node.PutAsync("a", Long);
        await node.FailAsync(await node.TakeAsync());
        await Eventually.HoldsAsync("a letter", async () => (await node.StatusAsync()).Text("dead") == "1");

        await TakeAllAsync(others);
        await node.ExpectAsync(503, "GET", $"{TestWorker.Path}/dead");
        others.Dispose();
        var listed = (await node.ExpectAsync(200, "GET", $"{TestWorker.Path}/dead")).Json.GetProperty("items")[0];
        await node.ExpectAsync(200, "POST", $"{TestWorker.Path}/replay", """{"dead":true}""");

        Assert.All(
            [listed.GetProperty("event"), .. await node.DrainAsync(1)],
            one => Assert.Equal(Long, one.GetProperty("after").Text("value"))
        );
        await TakeAllAsync(others);
    }

    /// <summary>Waits until every event has given its memory back, and then takes all of it.</summary>
    private static async Task TakeAllAsync(Reservation others)
    {
        await Eventually.HoldsAsync("an empty pool", () => Task.FromResult(others.Pool.Used == 0));
        others.Resize(others.Pool.Maximum);
    }

    private sealed class FailsOnce(IPusher then) : IPusher
    {
        private int _calls;

        public string? ValidateTarget(PushTarget target) => null;

        public Task PushAsync(IDeliveries deliveries, CancellationToken stopped) =>
            Interlocked.Increment(ref _calls) == 1
                ? Task.FromException(new InsufficientMemoryException())
                : then.PushAsync(deliveries, stopped);
    }
}
