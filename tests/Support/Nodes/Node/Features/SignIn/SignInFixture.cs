using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.SignIn;

/// <summary>A leader and a follower that require tokens, a provider with one key, and a clock that stands.</summary>
public abstract class SignInFixture : IAsyncLifetime
{
    private protected const string Admin = "an-administrators-token-of-the-file";

    private readonly string _file = Path.GetTempFileName();
    private readonly FakeTimeProvider _clock = new(
        DateTimeOffset.FromUnixTimeSeconds(DateTimeOffset.UtcNow.ToUnixTimeSeconds())
    );

    private protected TestNode Leader { get; private set; } = null!;

    private protected TestNode Follower { get; private set; } = null!;

    private protected MockProvider Provider { get; } = new();

    /// <summary>The nodes' clock. The provider's keys come through a socket, and no limit may end that.</summary>
    private protected TimeWithoutLimits ApiTime { get; } = new();

    private protected TestKey Key { get; } = new("one");

    private protected long Now => _clock.GetUtcNow().ToUnixTimeSeconds();

    private protected static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        await File.WriteAllTextAsync(_file, Admin);
        Assert.Null(NodeSecurity.Open(null, _file, TimeProvider.System, NullLogger.Instance, out var security));
        var allowed = HostAllowList.ForIssuers.Allow(new Uri(Provider.Url).Authority, Assert.Fail);
        (Leader, Follower) = await TestNode.PairAsync(
            options =>
                options with
                {
                    Security = security,
                    IssuerAllow = allowed,
                    SiteTokens = $"{_file}.sites",
                    FeedProgress = TimeSpan.FromMilliseconds(50),
                },
            ApiTime
        );
        Leader.Consensus.Clock = Follower.Consensus.Clock = _clock;
        Provider.Jwks = MockProvider.SetOf(Key.Jwk());
        await ExpectAsync(201, "PUT /v1/tables/notes {}");
    }

    public async ValueTask DisposeAsync()
    {
        await Follower.DisposeAsync();
        await Leader.DisposeAsync();
        Provider.Dispose();
        File.Delete(_file);
        File.Delete($"{_file}.sites");
        GC.SuppressFinalize(this);
    }

    private protected void Advance(TimeSpan time) => _clock.Advance(time);

    /// <summary>The definition of an issuer that lets each subject write its own notes, with some changes.</summary>
    private protected string Definition(string patch = "{}")
    {
        const string Rules = "[{'role':'write','on':['notes/{sub}/']}]";
        var usual = TestKey.Json($"{{'issuer':'{Provider.Url}','audience':'raft','rules':{Rules}}}");
        return TestKey.Patched(usual, patch).ToJsonString();
    }

    private protected async Task<Answer> DefineAsync(string patch = "{}", string name = "shop")
    {
        var response = await SendAsync($"PUT /v1/issuers/{name} {Definition(patch)}");
        Assert.True(response.Status is 200 or 201, response.Text);

        // A linearizable read makes the follower catch up.
        await ExpectAsync(200, $"GET /v1/issuers/{name}");
        return response;
    }

    /// <summary>The claims of the subject ada for the next minute, with some changes.</summary>
    private protected string Claims(string patch = "{}") =>
        TestKey
            .Patched(TestKey.Json($"{{'iss':'{Provider.Url}','aud':'raft','sub':'ada','exp':{Now + 60}}}"), patch)
            .ToJsonString();

    private protected string Jwt(string patch = "{}") => Key.Sign(Claims(patch));

    /// <summary>Sends <c>VERB TARGET BODY</c> to the follower. A body may have <c>'</c> for quotes.</summary>
    private protected Task<Answer> SendAsync(string request, string token = Admin, params string[] headers)
    {
        var parts = request.Replace('\'', '"').Split(' ', 3);
        string[] all = [$"Authorization: Bearer {token}", .. headers];
        return Follower.SendAsync(parts[0], parts[1], parts.ElementAtOrDefault(2), all);
    }

    private protected async Task<Answer> ExpectAsync(int status, string request, string token = Admin)
    {
        var response = await SendAsync(request, token);
        Assert.True(response.Status == status, $"{request}: {response.Status} {response.Text}");
        return response;
    }

    /// <summary>Asserts that a JWT gets 401, and that the detail names exactly one check.</summary>
    private protected async Task AssertRejectedAsync(string word, string jwt)
    {
        string[] words = ["issuer", "audience", "purpose", "expired", "signature", "key", "algorithm"];
        var detail = (await ExpectAsync(401, "GET /v1/whoami", jwt)).Json.GetProperty("detail").GetString()!;
        Assert.True(words.Where(one => detail.Contains(one, StringComparison.Ordinal)).SequenceEqual([word]), detail);
    }
}
