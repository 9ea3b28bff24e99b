using RaftCluster.Client;
using SessionToken = RaftCluster.Node.Core.Consistency.SessionToken;

namespace RaftCluster.Tests.Client;

/// <summary>A client outlives a restore, which begins another history at a lower revision.</summary>
public sealed class RestoredClusterTests : IDisposable
{
    private static readonly string _old = new SessionToken(ClusterId: 1, Epoch: 1, Revision: 70).ToString();
    private static readonly string _new = new SessionToken(ClusterId: 2, Epoch: 2, Revision: 5).ToString();

    private readonly VirtualTime _time = new(jumps: false);
    private readonly Script _script = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private IEnumerable<string?> Sent => _script.Requests.Select(asked => asked.Header("Raft-Session"));

    public void Dispose() => _script.Dispose();

    [Fact]
    public async Task Session_read_goes_on_in_the_new_history()
    {
        using var client = Refuses(Writes(_script, _old, 70)).Answer(404).Client(_time);
        _ = await client.PutAsync("a", "v"u8.ToArray(), cancellation: Cancellation);

        var found = await client.GetAsync("a", new() { Consistency = Consistency.Session }, Cancellation);

        Assert.Null(found.Row);
        Assert.Equal([null, _old, _new], Sent);
    }

    [Fact]
    public async Task Read_without_time_for_its_new_session_times_out()
    {
        using var client = Refuses(Writes(_script, _old, 70), takes: TimeSpan.FromSeconds(5)).Client(_time);
        _ = await client.PutAsync("a", "v"u8.ToArray(), cancellation: Cancellation);
        var read = new ReadOptions { Consistency = Consistency.Session, Patience = TimeSpan.FromSeconds(5) };

        var failure = await Assert.ThrowsAsync<ClusterUnavailableException>(() =>
            client.GetAsync("a", read, Cancellation)
        );

        Assert.Contains("no time was left", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Write_at_a_lower_revision_begins_the_new_session()
    {
        using var client = Writes(Writes(_script, _old, 70), _new, 5).Client(_time);

        _ = await client.PutAsync("a", "v"u8.ToArray(), cancellation: Cancellation);
        _ = await client.PutAsync("a", "v"u8.ToArray(), cancellation: Cancellation);

        Assert.Equal(_new, client.SessionToken);
    }

    [Fact]
    public async Task Token_that_the_caller_set_is_rejected()
    {
        using var client = Refuses(_script).Client(_time);
        client.SessionToken = _old;

        var refused = await Assert.ThrowsAsync<RaftClusterException>(() =>
            client.GetAsync("a", new() { Consistency = Consistency.Session }, Cancellation)
        );

        Assert.Equal(("malformed", _old), (refused.Code, client.SessionToken));
    }

    [Theory]
    [InlineData(null, "forbidden")]
    [InlineData(71L, "malformed")]
    public async Task New_feed_begins_anew_unless_it_names_a_revision(long? from, string end)
    {
        using var client = Refuses(Writes(_script, _old, 70))
            .Problem(403, "forbidden", "not-applied", retryable: false)
            .Client(_time);
        _ = await client.PutAsync("a", "v"u8.ToArray(), cancellation: Cancellation);

        var refused = await Assert.ThrowsAsync<RaftClusterException>(async () =>
            await client.Follow(new FeedQuery { From = from }).FirstAsync(Cancellation)
        );

        Assert.Equal((end, _new), (refused.Code, client.SessionToken));
    }

    [Fact]
    public async Task Fence_names_the_history_of_its_grant_at_its_own_client()
    {
        const string granted = """{"name":"jobs","owner":"me","fence":70,"lease":70}""";
        _script.Json(200, granted, ("Raft-Session", _old));
        using var client = Refuses(Writes(Refuses(_script), _new, 5)).Client(_time);
        using var ofAnotherSite = _script.Client(_time);
        await using var held = await client.Locks.AcquireAsync("jobs", cancellation: Cancellation);
        var fenced = new WriteOptions { Fences = [held.Fence] };

        await Assert.ThrowsAsync<FencedException>(() => client.PutAsync("a", "v"u8.ToArray(), fenced, Cancellation));
        _ = await ofAnotherSite.PutAsync("a", "v"u8.ToArray(), fenced, Cancellation);

        Assert.Equal([null, _old, null], Sent);
        Assert.Equal(Fence.Parse("jobs;70"), held.Fence);
    }

    private static Script Writes(Script script, string token, long revision) =>
        script.Json(
            200,
            $$"""{"revision":{{revision}},"version":1}""",
            ("Raft-Session", token),
            ("Raft-Revision", $"{revision}")
        );

    private Script Refuses(Script script, TimeSpan takes = default) =>
        script.Then(_ =>
        {
            var response = Script.Response(400, "", "text/plain", [("Raft-Session", _new), ("Raft-Revision", "5")]);
            response.Content = new Rejection(whenRead: () => _time.Advance(takes));
            return Task.FromResult(response);
        });

    /// <summary>Time that passed any earlier would cancel the attempt before it has read the rejection.</summary>
    private sealed class Rejection(Action whenRead)
        : StringContent(
            """{"title":"t","status":400,"code":"malformed","outcome":"not-applied","field":"Raft-Session"}""",
            encoding: null,
            "application/problem+json"
        )
    {
        protected override void Dispose(bool disposing)
        {
            base.Dispose(disposing);
            whenRead();
        }
    }
}
