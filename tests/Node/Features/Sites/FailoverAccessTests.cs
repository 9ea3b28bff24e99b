using System.Text;
using RaftCluster.Cli;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Features.SignIn;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.Node.Features.Sites.GuardedSites;
using static RaftCluster.Tests.Node.Features.Sites.SiteFailoverTests;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Neither a switch of sites nor a standby lets a caller write whose access one site has ended.</summary>
public sealed class FailoverAccessTests
{
    private const string Mail = "/v1/subscriptions/mail";

    private static readonly TestKey _leaked = new("leaked");
    private static readonly TestKey _key = new("key");

    [Theory]
    [InlineData("{'rules':[{'role':'read'}]}", false)]
    [InlineData("{}", true)]
    public async Task Changed_issuer_stops_the_standby_and_the_failback(string change, bool withdrawsKey)
    {
        await using var sites = await GuardedSites.StartAsync();
        var (eu, us) = (sites.Eu, sites.Us);
        var expires = DateTimeOffset.UtcNow.AddHours(1).ToUnixTimeSeconds();
        var eve = _leaked.Sign($$"""{"iss":"shop","aud":"raft","sub":"eve","exp":{{expires}}}""");
        await DefineIssuerAsync(eu, "{}", _leaked, _key);
        await RunAsync(us, $"site failover eu --yes --create {sites.AsAdmin}");
        Assert.Equal(200, await WriteAsync(eu, eve));

        await DefineIssuerAsync(us, change, withdrawsKey ? [_key] : [_leaked, _key]);

        Assert.Equal(503, await WriteAsync(eu, eve));
        var report = await RunAsync(us, $"site failback eu --yes --create {sites.AsAdmin}", ExitCodes.ReplicasDiffer);
        Assert.Contains("differs  issuer/shop", report, StringComparison.Ordinal);
        await DefineIssuerAsync(eu, change, withdrawsKey ? [_key] : [_leaked, _key]);
        await RunAsync(us, $"site failback eu --yes {sites.AsAdmin}");
        Assert.InRange(await WriteAsync(eu, eve), 401, 403);
    }

    [Fact]
    public async Task Standby_forwards_no_write_of_a_revoked_or_narrowed_token()
    {
        await using var sites = await GuardedSites.StartAsync();
        var (eu, us) = (sites.Eu, sites.Us);
        var tokens = new List<string>();
        foreach (var name in (string[])["kept", "revoked", "replaced", "narrowed", "own"])
        {
            tokens.Add(await CreateTokenAsync(eu, name, """{"role":"write"}"""));
        }

        await RunAsync(us, $"site failover eu --yes --create --ignore token/own {sites.AsAdmin}");
        await RevokeWithoutNoticeAsync(us, "revoked");
        await RevokeWithoutNoticeAsync(us, "replaced", replaces: true);
        var narrowed = (await us.GetAsync("/v1/tables/$tokens/rows/narrowed", Admin)).Text;
        await us.WriteAsync(
            "PUT",
            "/v1/tokens/narrowed",
            narrowed.Replace("write", "read", StringComparison.Ordinal),
            Admin
        );

        var statuses = await Task.WhenAll(tokens.Select(token => WriteAsync(eu, token)));
        var transaction = await eu.SendAsync(
            "POST",
            "/v1/txn",
            """{"then":[{"op":"delete","table":"t","key":"k"}]}""",
            $"Authorization: Bearer {tokens[1]}",
            "Idempotency-Key: once"
        );

        Assert.Equal([200, 503, 503, 503, 200], statuses);
        Assert.Equal(("not-home", "not-applied"), (transaction.Code, transaction.Outcome));
        var failback = $"site failback eu --yes --create {sites.AsAdmin}";
        Assert.Contains(
            "token/narrowed differs",
            await RunAsync(us, failback, ExitCodes.ReplicasDiffer),
            StringComparison.Ordinal
        );
        await RunAsync(us, $"{failback} --ignore token/narrowed");
    }

