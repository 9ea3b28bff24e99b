using System.Collections.Concurrent;
using RaftCluster.Client;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.SignIn;

/// <summary>The .NET client at real nodes, with JWTs that are shorter than its operations.</summary>
[Long]
public sealed class ShortJwtClientTests : SignInFixture
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Waiter_for_a_lock_keeps_its_position_with_a_new_jwt(bool isBlocking)
    {
        await DefineAsync("{'rules':[{'role':'write'}]}");
        await ExpectAsync(200, "PUT /v1/locks/job?owner=first&ttl=1h");
        // To the client each JWT lasts a second, so it asks all the time. It gets a new one when the clock has moved.
        var jwts = new ConcurrentDictionary<long, string>();
        using var client = ClientOf(() => jwts.GetOrAdd(Now, now => Jwt($"{{'iat':{now + 59}}}")));
        var options = new LockOptions { Owner = "ada", TimeToLive = TimeSpan.FromHours(1) };
        Task<LockHandle> AcquireAsync() => client.Locks.AcquireAsync("job", options, Cancellation);
        var waiting = isBlocking ? Task.Run(() => BlockingCalls.Run(AcquireAsync), Cancellation) : AcquireAsync();
        await WaitForQueueAsync("ada");
        var last = SendAsync("PUT /v1/locks/job?owner=last&ttl=1h&wait=10m");
        await WaitForQueueAsync("last");

        // A request that is sent after the first step has a JWT that outlasts the second.
        var before = await CountRequestsAsync();
        Advance(TimeSpan.FromSeconds(30));
        await Eventually.HoldsAsync("a new request", async () => await CountRequestsAsync() > before);
        Advance(TimeSpan.FromSeconds(30));
        await ExpectAsync(200, "DELETE /v1/locks/job?owner=first");

        Assert.Same(waiting, await Task.WhenAny(waiting, last));
        await (await waiting).DisposeAsync();
        Assert.Equal(200, (await last).Status);
    }

    [Fact]
    public async Task Rows_of_a_feed_come_once_although_its_jwt_expires_among_them()
    {
        await DefineAsync("{'limits':{'readBytes':300000}}");
        var keys = Enumerable.Range(10, 20).Select(at => $"ada/{at}").ToList();
        foreach (var key in keys)
        {
            await ExpectAsync(201, $"PUT /v1/tables/notes/rows/{key} {{'text':'{new string('x', 40_000)}'}}");
        }

        await ExpectAsync(200, "GET /v1/tables/notes");
        using var client = ClientOf(() => Jwt());
        var query = new FeedQuery
        {
            From = 0,
            Table = "notes",
            Prefix = "ada/",
            WithProgress = true,
        };
        var seen = new List<string>();

        await foreach (
            var rows in client.Follow(query).TakeWhile(rows => rows.IsSnapshot).WithCancellation(Cancellation)
        )
        {
            Advance(TimeSpan.FromSeconds(seen.Count == 0 ? 60 : 0));
            seen.AddRange(rows.Changes.Select(row => row.Key));
        }

        Assert.Equal(keys, seen);
    }

    private Task WaitForQueueAsync(string owner) =>
        Eventually.HoldsAsync(
            $"{owner} waits",
            async () => (await SendAsync("GET /v1/locks/job")).Text.Contains($"\"{owner}\"", StringComparison.Ordinal)
        );

    private async Task<long> CountRequestsAsync() =>
        await CountRequestsAsync(Follower) + await CountRequestsAsync(Leader);

    private static async Task<long> CountRequestsAsync(TestNode node) =>
        (await node.GetAsync("/v1/node/callers", $"Authorization: Bearer {Admin}"))
            .Json.GetProperty("items")
            .EnumerateArray()
            .Where(item => item.GetProperty("name").ValueEquals("shop:ada"))
            .Sum(item => item.GetProperty("requests").GetInt64());

    private RaftClusterClient ClientOf(Func<string> jwt) =>
        new(
            new RaftClusterOptions
            {
                // With one endpoint, the client would resend a long wait anyway.
                Endpoints = [Follower.Self.Url, Leader.Self.Url],
                FollowLeader = false,
                RenewToken = (_, _) => new(jwt()),
            }
        );
}
