using RaftCluster.Client;

namespace RaftCluster.Tests.Client;

public sealed class RateLimitTests : IDisposable
{
    private readonly VirtualTime _time = new();
    private readonly Script _script = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _script.Dispose();

    [Fact]
    public async Task Client_at_its_limit_waits_and_stays_with_its_node()
    {
        using var client = Limited(seconds: 2).Json(200, """{"revision":8,"version":2}""").Client(_time);

        _ = await client.PutAsync("a", "v"u8.ToArray(), cancellation: Cancellation);

        Assert.Equal(["n1", "n1"], _script.Hosts);
        Assert.Equal([TimeSpan.FromSeconds(2)], _time.Pauses);
    }

    [Fact]
    public async Task Wait_beyond_the_timeout_fails_as_not_applied()
    {
        using var client = Limited(seconds: 3600).Client(_time);

        var failure = await Assert.ThrowsAsync<ClusterUnavailableException>(() =>
            client.PutAsync("a", "v"u8.ToArray(), cancellation: Cancellation)
        );

        Assert.Equal(("rate-limited", Outcome.NotApplied), (failure.Code, failure.Outcome));
    }

    [Fact]
    public async Task Unknown_outcome_stays_unknown_when_the_retry_is_limited()
    {
        _script.Break();
        using var client = Limited(seconds: 3600).Client(_time);

        await Assert.ThrowsAsync<OutcomeUnknownException>(() =>
            client.PutAsync("a", "v"u8.ToArray(), cancellation: Cancellation)
        );
    }

    [Fact]
    public async Task Feed_at_its_limit_waits_and_stays_with_its_node()
    {
        using var client = Limited(seconds: 2).Problem(403, "forbidden", "not-applied", retryable: false).Client(_time);

        await Assert.ThrowsAsync<RaftClusterException>(async () =>
            await client.Follow(new FeedQuery()).ToListAsync(Cancellation)
        );

        Assert.Equal(["n1", "n1"], _script.Hosts);
        Assert.Equal([TimeSpan.FromSeconds(2)], _time.Pauses);
    }

    private Script Limited(int seconds) =>
        _script.Problem(429, "rate-limited", "not-applied", retryable: true, ("Retry-After", $"{seconds}"));
}
