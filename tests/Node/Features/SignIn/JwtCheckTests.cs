using RaftCluster.Node.Api;
using RaftCluster.Node.Features.SignIn;
using RaftCluster.Tests.Node.Features.Documents;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.SignIn;

/// <summary>Which JWTs are accepted, and when they end.</summary>
public sealed class JwtCheckTests : SignInFixture
{
    [Fact]
    public async Task Each_algorithm_signs_in()
    {
        var keys = KeySet.Algorithms.Select(algorithm => new TestKey(algorithm, algorithm)).ToList();
        await DefineAsync($"{{'keys':{MockProvider.SetOf([.. keys.Select(key => key.Jwk())])}}}");

        foreach (var key in keys)
        {
            await ExpectAsync(200, "GET /v1/whoami", key.Sign(Claims()));
            await ExpectAsync(200, "GET /v1/whoami", key.Sign(Claims("{'aud':['web','raft']}"), "{'kid':null}"));
        }

        Assert.Equal(0, Provider.Fetches);
    }

    /// <summary>powersync-ja/powersync-js#401</summary>
    [Fact]
    public async Task Rejection_names_the_check_that_failed()
    {
        Needs.Ecdsa();
        await DefineAsync("{'deny':['eve']}");
        var parts = Jwt().Split('.');
        var other = new TestKey("one");
        (string Word, string Jwt)[] cases =
        [
            ("issuer", Jwt("{'iss':'https://other.example'}")),
            ("issuer", Jwt($"{{'iss':'{Provider.Url}/'}}")),
            ("issuer", Jwt("{'iss':null}")),
            ("issuer", Jwt("{'sub':null}")),
            ("issuer", Jwt("{'sub':7}")),
            ("issuer", Jwt(@"{'sub':'a\nb'}")),
            ("issuer", Jwt("{'sub':'eve'}")),
            ("audience", Jwt("{'aud':'raft/'}")),
            ("audience", Jwt("{'aud':['web']}")),
            ("audience", Jwt("{'aud':null}")),
            ("expired", Jwt($"{{'exp':{Now}}}")),
            ("expired", Jwt("{'exp':null}")),
            ("expired", Jwt("{'exp':'soon'}")),
            ("expired", Jwt("{'nbf':[]}")),
            ("expired", Jwt("{'iat':'today'}")),
            ("expired", Jwt($"{{'exp':'{Now + 60}'}}")),
            ("expired", Jwt($"{{'nbf':{Now + 61}}}")),
            ("signature", other.Sign(Claims())),
            ("signature", other.Sign(Claims(), $"{{'jwk':{other.Jwk()},'jku':'{Provider.Url}/other'}}")),
            ("signature", $"{parts[0]}.{TestKey.Encode(Claims("{'sub':'bob'}"))}.{parts[2]}"),
            ("signature", $"{parts[0]}.{parts[1]}."),
            ("signature", $"{parts[0]}.{parts[1]}.!"),
            ("signature", $"{parts[0]}.{parts[1][..^9]}.{parts[2]}"),
            ("signature", Key.Sign($"{Claims()[..^1]},\"sub\":\"bob\"}}")),
            ("issuer", Key.Sign(Claims().Replace("ada", "ada\\ud800", StringComparison.Ordinal))),
            ("purpose", Key.Sign(Claims(), "{'typ':'logout+jwt'}")),
            ("purpose", Jwt("{'events':{'http://schemas.openid.net/event/backchannel-logout':{}}}")),
            ("purpose", Jwt("{'cnf':{'jkt':'a'}}")),
            ("signature", Key.Sign(Claims(), "{'crit':['b64']}")),
            ("signature", Jwt($"{{'pad':'{new string('x', RaftCluster.Node.Features.SignIn.Jwt.MaxLength)}'}}")),
            ("key", new TestKey("two").Sign(Claims())),
            ("algorithm", $"{TestKey.Encode("""{"alg":"none"}""")}.{parts[1]}."),
            ("algorithm", Key.Sign(Claims(), "{'alg':'HS256'}")),
            ("algorithm", Key.Sign(Claims(), "{'alg':'RS256'}")),
            ("algorithm", Key.Sign(Claims(), "{'alg':null}")),
        ];

        foreach (var (word, jwt) in cases)
        {
            await AssertRejectedAsync(word, jwt);
        }
    }

    [Fact]
    public async Task Jwt_at_the_edges_of_its_checks_is_accepted()
    {
        Needs.Ecdsa();
        await DefineAsync();

        await ExpectAsync(200, "GET /v1/whoami", Jwt($"{{'exp':{Now}.5,'nbf':{Now + 60}}}"));
        await ExpectAsync(200, "GET /v1/whoami", Jwt("{'jti':7,'aud':[7,'raft']}"));
        await ExpectAsync(200, "GET /v1/whoami", Key.Sign(Claims(), "{'typ':'application/at+JWT'}"));
        await ExpectAsync(200, "GET /v1/whoami", Key.Sign($"{Claims()[..^1]},\"name\":\"\\ud83d\\ude00\\ud83d\"}}"));
        await ExpectAsync(201, "PUT /v1/tables/notes/rows/ada/1 {}", Jwt($"{{'pad':'{new string('x', 12_000)}'}}"));
    }

    [Theory]
    [InlineData("2YotnFZFEjr1zCsicMWpAA", "opaque")]
    [InlineData("ya29.a0AfH6SMB", "opaque")]
    [InlineData("eyJhbGciOiJkaXIifQ..aXY.dGV4dA.dGFn", "encrypted")]
    public async Task Access_token_of_another_form_is_named(string token, string word)
    {
        await DefineAsync();

        Assert.Contains(word, (await ExpectAsync(401, "GET /v1/whoami", token)).Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Cached_jwt_ends_at_its_exp()
    {
        await DefineAsync();
        var jwt = Jwt();
        Advance(TimeSpan.FromSeconds(59));
        await ExpectAsync(200, "GET /v1/whoami", jwt);

        Advance(TimeSpan.FromSeconds(1));

        await AssertRejectedAsync("expired", jwt);
    }

    [Theory]
    [InlineData("expiry", 4401)]
    [InlineData("{'deny':['ada']}", 4401)]
    [InlineData("{'rules':[{'role':'write','on':['notes/all/']}]}", 4403)]
    [InlineData("deletion", 4401)]
    public async Task Feed_and_socket_end_with_the_jwt(string change, int closeCode)
    {
        await DefineAsync();
        using var editor = await TestEditor.OpenAsync(Follower, "notes/ada/plan", token: Jwt());
        using var feed = await OpenFeedAsync(Jwt());

        Advance(TimeSpan.FromSeconds(change == "expiry" ? 60 : 0));
        await (
            change switch
            {
                "expiry" => Task.CompletedTask,
                "deletion" => ExpectAsync(200, "DELETE /v1/issuers/shop"),
                _ => DefineAsync(change),
            }
        );

        Assert.Equal(closeCode, await editor.ClosedAsync());
        Assert.Equal("unauthenticated", (await feed.NextChangeAsync())?.Data.GetProperty("reason").GetString());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Long_poll_ends_with_the_jwt(bool isDenied)
    {
        await DefineAsync();
        var polling = SendAsync("GET /v1/changes?table=notes&prefix=ada/&wait=30m", Jwt(), "Accept: application/json");
        await Eventually.HoldsAsync("the poll waits", () => Follower.Feeds.Readers > 0);

        Advance(TimeSpan.FromSeconds(isDenied ? 0 : 60));
        await (isDenied ? DefineAsync("{'deny':['ada']}") : Task.CompletedTask);

        Assert.Equal(401, (await polling).Status);
    }

    /// <summary>etcd-io/etcd#21909</summary>
    [Fact]
    public async Task Jwt_and_its_feed_outlast_other_changes_of_access()
    {
        await DefineAsync();
        var jwt = Jwt();
        using var feed = await OpenFeedAsync(jwt);
        var cached = Follower.Services.Authenticator!.Find(new Credentials($"Bearer {jwt}"));

        await ExpectAsync(201, "PUT /v1/tokens/web {'role':'read'}");
        await ExpectAsync(200, "POST /v3/auth/role/add {'name':'app'}");
        await DefineAsync($"{{'issuer':'other','keys':{Provider.Jwks}}}", "other");
        Assert.Same(cached, Follower.Services.Authenticator.Find(new Credentials($"Bearer {jwt}")));
        await DefineAsync("{'deny':['eve']}");
        await ExpectAsync(201, "PUT /v1/tables/notes/rows/ada/1 {}", jwt);

        Assert.Equal("change", (await feed.NextChangeAsync())?.Name);
    }

    [Fact]
    public async Task Subject_with_the_name_of_a_token_is_rejected()
    {
        await DefineAsync();
        var jwt = Jwt();
        await ExpectAsync(200, "GET /v1/whoami", jwt);

        await ExpectAsync(201, "PUT /v1/tokens/shop:ada {'role':'read'}");
        await ExpectAsync(200, "GET /v1/tokens");

        await AssertRejectedAsync("issuer", jwt);
    }

    [Fact]
    public async Task Token_whose_name_resembles_a_jwt_still_works()
    {
        var token = (await ExpectAsync(201, "PUT /v1/tokens/eye.ops {'role':'read'}")).Json.GetProperty("token");

        await ExpectAsync(200, "GET /v1/kv", token.GetString()!);
    }

    private Task<FeedReader> OpenFeedAsync(string jwt) =>
        FeedReader.OpenAsync(Follower.Http, "?table=notes&prefix=ada/", lines: false, $"Authorization: Bearer {jwt}");
}
