using System.Text;
using System.Text.Json.Nodes;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Features.SignIn;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Links carry revocations to the sites that have the same secret or issuer.</summary>
public sealed class SiteRevocationTests
{
    private const string Newest = """{"sites":["eu","us"]}""";
    private const string Issuer = "/v1/issuers/shop";

    private static readonly string _hash = new('a', 64);
    private static readonly TestKey _key = new("key");

    [Theory]
    [InlineData("DELETE", null)]
    [InlineData("PUT", """{"role":"write"}""")]
    public async Task Revoked_or_rotated_secret_stops_working_at_the_other_site(string method, string? body)
    {
        await using var sites = await GuardedSites.StartAsync();
        var token = await GuardedSites.CreateTokenAsync(sites.Eu, "app", """{"role":"write"}""");
        await SiteFailoverTests.RunAsync(sites.Us, $"site check eu --create {sites.AsAdmin}");
        await sites.Us.WriteAsync("PUT", $"{Table}/rows/k", "{}", $"Authorization: Bearer {token}");

        await sites.Eu.WriteAsync(method, "/v1/tokens/app", body, GuardedSites.Admin);

        await sites.Us.WhenRowsAsync("only the link's token is left", () => TokensOf(sites.Us) == "eu");
        var put = await sites.Us.SendAsync("PUT", $"{Table}/rows/k", "{}", $"Authorization: Bearer {token}");
        Assert.Equal(401, put.Status);
    }