    [Theory]
    [InlineData("'deny':['a','b'],'otherAudiences':['c','d']", "'otherAudiences':['d','c'],'deny':['b','a']", true)]
    [InlineData("'deny':[]", "'deny':null", true)]
    [InlineData(
        "'subjectLimits':{'a':{'requests':1},'b':{'requests':2}}",
        "'subjectLimits':{'b':{'requests':2},'a':{'requests':1}}",
        true
    )]
    [InlineData(
        "'rules':[{'role':'write','when':{'iss':'shop','sub':'eve'}},{'role':'read','on':['a/','b/']}]",
        "'rules':[{'role':'read','on':['b/','a/']},{'when':{'sub':'eve','iss':'shop'},'role':'write'}]",
        true
    )]
    [InlineData(
        "'rules':[{'role':'write'},{'role':'admin','when':{'limits':'a'}}]",
        "'rules':[{'role':'write'},{'role':'admin','when':{'limits':'b'}}]",
        false
    )]
    public async Task Issuers_that_differ_only_in_their_order_are_equal(string atEu, string atUs, bool areEqual)
    {
        await using var sites = await GuardedSites.StartAsync();
        var (eu, us) = (sites.Eu, sites.Us);
        var expires = DateTimeOffset.UtcNow.AddHours(1).ToUnixTimeSeconds();
        var eve = _key.Sign($$"""{"iss":"shop","aud":"raft","sub":"eve","exp":{{expires}}}""");
        await RunAsync(us, $"site failover eu --yes {sites.AsAdmin}");

        await DefineIssuerAsync(eu, $"{{{atEu}}}", _leaked, _key);
        await DefineIssuerAsync(us, $"{{{atUs}}}", _key, _leaked);

        Assert.Equal(areEqual ? 200 : 503, await WriteAsync(eu, eve));
        await RunAsync(
            us,
            $"site failback eu --yes {sites.AsAdmin}",
            areEqual ? ExitCodes.Ok : ExitCodes.ReplicasDiffer
        );
    }

