using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.SignIn;

namespace RaftCluster.Tests.Node.Features.SignIn;

/// <summary>How the cluster follows the keys of a provider.</summary>
public sealed class IssuerKeyTests : SignInFixture
{
    private const string Refresh = "POST /v1/issuers/shop/refresh";

    /// <summary>jpadilla/pyjwt#1162</summary>
    [Theory]
    [InlineData(500, "", "status is 500")]
    [InlineData(302, "", "no redirect")]
    [InlineData(200, "<html>", "not JSON")]
    [InlineData(200, "{}", "not a JWKS")]
    [InlineData(200, null, "256 KiB")]
    public async Task Failed_fetch_leaves_the_known_keys(int status, string? body, string error)
    {
        await DefineAsync();
        (Provider.Status, Provider.Jwks) = (status, body ?? Provider.Jwks.PadRight(KeyFetcher.MaxResponseLength + 1));

        var failed = await ExpectAsync(503, Refresh);
        Assert.Equal(("issuer-unavailable", "not-applied"), (failed.Code, failed.Outcome));
        var redefined = await DefineAsync("{'deny':['eve']}");

        Assert.Contains(error, redefined.Json.Text("error"), StringComparison.Ordinal);
        await ExpectAsync(200, "GET /v1/whoami", Jwt());
        var unknown = await ExpectAsync(503, "GET /v1/whoami", new TestKey("two").Sign(Claims()));
        Assert.True(unknown.Json.GetProperty("retryable").GetBoolean());

        // Released TypeScript clients request a new JWT only after this code with these words.
        Assert.Equal("not-caught-up", unknown.Code);
        Assert.Contains("the JWT's key is unknown", unknown.Json.Text("detail"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Refresh_whose_keys_may_be_stored_is_unknown()
    {
        await DefineAsync();
        Provider.Jwks = MockProvider.SetOf(new TestKey("two").Jwk());
        Leader.Consensus.Answer = static _ => new Proposal.Unknown("it is late");

        Assert.Equal("unknown", (await ExpectAsync(503, Refresh)).Outcome);
    }

    [Fact, Long]
    public async Task Issuer_is_stored_although_its_provider_never_responds()
    {
        Provider.Status = 0;
        ApiTime.HasLimits = true;

        Assert.Contains("the request timed out", (await DefineAsync()).Json.Text("error"), StringComparison.Ordinal);

        Provider.Status = 200;
        ApiTime.HasLimits = false;
        await ExpectAsync(200, "GET /v1/whoami", Jwt());
        Assert.Null((await ExpectAsync(200, "GET /v1/issuers/shop")).Json.Text("error"));
    }

    /// <summary>cockroachdb/cockroach#103505</summary>
    [Theory]
    [InlineData("two")]
    [InlineData(null)]
    public async Task New_key_works_at_a_follower_without_an_administrator(string? id)
    {
        await DefineAsync();
        var next = new TestKey(id);
        Provider.Jwks = MockProvider.SetOf(Key.Jwk(), next.Jwk());

        await ExpectAsync(200, "GET /v1/whoami", next.Sign(Claims()));

        await ExpectAsync(200, "GET /v1/whoami", Jwt());
        Assert.Equal(2, Provider.Fetches);
    }

    [Fact]
    public async Task Unknown_keys_cause_one_fetch_in_ten_seconds_and_no_write()
    {
        var defined = await DefineAsync();
        var started = TimeProvider.System.GetTimestamp();

        await AssertRejectedAsync("key", Key.Sign(Claims(), "{'kid':'first'}"));
        var responses = await Task.WhenAll(
            Enumerable.Range(0, 50).Select(at => SendAsync("GET /v1/whoami", Key.Sign(Claims(), $"{{'kid':'{at}'}}")))
        );

        // Without a fetch, a key may be a new one.
        Assert.All(responses, response => Assert.True(response.Status is 401 or 503));
        Assert.True(Provider.Fetches > 2 || responses.All(response => response.Status == 503));
        var pauses = (int)(TimeProvider.System.GetElapsedTime(started) / IssuerKeys.FetchPause);
        Assert.InRange(Provider.Fetches, 2, 2 + pauses);
        Assert.Equal(defined.Revision, Leader.Store.Applied.Revision);
    }

    /// <summary>nearform/fast-jwt#5</summary>
    [Fact]
    public async Task Removed_key_opens_nothing_after_a_refresh()
    {
        await DefineAsync();
        var jwt = Jwt();
        await ExpectAsync(200, "GET /v1/whoami", jwt);
        Provider.Jwks = MockProvider.SetOf(new TestKey("two").Jwk());

        Assert.Equal("""["two"]""", (await ExpectAsync(200, Refresh)).Json.GetProperty("keyIds").GetRawText());
        await ExpectAsync(200, "GET /v1/issuers");

        await AssertRejectedAsync("key", jwt);
    }

    [Fact]
    public async Task Leader_fetches_the_keys_by_itself()
    {
        await DefineAsync();
        Provider.Jwks = MockProvider.SetOf(new TestKey("two").Jwk());

        await using var loop = KeyRefreshLoop.Start(Leader.Services);

        await Eventually.HoldsAsync(
            "the key is gone",
            () => Leader.Services.Get<IssuerKeys>().Issuers.Current.Named("shop")!.Keys.Ids.SequenceEqual(["two"])
        );
    }

    [Fact]
    public async Task Empty_key_set_removes_the_keys_only_for_an_administrator()
    {
        await DefineAsync();
        Provider.Jwks = MockProvider.SetOf();

        await using (KeyRefreshLoop.Start(Leader.Services))
        {
            await Eventually.HoldsAsync(
                "the fetch has failed",
                () => Leader.Services.Get<IssuerKeys>().Issuers.Current.Named("shop")!.Error is not null
            );
        }

        await DefineAsync("{'deny':['eve']}");
        await ExpectAsync(200, "GET /v1/whoami", Jwt());
        await ExpectAsync(200, Refresh);
        await ExpectAsync(200, "GET /v1/issuers");
        await AssertRejectedAsync("key", Jwt());
    }

    [Fact]
    public async Task Jwt_that_no_fetch_can_help_gets_401_between_fetches()
    {
        await DefineAsync();
        var unknown = new TestKey("unknown");
        Provider.Jwks = MockProvider.SetOf(new TestKey("two").Jwk());
        await ExpectAsync(200, Refresh);
        await ExpectAsync(200, "GET /v1/issuers");
        await AssertRejectedAsync("key", unknown.Sign(Claims()));
        Provider.Status = 500;

        await AssertRejectedAsync("key", Jwt($"{{'iat':{Now}}}"));
        await AssertRejectedAsync("key", unknown.Sign(Claims($"{{'iat':{Now - 60}}}")));
        await AssertRejectedAsync("expired", unknown.Sign(Claims($"{{'exp':{Now}}}")));
        await AssertRejectedAsync("audience", unknown.Sign(Claims("{'aud':'web'}")));
        await ExpectAsync(503, "GET /v1/whoami", unknown.Sign(Claims($"{{'iat':{Now}}}")));
    }

    [Fact]
    public async Task Keys_are_found_by_oauth_metadata_behind_a_byte_order_mark()
    {
        static string KeyWith(string id, string patch) =>
            TestKey.Patched(TestKey.Json(new TestKey(id).Jwk()), patch).ToJsonString();
        Provider.IsOnlyOAuth = true;
        Provider.Jwks =
            "\uFEFF"
            + MockProvider.SetOf(KeyWith("spiffe", "{'use':'jwt-svid'}"), KeyWith("enc", "{'key_ops':['encrypt']}"));

        var issuer = (await DefineAsync()).Json;

        Assert.Equal("""["spiffe"]""", issuer.GetProperty("keyIds").GetRawText());
        Assert.Contains("key_ops", issuer.Text("error"), StringComparison.Ordinal);
    }

    /// <summary>agentgateway/agentgateway#1796</summary>
    [Fact]
    public async Task Unusable_keys_are_skipped_and_named()
    {
        Provider.Jwks = MockProvider.SetOf(
            """{"kid":"ed","kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}""",
            """{"kid":"broken","kty":"EC","crv":"P-256","x":"AA","y":"AA"}""",
            new TestKey("short", "RS256", rsaBits: 1024).Jwk(),
            TestKey.Patched(TestKey.Json(new TestKey("enc").Jwk()), "{'use':'enc'}").ToJsonString(),
            """{"kty":"RSA","n":"AA","e":7}""",
            "7",
            Key.Jwk()
        );

        var issuer = (await DefineAsync()).Json;

        Assert.Equal("""["one"]""", issuer.GetProperty("keyIds").GetRawText());
        Assert.Matches("'ed'.*EdDSA.*'broken'.*'short'.*2048", issuer.Text("error"));
        await ExpectAsync(200, "GET /v1/whoami", Jwt());
    }

    [Fact]
    public async Task Keys_of_one_provider_do_not_pass_to_another()
    {
        await DefineAsync();
        Provider.Status = 500;

        var moved = await DefineAsync($"{{'issuer':'other','keysUrl':'{Provider.Url}/jwks'}}");

        Assert.Equal(0, moved.Json.GetProperty("keyIds").GetArrayLength());
    }

    [Fact]
    public async Task Node_fetches_nothing_outside_its_allow_list()
    {
        using var other = new MockProvider();

        var rejected = await ExpectAsync(
            400,
            $"PUT /v1/issuers/shop {Definition($"{{'keysUrl':'{other.Url}/jwks'}}")}"
        );
        var misnamed = await DefineAsync($"{{'issuer':'{Provider.Url}/tenant'}}");

        Assert.Contains("--issuer-allow", rejected.Text, StringComparison.Ordinal);
        Assert.Contains("reports its issuer as", misnamed.Json.Text("error"), StringComparison.Ordinal);
        Provider.JwksUrl = $"{other.Url}/jwks";
        Assert.Contains("--issuer-allow", (await DefineAsync()).Json.Text("error"), StringComparison.Ordinal);
        Assert.Equal((0, 0), (Provider.Fetches, other.Fetches));
    }
}
