using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftCluster.Client;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Client;

/// <summary>Workers of the client, against a node.</summary>
public sealed class SubscriptionTests : IAsyncLifetime
{
    /// <summary>No claim runs out and no event is retried by itself while a test runs.</summary>
    private static readonly SubscriptionDefinition _definition = new()
    {
        Prefix = "jobs/",
        On = [ChangeKind.Insert, ChangeKind.Delete],
        ClaimFor = TimeSpan.FromMinutes(30),
        Retries = [TimeSpan.FromHours(1)],
    };

    private TestNode _node = null!;
    private RaftClusterClient _client = null!;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private SubscriptionClient Jobs => _client.Subscriptions["jobs"];

    public async ValueTask InitializeAsync()
    {
        _node = await TestNode.LeaderAsync();
        Node.Features.Subscriptions.TestWorker.DateChanges(_node);
        _client = new(new RaftClusterOptions { Endpoints = [_node.Self.Url], Patience = TimeSpan.FromMinutes(2) });
    }

    public ValueTask DisposeAsync()
    {
        _client.Dispose();
        return _node.DisposeAsync();
    }

    [Fact]
    public async Task Definition_is_read_back_and_stored_again_as_it_is()
    {
        var made = await Jobs.DefineAsync(_definition with { Hold = TimeSpan.FromMinutes(90.5) }, Cancellation);
        var status = Assert.Single(await _client.Subscriptions.ListAsync(Cancellation));
        var again = await Jobs.DefineAsync(status.Definition, Cancellation);

        Assert.Equal((true, false, made.Revision), (made.IsNew, again.IsNew, again.Revision));
        Assert.Equal(
            (TimeSpan.FromMinutes(90.5), SubscriptionOrder.Key),
            (status.Definition.Hold, status.Definition.Order)
        );
        Assert.Equal(_definition.On, status.Definition.On);
        Assert.True(await Jobs.DeleteAsync(Cancellation));
        Assert.Null(await Jobs.GetAsync(Cancellation));
    }

    [Fact]
    public async Task Loop_finishes_what_it_passed_and_fails_only_where_it_throws()
    {
        await FillAsync(4);
        List<int> seen = [];
        await Assert.ThrowsAsync<InvalidOperationException>(async () =>
        {
            await foreach (var job in Jobs.Take<Job>(cancellationToken: Cancellation))
            {
                seen.Add(job.Value.Number);
                _ = seen.Count < 3 ? 0 : throw new InvalidOperationException();
            }
        });

        var status = (await Jobs.GetAsync(Cancellation))!;
        Assert.Equal([1, 2, 3], seen);
        Assert.Equal((2, 1, 0), (status.Attempts!.Delivered, status.Retrying, status.Claimed));
        var rest = await Jobs.Take<Job>(cancellationToken: Cancellation).FirstAsync(Cancellation);
        Assert.Equal((4, 1), (rest.Value.Number, rest.Attempt));
    }

    [Fact]
    public async Task Again_brings_the_event_back_until_it_is_a_dead_letter()
    {
        await FillAsync(1);
        await foreach (var job in Jobs.Take<Job>(cancellationToken: Cancellation))
        {
            job.Again(TimeSpan.Zero, $"busy {job.Attempt}");
            if (job.Attempt == 2)
            {
                break;
            }
        }

        await AwaitAsync(status => status.Dead == 1);
        var letter = await Jobs.ListDeadLettersAsync(Cancellation).SingleAsync(Cancellation);
        Assert.Equal(("jobs/1", 2, "busy 2"), (letter.Event.Change.Key, letter.Attempts, letter.Why));

        await Jobs.ReplayDeadLettersAsync(Cancellation);
        await foreach (var job in Jobs.Take(cancellationToken: Cancellation))
        {
            Assert.Equal(letter.Event.Id, job.Id);
            Assert.True(await job.DoneAsync(Cancellation));
            break;
        }

        await AwaitAsync(status => status.Dead == 0);
    }

    [Fact]
    public async Task Unreadable_row_fails_alone_and_a_delete_has_the_row_before()
    {
        await _node.PutAsync("jobs/old", """{"number":7}""");
        await FillAsync(0);
        await _node.PutAsync("jobs/bad", "no JSON");
        await _node.SendAsync("DELETE", "/v1/kv/jobs/old");
        List<string> unreadable = [];

        var options = new TakeOptions { OnUnreadable = (taken, _) => unreadable.Add(taken.Change.Key) };
        var job = await Jobs.Take<Job>(options, Cancellation).FirstAsync(Cancellation);
        Assert.Equal((ChangeKind.Delete, 7), (job.Change.Kind, job.Value.Number));
        Assert.Equal(["jobs/bad"], unreadable);
    }

    [Fact]
    public async Task Row_whose_type_throws_anything_fails_alone()
    {
        await FillAsync(2);
        List<Exception> causes = [];

        var options = new TakeOptions { OnUnreadable = (_, cause) => causes.Add(cause) };
        var job = await Jobs.Take<EvenJob>(options, Cancellation).FirstAsync(Cancellation);

        Assert.Equal(2, job.Value.Number);
        Assert.IsType<InvalidOperationException>(Assert.Single(causes));
    }