    [Theory]
    [InlineData("site check eu")]
    [InlineData("site failover eu --yes")]
    public async Task No_advice_suggests_skipping_a_revocation(string command)
    {
        await using var sites = await GuardedSites.StartAsync();
        await CreateTokenAsync(sites.Eu, "leaked", """{"role":"write"}""");
        await RunAsync(sites.Us, $"site check eu --create {sites.AsAdmin}");
        await RevokeWithoutNoticeAsync(sites.Eu, "leaked");

        var report = await RunAsync(sites.Us, $"{command} {sites.AsAdmin}", ExitCodes.ReplicasDiffer);

        Assert.Contains("Skipping one with --ignore undoes it", report, StringComparison.Ordinal);
        Assert.DoesNotContain("Add --ignore", report, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Tokens_that_each_site_has_made_need_ignore()
    {
        await using var sites = await GuardedSites.StartAsync();
        await CreateTokenAsync(sites.Eu, "ops", """{"role":"write"}""");
        await CreateTokenAsync(sites.Us, "ops", """{"role":"write"}""");

        var report = await RunAsync(sites.Us, $"site failover eu --yes {sites.AsAdmin}", ExitCodes.ReplicasDiffer);

        Assert.Contains("meant to have its own token of this name", report, StringComparison.Ordinal);
        await RunAsync(sites.Us, $"site failover eu --yes --ignore token/ops {sites.AsAdmin}");
    }

    [Theory]
    [InlineData("{'role':'monitor','roles':{'app':#}}", "false", null)]
    [InlineData("{'role':'monitor','roles':{'app':#}}", "true", "role/app")]
    [InlineData("{'role':'admin','roles':{'app':#}}", "false", "token/ann")]
    [InlineData("{'role':'monitor','roles':{'app':#,'more':#}}", "false", "token/ann")]
    public async Task Other_rights_of_a_user_of_etcd_stop_a_failover(string user, string mayWrite, string? differs)
    {
        await using var eu = await TestSites.StartAsync("eu");
        await using var us = await TestSites.StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        await StoreAsync(eu, "{'role':'monitor','roles':{'app':#}}", "false", secret: '0');
        await StoreAsync(us, user, mayWrite, secret: '1');

        var report = await RunAsync(
            us,
            "site failover eu --yes",
            differs is null ? ExitCodes.Ok : ExitCodes.ReplicasDiffer
        );

        var line = differs is null ? "note     token/ann: its passwords can't be compared" : $"differs  {differs}";
        Assert.Contains(line, report, StringComparison.Ordinal);
        Assert.DoesNotContain(new string('1', 64), report, StringComparison.Ordinal);

        static async Task StoreAsync(TestNode site, string user, string mayWrite, char secret)
        {
            var role = $"{{'permissions':[{{'key':'YQ==','read':true,'write':{mayWrite}}}]}}";
            await ProposeAsync(site, Put(SystemTables.Roles, "app", role), Put(SystemTables.Roles, "more", role));

            // A grant names the revision that has created its role.
            var granted = user[..^1]
                .Replace("#", $"{site.RowsOf(SystemTables.Roles)[0].Created}", StringComparison.Ordinal);
            var password = $"'sha256':'{new string(secret, 64)}','salt':'{secret}0','rounds':1";
            await ProposeAsync(site, Put(SystemTables.Tokens, "ann", $"{granted},{password}}}"));
        }

        static Operation.Put Put(string table, string key, string json) =>
            new(
                table,
                Encoding.UTF8.GetBytes(key),
                Encoding.UTF8.GetBytes(json.Replace('\'', '"')),
                SystemTables.ContentType
            );
    }

    [Theory]
    [InlineData("revoked", "revoked", 403)]
    [InlineData("user", "shop:eve", 403)]
    [InlineData("administrator", "admin-token-file", 200)]
    [InlineData("named administrator", "boss", 403)]
    [InlineData("writing user", "admin-token-file", 200)]
    public async Task Copy_of_a_subscription_admits_the_same_workers(string creator, string owner, int status)
    {
        await using var sites = await GuardedSites.StartAsync();
        var (eu, us) = (sites.Eu, sites.Us);
        await DefineIssuerAsync(
            eu,
            $"{{'rules':[{{'role':'{(creator == "writing user" ? "write" : "read")}'}}]}}",
            _key
        );
        var reader = $"Authorization: Bearer {await CreateTokenAsync(eu, "reader", """{"role":"read"}""")}";
        var token = creator switch
        {
            "revoked" => await CreateTokenAsync(eu, "revoked", """{"role":"read"}"""),
            "administrator" or "named administrator" => await CreateTokenAsync(eu, "boss", """{"role":"admin"}"""),
            _ => JwtOf("eve"),
        };
        var definition = creator == "named administrator" ? """{"table":"t","owner":"boss"}""" : """{"table":"t"}""";
        await eu.WriteAsync("PUT", Mail, definition, $"Authorization: Bearer {token}");
        await eu.SendAsync("DELETE", "/v1/tokens/revoked", null, Admin);

        await RunAsync(us, $"site check eu --create {sites.AsAdmin}");

        Assert.Equal(owner, (await us.GetAsync(Mail, Admin)).Json.GetProperty("owner").GetString());
        Assert.Equal(status, (await eu.SendAsync("POST", $"{Mail}/take?wait=0s", null, reader)).Status);
        Assert.Equal(status, (await us.SendAsync("POST", $"{Mail}/take?wait=0s", null, reader)).Status);
    }

    [Fact]
    public async Task Copy_that_admits_more_workers_is_reported_until_it_has_the_owner()
    {
        const string Owned = """{"table":"t","owner":"boss"}""";
        await using var sites = await GuardedSites.StartAsync();
        await sites.Eu.WriteAsync("PUT", Mail, Owned, Admin);
        await sites.Us.WriteAsync("PUT", Mail, """{"table":"t"}""", Admin);

        var before = await RunAsync(sites.Us, $"site check eu {sites.AsAdmin}");
        await RunAsync(sites.Us, $"subscription create mail --or-change --owner boss --token-file {sites.AdminFile}");
        var after = await RunAsync(sites.Us, $"site check eu {sites.AsAdmin}");

        Assert.Contains("subscription/mail: only its owner boss", before, StringComparison.Ordinal);
        Assert.DoesNotContain("subscription/mail", after, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Original_of_a_writer_is_not_reported_as_too_open()
    {
        await using var sites = await GuardedSites.StartAsync();
        var writer = await CreateTokenAsync(sites.Eu, "writer", """{"role":"write"}""");
        await sites.Eu.WriteAsync("PUT", Mail, """{"table":"t"}""", $"Authorization: Bearer {writer}");
        await RunAsync(sites.Us, $"site check eu --create {sites.AsAdmin}");

        // The first request of eu may have come before us had its link.
        await UntilAsync(async () =>
            !(await sites.Eu.GetAsync("/v1/sites", Admin))
                .Json.GetRawText()
                .Contains("\"waits\":\"", StringComparison.Ordinal)
        );
        var report = await RunAsync(sites.Eu, $"site check us {sites.AsAdmin}");

        Assert.DoesNotContain("subscription/mail", report, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Subscription_whose_owner_cannot_be_named_is_not_copied()
    {
        await using var sites = await GuardedSites.StartAsync();
        await DefineIssuerAsync(sites.Eu, "{'rules':[{'role':'read'}]}", _key);
        await sites.Eu.WriteAsync("PUT", Mail, """{"table":"t"}""", $"Authorization: Bearer {JwtOf("auth0|7")}");

        var report = await RunAsync(sites.Us, $"site check eu --create {sites.AsAdmin}", ExitCodes.ReplicasDiffer);

        Assert.Contains("missing  subscription/mail: it can't be created", report, StringComparison.Ordinal);
        Assert.Equal(404, (await sites.Us.GetAsync(Mail, Admin)).Status);
    }

    [Fact]
    public async Task Copy_that_cannot_be_paused_delivers_nothing_and_is_finished_later()
    {
        await using var sites = await GuardedSites.StartAsync();
        var (eu, us) = (sites.Eu, sites.Us);
        await eu.WriteAsync("PUT", Mail, """{"table":"kv","prefix":"a"}""", Admin);
        await eu.SendAsync("POST", $"{Mail}/pause", null, Admin);
        using var directory = new TemporaryFolder();
        var file = Path.Combine(directory.Path, "token");
        var token = await CreateTokenAsync(us, "ops", """{"role":"admin"}""");
        await File.WriteAllTextAsync(file, token, TestContext.Current.CancellationToken);

        // The command loses its token as soon as it has created the copy.
        us.Consensus.AfterProposal = async () =>
        {
            if (us.RowsOf(SystemTables.Subscriptions).Count > 0)
            {
                us.Consensus.AfterProposal = null;
                await us.WriteAsync("DELETE", "/v1/tokens/ops", null, Admin);
            }
        };
        var asOps = $"--token-file {file} --their-token-file {sites.AdminFile}";
        await RunAsync(us, $"site check eu --create {asOps}", ExitCodes.ReplicasDiffer);
        await us.WriteAsync("PUT", "/v1/kv/a", "1", Admin);

        var taken = await us.SendAsync("POST", $"{Mail}/take?wait=200ms", null, Admin);
        Assert.Empty(taken.Json.GetProperty("events").EnumerateArray());
        var report = await RunAsync(us, $"site check eu --create {sites.AsAdmin}");
        Assert.Contains("created  subscription/mail", report, StringComparison.Ordinal);
        var copy = (await us.GetAsync(Mail, Admin)).Json;
        Assert.Equal("paused", copy.GetProperty("state").GetString());
        Assert.Equal("a", copy.GetProperty("definition").GetProperty("prefix").GetString());

        await us.SendAsync("POST", $"{Mail}/resume", null, Admin);
        report = await RunAsync(us, $"site check eu {sites.AsAdmin}");
        Assert.Contains("subscription/mail: it is paused at eu, but active at us", report, StringComparison.Ordinal);
    }

    private static string JwtOf(string subject)
    {
        var expires = DateTimeOffset.UtcNow.AddHours(1).ToUnixTimeSeconds();
        return _key.Sign($$"""{"iss":"shop","aud":"raft","sub":"{{subject}}","exp":{{expires}}}""");
    }

    private static Task DefineIssuerAsync(TestNode site, string change, params TestKey[] keys)
    {
        var jwks = string.Join(',', keys.Select(static key => key.Jwk()));
        var issuer = TestKey.Json(
            $"{{'rules':[{{'role':'write'}}],'keys':{{'keys':[{jwks}]}},'issuer':'shop','audience':'raft'}}"
        );
        return site.WriteAsync("PUT", "/v1/issuers/shop", TestKey.Patched(issuer, change).ToJsonString(), Admin);
    }

    private static async Task<int> WriteAsync(TestNode site, string token) =>
        (
            await site.SendAsync("PUT", $"{Table}/rows/k", "{}", $"Authorization: Bearer {token}", "Raft-Wait: 60s")
        ).Status;
}