    [Fact]
    public async Task Revocation_during_a_partition_arrives_before_the_next_row()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Newest, eu, us);
        await CreateAsync("app", "write", eu, us);
        await CreateAsync("alias", "read", us);
        await us.WriteAsync("PUT", "/v1/tokens/own", """{"role":"write"}""");
        await PartAsync(eu, us);
        await eu.WriteAsync("DELETE", "/v1/tokens/app");
        await eu.SetAsync("after", "{}");

        await LinkAsync(eu, us);
        await us.SeesAsync("after", "{}");

        using var rows = us.Store.Read();
        var tokens = rows.Range(SystemTables.Tokens, KeyRange.All, us.RowsOf()[0].Revision);
        Assert.Equal("own"u8.ToArray(), Assert.Single(tokens).Key.ToArray());
    }

    [Fact]
    public async Task Site_without_the_secret_passes_it_on_and_never_learns_its_hash()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await CreateAsync("app", "write", eu, ap);
        await eu.WriteAsync("DELETE", "/v1/tokens/app");
        await eu.WriteAsync("POST", "/v1/compact", $$"""{"revision":{{eu.Store.Applied.Revision}}}""");

        await LinkAsync(eu, us);
        await LinkAsync(us, ap);

        await ap.WhenRowsAsync("the token is revoked", () => TokensOf(ap) == "");
        Assert.DoesNotContain(
            us.RowsOf(SystemTables.Revoked),
            static row =>
                Encoding.UTF8.GetString([.. row.Key.Span, .. row.Value.Span]).Contains(_hash, StringComparison.Ordinal)
        );
        var copy = await us.SendAsync("PUT", "/v1/tokens/app", $$"""{"role":"write","sha256":"{{_hash}}"}""");
        Assert.Equal((400, "sha256"), (copy.Status, copy.Field));
    }

    [Fact]
    public async Task Secret_that_is_created_again_stays_until_it_is_revoked_again()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Newest, eu, us);
        await CreateAsync("app", "write", eu, us);
        await eu.WriteAsync("DELETE", "/v1/tokens/app");
        await MeetAsync(eu, us);

        await CreateAsync("app", "write", eu, us);

        // The old notice comes back by way of a third site, no later than the one that this site then makes.
        await using var ap = await StartAsync("ap");
        await LinkAsync(eu, ap);
        await ap.WhenRowsAsync("the notice is stored", () => HasNotices(ap));
        await ap.WriteAsync("PUT", "/v1/tokens/last", """{"role":"read"}""");
        await eu.WriteAsync("PUT", "/v1/tokens/last", (await ap.GetAsync("/v1/tables/$tokens/rows/last")).Text);
        await ap.WriteAsync("DELETE", "/v1/tokens/last");
        await eu.WhenRowsAsync(
            "the later notice is applied",
            () => !TokensOf(eu).Contains("last", StringComparison.Ordinal)
        );
        await MeetAsync(eu, us);

        Assert.Equal(("app", "app"), (TokensOf(eu), TokensOf(us)));
        await us.WriteAsync("DELETE", "/v1/tokens/app");
        await eu.WhenRowsAsync("the token is revoked", () => TokensOf(eu) == "");
    }

    [Fact]
    public async Task Revoking_at_the_second_site_succeeds_once()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await LinkAsync(eu, us);
        await CreateAsync("app", "write", eu, us);
        await eu.WriteAsync("DELETE", "/v1/tokens/app");
        await us.WhenRowsAsync("the token is revoked", () => TokensOf(us) == "");

        Assert.Equal(200, (await us.SendAsync("DELETE", "/v1/tokens/app")).Status);
        Assert.Equal(404, (await us.SendAsync("DELETE", "/v1/tokens/app")).Status);
    }

    [Fact]
    public async Task Token_of_a_link_is_revoked_only_under_its_own_name()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await LinkAsync(eu, us);
        await CreateAsync("ap", "site", eu, us);
        await CreateAsync("eu", "site", us);

        await eu.WriteAsync("DELETE", "/v1/tokens/ap");

        await us.WhenRowsAsync("the notice is stored", () => HasNotices(us));
        Assert.Equal("eu", TokensOf(us));
    }

    [Fact]
    public async Task Token_that_no_request_has_removed_stays_at_the_other_site()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Newest, eu, us);
        await CreateAsync("app", "write", eu, us);

        await ProposeAsync(eu, new Operation.Delete(SystemTables.Tokens, "app"u8.ToArray()));
        await MeetAsync(eu, us);

        Assert.Equal("app", TokensOf(us));
    }

    [Fact]
    public async Task Site_revokes_a_token_while_the_disks_are_low()
    {
        await using var eu = await StartAsync("eu");
        await CreateAsync("app", "write", eu);
        var voter = new ConfiguredMember(TestNode.Members(2)[1], MemberRole.Voter, Promotion.Auto);
        eu.Consensus.VotersLowOnSpace =
        [
            new MemberStatus(voter, 1, TimeSpan.Zero) { DiskSpace = new PeerDiskSpace(77, IsLow: true) },
        ];

        await eu.WriteAsync("DELETE", "/v1/tokens/app");

        Assert.True(HasNotices(eu));
    }

    [Fact]
    public async Task Denied_subject_and_deleted_issuer_reach_the_other_site()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Newest, eu, us);
        await DefineIssuerAsync(eu);
        await DefineIssuerAsync(us);

        await DefineIssuerAsync(eu, "eve");
        await MeetAsync(eu, us);
        Assert.Equal(["eve"], DeniedAt(us));

        await DefineIssuerAsync(us, "bob");
        Assert.Equal(["bob", "eve"], DeniedAt(us).Order(StringComparer.Ordinal));
        var revision = us.RowsOf(SystemTables.Issuers)[0].Revision;
        await MeetAsync(us, eu);
        await us.WriteAsync("PUT", Issuer, DefinitionOf([]), $"If-Match: \"{revision}\"");
        await DefineIssuerAsync(eu, "eve", "mallory");
        await MeetAsync(eu, us);
        Assert.Equal(["mallory"], DeniedAt(us));

        await us.WriteAsync("DELETE", Issuer);
        await MeetAsync(us, eu);
        Assert.Empty(eu.RowsOf(SystemTables.Issuers));
    }

    [Fact]
    public async Task Subject_that_is_admitted_again_is_not_denied_at_a_new_site()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await DefineIssuerAsync(eu, "ada", "eve");
        await DefineIssuerAsync(eu, "eve");
        await DefineIssuerAsync(us);

        await ShareAsync(Newest, eu, us);

        Assert.Equal(["eve"], DeniedAt(us));
    }

    [Fact]
    public async Task Link_waits_while_the_list_of_denied_subjects_is_full()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Newest, eu, us);
        await DefineIssuerAsync(us, [.. Enumerable.Range(0, IssuerRow.MaxDenied).Select(static at => $"user-{at}")]);
        await MeetAsync(us, eu);

        await DefineIssuerAsync(eu, "eve");
        await us.WaitsAsync("here", "the issuer shop");
        await DefineIssuerAsync(us);
        await MeetAsync(eu, us);

        Assert.Equal(["eve"], DeniedAt(us));
    }

    private static async Task CreateAsync(string name, string role, params TestNode[] sites)
    {
        foreach (var site in sites)
        {
            await site.WriteAsync("PUT", $"/v1/tokens/{name}", $$"""{"sha256":"{{_hash}}","role":"{{role}}"}""");
        }
    }

    private static string TokensOf(TestNode site) =>
        string.Join(' ', site.RowsOf(SystemTables.Tokens).Select(static row => Encoding.UTF8.GetString(row.Key.Span)));

    private static bool HasNotices(TestNode site)
    {
        using var rows = site.Store.Read();
        return RevocationNotice.LastRevision(rows) > 0;
    }

    private static Task DefineIssuerAsync(TestNode site, params string[] denied) =>
        site.WriteAsync("PUT", Issuer, DefinitionOf(denied));

    private static string DefinitionOf(string[] denied)
    {
        var issuer = TestKey.Json(
            $"{{'rules':[{{'role':'write'}}],'keys':{{'keys':[{_key.Jwk()}]}},'issuer':'shop','audience':'raft'}}"
        );
        issuer["deny"] = new JsonArray([.. denied.Select(static subject => (JsonNode?)subject)]);
        return issuer.ToJsonString();
    }

    private static string[] DeniedAt(TestNode site) => [.. IssuerRow.Of(site.RowsOf(SystemTables.Issuers)[0]).Denied];
}