    [Fact]
    public async Task Host_that_stops_hands_its_event_back_without_an_attempt()
    {
        await FillAsync(1);
        var begun = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var services = new ServiceCollection().AddSingleton(_client).AddSingleton(begun);
        services.AddSubscriptionWorker<Job, EndlessHandler>("jobs");
        await using var provider = services.BuildServiceProvider();
        var worker = provider.GetRequiredService<IHostedService>();
        await worker.StartAsync(Cancellation);
        await begun.Task.WaitAsync(Cancellation);

        await worker.StopAsync(Cancellation);

        Assert.Equal(1, (await Jobs.Take(cancellationToken: Cancellation).FirstAsync(Cancellation)).Attempt);
    }

    [Fact]
    public async Task Batch_is_done_when_the_loop_asks_for_the_next()
    {
        await FillAsync(5);
        await AwaitAsync(status => status.Open == 5);
        var sizes = await Jobs.TakeBatches<Job>(new TakeOptions { Most = 3 }, Cancellation)
            .Select(batch => batch.Count)
            .Take(2)
            .ToListAsync(Cancellation);

        Assert.Equal([3, 2], sizes);
        Assert.Equal(3, (await Jobs.GetAsync(Cancellation))!.Attempts!.Delivered);
    }

    [Fact]
    public async Task Loop_on_a_missing_subscription_ends_with_the_rejection()
    {
        var refused = await Assert.ThrowsAsync<RaftClusterException>(async () =>
            await Jobs.Take(cancellationToken: Cancellation).FirstAsync(Cancellation)
        );

        Assert.Equal(404, refused.Problem!.Status);
    }

    [Fact]
    public async Task Hosted_service_defines_handles_and_outlives_a_failing_handler()
    {
        var handled = new ConcurrentBag<int>();
        var services = new ServiceCollection().AddSingleton(_client).AddSingleton(handled);
        services.AddSubscriptionWorker<Job, Handler>(
            "jobs",
            new SubscriptionWorkerOptions { Concurrency = 2, Definition = _definition }
        );
        await using var provider = services.BuildServiceProvider();
        var worker = provider.GetRequiredService<IHostedService>();
        await worker.StartAsync(Cancellation);
        await AwaitAsync(_ => true);
        await PutAsync(4);

        await AwaitAsync(status => status is { Attempts.Delivered: 3, Retrying: 1 });
        await worker.StopAsync(Cancellation);
        Assert.Equal([1, 3, 4], handled.Order());
        Assert.Equal("InvalidOperationException: two", (await Jobs.GetAsync(Cancellation))!.LastFailure);
    }

    [Fact]
    public async Task Slow_job_extends_its_claim_and_is_told_when_that_is_rejected()
    {
        var time = new VirtualTime(jumps: false);
        var script = new Script()
            .Json(
                200,
                """
                {"claim":17,"until":"30s","events":[{"id":"1-0-3f9c","revision":1,"at":"2026-01-01T00:00:00Z",
                "op":"insert","table":"t","key":"a","before":null,"after":{}}]}
                """
            )
            .Problem(409, "conflict", "not-applied", retryable: false)
            .Afterwards(_ => Task.FromResult(Script.Response(200, "{}", "application/json", [])));
        using var client = script.Client(time, Script.N1);
        await using var jobs = client
            .Subscriptions["jobs"]
            .Take(cancellationToken: Cancellation)
            .GetAsyncEnumerator(Cancellation);
        await jobs.MoveNextAsync();

        time.Advance(TimeSpan.FromSeconds(10));
        await Eventually.HoldsAsync("a lost claim", () => jobs.Current.Lost.IsCancellationRequested);
        Assert.Equal(
            ("/v1/subscriptions/jobs/extend", """{"claim":17}"""),
            (script.Requests[1].Target, script.Requests[1].Body)
        );
    }

    private async Task FillAsync(int count)
    {
        await Jobs.DefineAsync(_definition, Cancellation);
        await PutAsync(count);
    }

    private async Task PutAsync(int count)
    {
        for (var number = 1; number <= count; number++)
        {
            await _node.PutAsync($"jobs/{number}", $$"""{"number":{{number}}}""");
        }
    }

    private Task AwaitAsync(Func<SubscriptionStatus, bool> isSo) =>
        Eventually.HoldsAsync(
            "the subscription's status",
            async () => await Jobs.GetAsync(Cancellation) is { } status && isSo(status)
        );

    public sealed record Job(int Number);

    public sealed record EvenJob(int Number)
    {
        public int Number { get; } = Number % 2 == 0 ? Number : throw new InvalidOperationException("odd");
    }

    public sealed class EndlessHandler(TaskCompletionSource begun) : ISubscriptionHandler<Job>
    {
        public Task HandleAsync(TakenEvent<Job> taken, CancellationToken cancellationToken)
        {
            begun.SetResult();
            return Task.Delay(Timeout.Infinite, cancellationToken);
        }
    }

    public sealed class Handler(ConcurrentBag<int> handled) : ISubscriptionHandler<Job>
    {
        public Task HandleAsync(TakenEvent<Job> taken, CancellationToken cancellationToken)
        {
            handled.Add(taken.Value.Number == 2 ? throw new InvalidOperationException("two") : taken.Value.Number);
            return Task.CompletedTask;
        }
    }
}
