using System.Collections.Concurrent;
using System.Text;
using Microsoft.Extensions.Time.Testing;
using RaftCluster.Client;
using RaftCluster.Tests.Integrations;
using RaftCluster.Tests.Node.Features.SignIn;

namespace RaftCluster.Tests.Client;

/// <summary>Users who may touch only their own rows share one client.</summary>
public sealed class ManyUsersTests : SignInFixture
{
    private const string Rules = "{'rules':[{'role':'write','on':['kv/{sub}/']}]}";

    private static readonly string[] _users = ["ada", "ben", "eve"];

    private readonly AsyncLocal<string?> _caller = new();

    private RaftClusterOptions Options =>
        new()
        {
            Endpoints = [Follower.Self.Url],
            Patience = TimeSpan.FromMinutes(4),
            Token = Admin,
        };

    [Fact]
    [Essential]
    public async Task Each_call_has_its_callers_rights_whatever_the_options()
    {
        await DefineAsync(Rules);
        for (var seed = 0; seed < 24; seed++)
        {
            var random = new Random(seed);
            var options = Options with
            {
                GatherWrites = seed % 2 == 0,
                TokenProvider = seed % 6 < 4 ? CurrentTokenAsync : null,
                RenewToken = seed % 12 >= 10 ? (_, _) => new(Admin) : null,
                Http2 = random.Next(2) == 0,
                FollowLeader = random.Next(2) == 0,
                Idempotent = random.Next(2) == 0,
                ThrowOnRefusal = random.Next(2) == 0,
                Consistency = random.Next(2) == 0 ? Consistency.Session : Consistency.Linearizable,
            };
            using var client = new RaftClusterClient(options);

            await Task.WhenAll(_users.Concat(_users).Select(user => ActAsync(client, user, random.Next())));
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Lease_is_renewed_as_its_holder(bool usesView)
    {
        var time = new FakeTimeProvider();
        using var script = new Script().Afterwards(_ =>
            Task.FromResult(Script.Response(200, """{"id":1,"ttl":"90s","ttlMs":90000}""", "application/json", []))
        );
        using var client = new RaftClusterClient(
            Options with
            {
                Handler = script,
                Time = time,
                TokenProvider = _ => new(_caller.Value),
            }
        );
        _caller.Value = usesView ? "eve" : "ada";
        await using var lease = await (usesView ? client.As("ada") : client).Leases.HoldAsync(
            TimeSpan.FromSeconds(90),
            cancellation: Cancellation
        );

        _caller.Value = "eve";
        time.Advance(TimeSpan.FromSeconds(31));

        await Eventually.HoldsAsync("the lease is renewed", () => script.Requests.Count == 2);
        Assert.Equal("Bearer ada", script.Requests[1].Header("Authorization"));
    }

    [Fact]
    public async Task Handler_sees_no_callers_context_in_a_batch()
    {
        var seen = new ConcurrentQueue<string?>();
        using var handler = new Interceptor(_ => Task.Run(() => seen.Enqueue(_caller.Value), Cancellation));
        using var client = new RaftClusterClient(Options with { Handler = handler, GatherWrites = true });
        _caller.Value = "ada";

        await client.PutAsync("a", "v"u8.ToArray(), cancellation: Cancellation);

        Assert.Null(Assert.Single(seen));
    }

    [Fact]
    public async Task View_never_falls_back_to_the_clients_token_or_session()
    {
        await DefineAsync(Rules);
        using var client = new RaftClusterClient(Options with { RenewToken = (_, _) => new(Admin) });
        var (damaged, session) = (new string('A', 48), new ClientSession());

        await client.As(Jwt(), session).PutAsync("ada/1", "v"u8.ToArray(), cancellation: Cancellation);
        var feed = client
            .As(Jwt(), new(damaged))
            .Follow(
                new()
                {
                    Table = "kv",
                    Prefix = "ada/",
                    From = 0,
                }
            );
        var expired = await Assert.ThrowsAsync<RaftClusterException>(() =>
            client.As(Jwt("{'exp':1}")).GetAsync("ada/1", cancellation: Cancellation)
        );

        Assert.Equal("ada/1", (await feed.FirstAsync(Cancellation)).Changes[0].Key);
        Assert.Equal(("unauthenticated", null), (expired.Code, client.SessionToken));
        Assert.NotNull(session.Token);
        Assert.Throws<ArgumentException>(() => client.As(" "));
        Assert.Throws<ArgumentException>(() => client.As(null!));
    }

    private static async Task CallAsync(RaftClusterClient client, string key, int kind)
    {
        var value = Encoding.UTF8.GetBytes($$"""{"key":"{{key}}"}""");
        await (
            kind switch
            {
                0 => client.Transaction().Then(RowAddress.Kv(key).Put(value)).CommitAsync(cancellation: Cancellation),
                1 => client.UpdateAsync(key, _ => value, cancellationToken: Cancellation),
                _ => (Task)client.PutAsync(key, value, cancellation: Cancellation),
            }
        );
        var read = kind switch
        {
            2 => (await client.ListAsync(new() { Prefix = key }, null, Cancellation).FirstAsync(Cancellation)).Value,
            3 => (
                await client
                    .Follow(
                        new()
                        {
                            Table = "kv",
                            Prefix = key,
                            From = 0,
                        }
                    )
                    .FirstAsync(Cancellation)
            ).Changes[0].After!.Value,
            _ => (await client.GetAsync(key, cancellation: Cancellation)).Row!.Value,
        };
        Assert.Equal(value, read.ToArray());
    }

    private async Task ActAsync(RaftClusterClient shared, string user, int seed)
    {
        var (random, jwt) = (new Random(seed), Jwt($"{{'sub':'{user}'}}"));
        for (var step = 0; step < 6; step++)
        {
            var usesView = shared.Options.TokenProvider is null || random.Next(3) == 0;
            _caller.Value = usesView ? Admin : jwt;
            using var view = shared.As(jwt);
            var owner = _users[random.Next(_users.Length)];
            var key = $"{owner}/{seed}/{step}";

            var failure = await Record.ExceptionAsync(() => CallAsync(usesView ? view : shared, key, random.Next(8)));

            var stored = await Leader.GetAsync($"/v1/kv/{key}", $"Authorization: Bearer {Admin}");
            Assert.Equal(
                owner == user ? (key, null, 200) : (key, "forbidden", 404),
                (key, (failure as RaftClusterException)?.Code ?? failure?.ToString(), stored.Status)
            );
        }
    }

    private async ValueTask<string?> CurrentTokenAsync(CancellationToken cancellation)
    {
        await Task.Yield();
        return _caller.Value;
    }
}
