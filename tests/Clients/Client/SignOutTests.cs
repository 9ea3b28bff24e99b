using System.Buffers.Text;
using System.Collections.Concurrent;
using System.Text;
using System.Threading.Channels;
using Medallion.Threading.RaftCluster;
using Microsoft.Extensions.Time.Testing;
using RaftCluster.Client;
using RaftCluster.Tests.Integrations;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Client;

/// <summary>Work that lasts belongs to its user. The node needs no token, so only the client can stop it.</summary>
public sealed class SignOutTests : IAsyncLifetime
{
    private static readonly TimeSpan _hour = TimeSpan.FromHours(1);
    private static readonly LockOptions _long = new() { TimeToLive = _hour };

    private readonly ConcurrentQueue<(string Path, string? Token)> _sent = new();
    private TestNode _node = null!;
    private Interceptor _handler = null!;
    private RaftClusterClient _other = null!;
    private volatile string _token = TokenOf("ada");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private RaftClusterOptions Options => new() { Endpoints = [_node.Self.Url], Patience = TimeSpan.FromMinutes(4) };

    public async ValueTask InitializeAsync()
    {
        _node = await TestNode.LeaderAsync();
        Node.Features.Subscriptions.TestWorker.DateChanges(_node);
        _other = new(Options);
        _handler = new Interceptor(request =>
        {
            _sent.Enqueue((request.RequestUri!.AbsolutePath, request.Headers.Authorization?.Parameter));
            request.Headers.Authorization = null;
            return Task.CompletedTask;
        });
    }

    public ValueTask DisposeAsync()
    {
        _handler.Dispose();
        _other.Dispose();
        return _node.DisposeAsync();
    }

    [Theory]
    [InlineData(true, "ada", "ben")]
    [InlineData(false, "ada", "ben")]
    [InlineData(true, "ada.secret", "ben.secret")]
    [InlineData(false, "ada.secret", "ben.secret")]
    public async Task Waiting_feed_throws_at_a_sign_out(bool renews, string first, string next)
    {
        _token = TokenOf(first);
        using var client = Open(renews);
        var feed = client.Follow(new() { Table = "kv", From = await PutAsync("a") });
        await using var events = feed.GetAsyncEnumerator(Cancellation);
        Assert.True(await events.MoveNextAsync());
        var waiting = events.MoveNextAsync().AsTask();

        SwitchTo(next, client);

        await AssertSignedOutAsync(() => waiting);
        await AssertSignedOutAsync(() => feed.FirstAsync(Cancellation).AsTask());
    }

    [Fact]
    public async Task Feed_stops_before_the_first_event_after_a_change_of_subject()
    {
        using var client = Open(renews: false);
        var feed = client.Follow(new() { Table = "kv", From = await PutAsync("a") });
        await using var events = feed.GetAsyncEnumerator(Cancellation);
        Assert.True(await events.MoveNextAsync());

        _token = TokenOf("ben");
        _ = await PutAsync("b");

        await AssertSignedOutAsync(() => events.MoveNextAsync().AsTask());
        _token = TokenOf("ada");
        var resumed = await client.Follow(new() { Table = "kv", From = feed.Next }).FirstAsync(Cancellation);
        Assert.Equal("b", Assert.Single(resumed.Changes).Key);
    }

    [Fact]
    public async Task Feed_does_not_reconnect_as_another_subject()
    {
        using var script = new Script().Problem(401, "unauthenticated", "not-applied", false);
        using var client = new RaftClusterClient(
            Options with
            {
                Handler = script,
                RenewToken = (rejected, _) => new(TokenOf(rejected is null ? "ada" : "ben")),
            }
        );

        await AssertSignedOutAsync(() => client.Follow(new()).FirstAsync(Cancellation).AsTask());

        Assert.Equal($"Bearer {TokenOf("ada")}", Assert.Single(script.Requests).Header("Authorization"));
    }

