using RaftCluster.Node.Api;
using static RaftCluster.Tests.Node.Platform.Security.GuardedNode;

namespace RaftCluster.Tests.Node.Platform.Security;

public sealed class TokenLifeTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Token_that_ends_while_it_waits_gets_no_lock()
    {
        await using var node = await StartAsync();
        var token = await node.MakeTokenAsync("t", "{'role':'write'}");
        await node.DoAsync("PUT /v1/locks/job?owner=first&ttl=1h");
        var waiting = node.SendAsync("PUT /v1/locks/job?owner=second&ttl=1h&wait=60s", token);
        await node.Node.WhenRowsAsync(
            "it waits",
            () => node.Node.Services.Locks.Queue.Read("job").Row?.Waiters.Length == 1
        );

        await node.DoAsync("DELETE /v1/tokens/t");
        await node.DoAsync("DELETE /v1/locks/job?owner=first");

        Assert.Equal(401, (await waiting).Status);
        await node.DoAsync("PUT /v1/locks/job?owner=third&ttl=1h&wait=60s");
    }

    [Fact]
    public async Task Token_that_ends_while_it_waits_gets_no_lock_of_etcd()
    {
        await using var node = await StartAsync();
        var token = await node.MakeTokenAsync("t", "{'role':'write'}");
        var request = $"POST /v3/lock/lock {{'name':'{Base64("job")}'}}";
        var key = (await node.DoAsync(request)).Json.GetProperty("key").GetString();
        var waiting = node.SendAsync(request, token);
        await Eventually.HoldsAsync("it waits", async () => await CountClaimsAsync() == 2);

        await node.DoAsync("DELETE /v1/tokens/t");
        await node.DoAsync($"POST /v3/lock/unlock {{'key':'{key}'}}");

        Assert.Equal(401, (await waiting).Status);
        Assert.Equal(0, await CountClaimsAsync());

        async Task<int> CountClaimsAsync() =>
            (await node.DoAsync("GET /v1/kv?prefix=job/")).Json.GetProperty("items").GetArrayLength();
    }

    [Fact]
    public async Task Expired_tokens_go_after_a_day_or_when_they_are_many()
    {
        await using var node = await StartAsync();
        await node.MakeTokenAsync("lasting", "{'role':'read'}");
        await node.MakeTokenAsync("later", "{'role':'read','ttl':'30d'}");
        await Task.WhenAll(
            Enumerable
                .Range(0, TokenSweep.MaximumRetained + 5)
                .Select(at => node.MakeTokenAsync($"t{at}", "{'role':'read','ttl':'1h'}"))
        );

        Assert.Equal(TokenSweep.MaximumRetained + 7, await SweepAsync(TimeSpan.Zero));
        Assert.Equal(TokenSweep.MaximumRetained + 2, await SweepAsync(TimeSpan.FromHours(2)));
        Assert.Equal(2, await SweepAsync(TimeSpan.FromDays(2)));

        async Task<int> SweepAsync(TimeSpan ahead)
        {
            await TokenSweep.SweepAsync(node.Node.Services, DateTimeOffset.UtcNow + ahead, Cancellation);
            return (await node.DoAsync("GET /v1/tokens")).Json.GetProperty("items").GetArrayLength();
        }
    }

    [Theory]
    [InlineData("system:master")]
    [InlineData("ann@example.com")]
    public async Task User_may_have_the_common_name_of_a_certificate(string name)
    {
        await using var node = await StartAsync();

        await node.DoAsync($"POST /v3/auth/user/add {{'name':'{name}','options':{{'no_password':true}}}}");

        Assert.Equal(name, node.Node.Services.Authenticator!.Find(new Credentials("", name))?.Name);
        await node.DoAsync("PUT /v1/kv/a x", await node.MakeTokenAsync(name, "{'role':'write'}"));
    }

    [Fact, Long]
    public async Task Guesses_beyond_the_limit_are_rejected_and_hold_up_nobody_else()
    {
        // An attempt that has waited too long counts as busy too, and a dozen hashes take long on a busy machine.
        var passwords = new Passwords(new TimeWithoutLimits());
        var (hash, salt) = await passwords.HashAsync("right", Cancellation);
        var user = new TokenRow(Right.Read, [], [.. hash]) { Password = salt };
        Task<(string? Secret, bool IsBusy)> Try(string name, string password, string address) =>
            passwords.VerifyAsync(name, user, password, address, Cancellation).AsTask();

        var repeats = Enumerable.Range(0, 200).Select(_ => Try("bob", "old", "a")).ToList();
        var guesses = Enumerable.Range(0, 200).Select(at => Try("ann", $"guess {at}", at < 100 ? "a" : "c")).ToList();
        var rights = await Task.WhenAll(Try("ann", "right", "b"), Try("bob", "right", "a"));

        Assert.All(rights, right => Assert.NotNull(right.Secret));
        Assert.All(await Task.WhenAll(repeats), repeat => Assert.Equal((null, false), repeat));
        Assert.Contains(await Task.WhenAll(guesses), guess => guess.IsBusy);
    }
}
