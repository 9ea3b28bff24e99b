using System.Buffers.Text;
using System.Text;
using RaftCluster.Client;

namespace RaftCluster.Tests.Client;

/// <summary>When the client calls <see cref="RaftClusterOptions.RenewToken"/>, and what its failures mean.</summary>
public sealed class TokenRenewalTests : IDisposable
{
    private readonly Script _script = new();
    private readonly VirtualTime _time = new();
    private readonly List<string?> _rejected = [];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _script.Dispose();

    [Fact]
    public async Task Jwt_is_renewed_early_and_serves_while_its_provider_is_down()
    {
        var renewal = new TokenRenewal(Callback(call => call is 2 or 3 ? throw new IOException() : Jwt(call)), _time);

        Assert.Equal((Jwt(1), 1), await AfterAsync(0));
        Assert.Equal((Jwt(1), 1), await AfterAsync(39));
        Assert.Equal((Jwt(1), 2), await AfterAsync(2));
        Assert.Equal((Jwt(1), 2), await AfterAsync(0));
        await Assert.ThrowsAnyAsync<HttpRequestException>(() => AfterAsync(20));
        Assert.Equal((Jwt(4), 4), await AfterAsync(1));

        async Task<(string?, int)> AfterAsync(int seconds)
        {
            _time.Advance(TimeSpan.FromSeconds(seconds));
            return (await renewal.GetAsync(null, Cancellation), _rejected.Count);
        }
    }

    [Fact]
    public async Task Jwt_from_a_cache_is_renewed_by_its_exp()
    {
        var end = _time.GetUtcNow().ToUnixTimeSeconds() + 5;
        var claims = Encoding.UTF8.GetBytes($$"""{"iat":{{end - 3600}},"exp":{{end}}}""");
        var renewal = new TokenRenewal(
            Callback(call => call == 1 ? $"h.{Base64Url.EncodeToString(claims)}.s" : "new"),
            _time
        );
        await renewal.GetAsync(null, Cancellation);

        _time.Advance(TimeSpan.FromSeconds(5));

        Assert.Equal("new", await renewal.GetAsync(null, Cancellation));
    }

    [Fact]
    public async Task Callback_is_asked_after_a_sign_out_and_for_a_missing_right()
    {
        for (var at = 0; at < 4; at++)
        {
            _ = _script.Problem(403, "forbidden", "not-applied", false);
        }

        using var client = Client(call => $"t{call}");
        Task ReadAsync() => Assert.ThrowsAsync<RaftClusterException>(() => client.GetAsync("a", null, Cancellation));

        await ReadAsync();
        client.ForgetToken();
        await ReadAsync();
        _time.Advance(TimeSpan.FromSeconds(2));
        await ReadAsync();

        Assert.Equal(
            ["Bearer t1", "Bearer t2", "Bearer t2", "Bearer t3"],
            _script.Requests.Select(sent => sent.Header("Authorization"))
        );
    }

    [Fact]
    public async Task Requests_share_one_renewal()
    {
        var token = new TaskCompletionSource<string>();
        var calls = 0;
        var renewal = new TokenRenewal((_, _) => ++calls == 1 ? new(token.Task) : new("other"), _time);

        var waiting = Enumerable.Range(0, 3).Select(_ => renewal.GetAsync(null, Cancellation).AsTask()).ToList();
        token.SetResult("first");

        Assert.All(await Task.WhenAll(waiting), got => Assert.Equal("first", got));
    }

    [Fact]
    public async Task Rejected_token_is_renewed_once_for_a_request()
    {
        _ = Unauthenticated(Unauthenticated(_script));
        using var client = Client(call => $"t{call}");

        var failure = await Assert.ThrowsAsync<RaftClusterException>(() => client.GetAsync("a", null, Cancellation));

        Assert.Equal("unauthenticated", failure.Code);
        Assert.Equal([null, "t1"], _rejected);
        Assert.Equal(["Bearer t1", "Bearer t2"], _script.Requests.Select(sent => sent.Header("Authorization")));
    }

    [Fact]
    public async Task Failing_callback_sends_nothing_and_is_named()
    {
        using var client = Client(_ => throw new InvalidOperationException("signed out"));

        var failure = await Assert.ThrowsAsync<ClusterUnavailableException>(() => PutAsync(client));

        Assert.Contains("RenewToken failed: signed out", failure.Message, StringComparison.Ordinal);
        Assert.Empty(_script.Requests);
    }

    [Fact]
    public async Task Write_stays_unknown_when_its_retry_gets_no_token()
    {
        _ = _script.Break().Afterwards(_ => Task.FromResult(Script.Response(401, "", "text/plain", [])));
        using var client = Client(call => call == 1 ? "t1" : throw new InvalidOperationException("signed out"));

        await Assert.ThrowsAsync<OutcomeUnknownException>(() => PutAsync(client));
    }

    [Theory]
    [InlineData("bob", true, true, Outcome.Unknown, 1)]
    [InlineData("bob", true, false, Outcome.Unknown, 1)]
    [InlineData("bob", false, false, Outcome.NotApplied, 1)]
    [InlineData("ada", false, false, Outcome.NotApplied, 2)]
    public async Task Write_is_not_retried_as_the_next_user(
        string next,
        bool isLost,
        bool batches,
        Outcome outcome,
        int sent
    )
    {
        using var client = Client(call => JwtOf(call == 1 ? "ada" : next, call), batches);
        _ = _script.Then(_ =>
        {
            client.ForgetToken();
            return isLost ? throw new IOException() : Task.FromResult(Script.Response(401, "", "text/plain", []));
        });
        _ = Unauthenticated(_script);

        var failure = await Assert.ThrowsAnyAsync<RaftClusterException>(() => PutAsync(client));

        Assert.Equal((outcome, sent), (failure.Outcome, _script.Requests.Count));
        Assert.Equal(next == "bob", failure.Message.Contains("signed out", StringComparison.Ordinal));

        static string JwtOf(string user, int id) =>
            $"h.{Base64Url.EncodeToString(Encoding.UTF8.GetBytes($$"""{"iss":"i","sub":"{{user}}"}"""))}.s{id}";
    }

    private static Task<PutResult> PutAsync(RaftClusterClient client) =>
        client.PutAsync("a", new byte[1], null, Cancellation);

    private static Script Unauthenticated(Script script) =>
        script.Problem(401, "unauthenticated", "not-applied", false);

    /// <summary>It lasts a minute, by a clock that is far from the client's.</summary>
    private static string Jwt(int id) =>
        $"h.{Base64Url.EncodeToString(Encoding.UTF8.GetBytes($$"""{"jti":{{id}},"iat":9000,"exp":9060}"""))}.s";

    private Func<string?, CancellationToken, ValueTask<string>> Callback(Func<int, string> tokenOfCall) =>
        (rejected, _) =>
        {
            _rejected.Add(rejected);
            return new(tokenOfCall(_rejected.Count));
        };

    private RaftClusterClient Client(Func<int, string> tokenOfCall, bool batches = false) =>
        new(
            new RaftClusterOptions
            {
                Endpoints = [Script.N1],
                Handler = _script,
                Time = _time,
                GatherWrites = batches,
                RenewToken = Callback(tokenOfCall),
            }
        );
}