    [Theory]
    [InlineData("ada", "ada")]
    [InlineData("old.secret", "new.secret")]
    public async Task Feed_worker_and_lock_continue_with_a_rotated_token(string first, string next)
    {
        _token = TokenOf(first);
        using var client = Open(renews: false);
        await using var held = await client.Locks.AcquireAsync("job", _long, Cancellation);
        await using var jobs = await OpenWorkerAsync(client);
        var feed = client.Follow(new() { Table = "kv", From = await PutAsync("jobs/1") });
        await using var events = feed.GetAsyncEnumerator(Cancellation);
        Assert.True(await events.MoveNextAsync() && await jobs.MoveNextAsync());

        _token = TokenOf(next) + "2";
        _ = await PutAsync("jobs/2");

        Assert.True(await events.MoveNextAsync() && await jobs.MoveNextAsync());
        Assert.Equal(("jobs/2", "jobs/2"), (events.Current.Changes[0].Key, jobs.Current.Key));
        Assert.True(await held.ReleaseAsync(Cancellation));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Worker_neither_settles_nor_takes_as_the_next_user(bool forgets)
    {
        using var client = Open(renews: forgets);
        await using var jobs = await OpenWorkerAsync(client);
        _ = await PutAsync("jobs/1");
        Assert.True(await jobs.MoveNextAsync());
        var taken = jobs.Current;

        SwitchTo("ben", forgets ? client : null);
        _ = await PutAsync("jobs/2");

        Assert.Equal(forgets, taken.Lost.IsCancellationRequested);
        await AssertSignedOutAsync(() => jobs.MoveNextAsync().AsTask());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Lock_lease_and_leadership_are_lost_at_a_sign_out(bool renews)
    {
        using var client = Open(renews);
        await using var held = await client.Locks.AcquireAsync("job", _long, Cancellation);
        await using var lead = await client.Elections.CampaignAsync("chief", "ada", _long, Cancellation);
        var lease = await client.Leases.HoldAsync(_hour, cancellation: Cancellation);

        SwitchTo("ben", client);

        Assert.All([held.Lost, lead.Lost, lease.Lost], lost => Assert.True(lost.IsCancellationRequested));
        await lease.DisposeAsync();
        await AssertSignedOutAsync(() => held.ReleaseAsync(Cancellation));
        await AssertSignedOutAsync(() => lead.ProclaimAsync("ben", Cancellation));
        await using var next = await client.Locks.AcquireAsync("another", _long, Cancellation);
        Assert.False(next.Lost.IsCancellationRequested);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Write_with_a_users_fence_is_not_sent_as_the_next_user(bool forgets)
    {
        using var client = Open(renews: forgets);
        await using var held = await client.Locks.AcquireAsync("job", _long, Cancellation);
        var fenced = new WriteOptions { Fences = [held.Fence] };
        Assert.IsType<PutResult.Written>(await client.PutAsync("a", new byte[1], fenced, Cancellation));

        SwitchTo("ben", forgets ? client : null);

        await AssertSignedOutAsync(() => client.PutAsync("a", new byte[1], fenced, Cancellation));
    }

    [Fact]
    public async Task Lease_is_lost_at_its_first_renewal_after_a_change_of_subject()
    {
        var time = new FakeTimeProvider();
        using var script = new Script().Json(200, """{"id":1,"ttl":"90s","ttlMs":90000}""");
        using var client = new RaftClusterClient(
            Options with
            {
                Handler = script,
                Time = time,
                FollowLeader = false,
                TokenProvider = _ => new(_token),
            }
        );
        await using var lease = await client.Leases.HoldAsync(TimeSpan.FromSeconds(90), cancellation: Cancellation);

        _token = TokenOf("ben");
        time.Advance(TimeSpan.FromSeconds(31));

        await Eventually.HoldsAsync("the lease is lost", () => lease.Lost.IsCancellationRequested);
        Assert.Single(script.Requests);
    }

    [Theory]
    [InlineData("lock", "/v1/locks/job")]
    [InlineData("campaign", "/v1/locks/job")]
    [InlineData("observer", "/v1/changes")]
    [InlineData("semaphore", "/v1/changes")]
    public async Task Wait_ends_at_a_sign_out(string kind, string waitsAt)
    {
        using var client = Open(renews: true);
        await using var held = await _other.Locks.AcquireAsync("job", _long, Cancellation);
        await using var place = await SemaphoreAsync(_other);
        var waiting = kind switch
        {
            "lock" => client.Locks.AcquireAsync("job", _long, Cancellation),
            "campaign" => client.Elections.CampaignAsync("job", "ada", _long, Cancellation),
            "observer" => client.Elections.ObserveAsync("job", Cancellation).CountAsync(Cancellation).AsTask(),
            _ => (Task)SemaphoreAsync(client),
        };
        await Eventually.HoldsAsync("it waits", () => _sent.Any(sent => sent.Path == waitsAt));

        SwitchTo("ben", client);

        await AssertSignedOutAsync(() => waiting);
        await Assert.ThrowsAsync<RaftClusterException>(() => waiting);

        static async Task<IAsyncDisposable> SemaphoreAsync(RaftClusterClient of) =>
            await new RaftClusterDistributedSemaphore("a", 1, of, new() { Expiry = _hour }).AcquireAsync(
                cancellationToken: Cancellation
            );
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Waiter_gets_no_lock_after_a_change_of_subject(bool campaigns)
    {
        using var client = Open(renews: false);
        await using var held = await _other.Locks.AcquireAsync("job", _long, Cancellation);
        var waiting = campaigns
            ? client.Elections.CampaignAsync("job", "ada", _long, Cancellation)
            : (Task)client.Locks.AcquireAsync("job", _long, Cancellation);
        await Eventually.HoldsAsync("it waits", () => _sent.Any(sent => sent.Path == "/v1/locks/job"));

        _token = TokenOf("ben");
        Assert.True(await held.ReleaseAsync(Cancellation));

        await AssertSignedOutAsync(() => waiting);
    }

    [Fact]
    public async Task Wait_that_is_sent_again_ends_at_a_change_of_subject()
    {
        using var losing = new Interceptor(_ =>
        {
            _token = TokenOf("ben");
            throw new HttpRequestException(HttpRequestError.ResponseEnded, "the connection is lost");
        });
        using var client = new RaftClusterClient(Options with { Handler = losing, TokenProvider = _ => new(_token) });

        await AssertSignedOutAsync(() => client.Locks.AcquireAsync("job", _long, Cancellation));
    }

    [Fact]
    public async Task Single_instance_service_runs_again_with_its_next_token()
    {
        using var client = Open(renews: true);
        using var service = new Service(client);
        await service.StartAsync(Cancellation);
        var first = await service.Turns.Reader.ReadAsync(Cancellation);

        SwitchTo("ben", client);
        _ = await _other.Locks.ReleaseAsync("service", new() { Fence = first.Number }, Cancellation);

        Assert.True((await service.Turns.Reader.ReadAsync(Cancellation)).Number > first.Number);
        await service.StopAsync(Cancellation);
    }

    /// <summary>A JWT for a user's name. A name with a dot is itself a token.</summary>
    private static string TokenOf(string name) =>
        name.Contains('.', StringComparison.Ordinal)
            ? name
            : $"h.{Base64Url.EncodeToString(Encoding.UTF8.GetBytes($$"""{"iss":"i","sub":"{{name}}"}"""))}.s";

    private RaftClusterClient Open(bool renews) =>
        new(
            Options with
            {
                Handler = _handler,
                TokenProvider = renews ? null : _ => new(_token),
                RenewToken = renews ? (_, _) => new(_token) : null,
            }
        );

    private void SwitchTo(string user, RaftClusterClient? signsOut)
    {
        _token = TokenOf(user);
        signsOut?.ForgetToken();
    }

    private async Task<long> PutAsync(string key) =>
        Assert.IsType<PutResult.Written>(await _other.PutAsync(key, "{}"u8.ToArray(), null, Cancellation)).Revision;

    private async Task<IAsyncEnumerator<TakenEvent>> OpenWorkerAsync(RaftClusterClient client)
    {
        var definition = new SubscriptionDefinition { Prefix = "jobs/", ClaimFor = TimeSpan.FromMinutes(30) };
        _ = await _other.Subscriptions["jobs"].DefineAsync(definition, Cancellation);
        return client.Subscriptions["jobs"].Take(cancellationToken: Cancellation).GetAsyncEnumerator(Cancellation);
    }

    /// <summary>The work throws, and no request has had the current token.</summary>
    private async Task AssertSignedOutAsync(Func<Task> work)
    {
        var failure = await Assert.ThrowsAnyAsync<RaftClusterException>(work);

        Assert.Equal("unauthenticated", failure.Code);
        Assert.Contains("signed out", failure.Message, StringComparison.Ordinal);
        Assert.DoesNotContain(_sent, sent => sent.Token == _token);
    }

    private sealed class Service : SingleInstanceService
    {
        internal Service(RaftClusterClient client)
            : base(client, "service") => TimeToLive = _hour;

        internal Channel<Fence> Turns { get; } = Channel.CreateUnbounded<Fence>();

        protected override async Task RunAsync(Fence fence, CancellationToken cancellationToken)
        {
            await Turns.Writer.WriteAsync(fence, cancellationToken);
            await Task.Delay(Timeout.Infinite, cancellationToken);
        }
    }
}
