using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Cli;
using RaftCluster.Node.Features.Sites;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Links between sites that each have tokens and a CA of their own.</summary>
public sealed class SiteSecurityTests : IDisposable
{
    private const string Secret = "an-administrators-token-of-the-file";
    private const string Admin = $"Authorization: Bearer {Secret}";

    private readonly string _folder = Directory.CreateTempSubdirectory("raft-sites-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public async Task Link_needs_the_other_ca_and_a_token_which_opens_shared_tables_alone()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await eu.WriteAsync(
            "PUT",
            "/v1/tables/t",
            """{"sites":["eu","us"],"conflicts":"home","home":{"":"eu"}}""",
            Admin
        );
        await eu.WriteAsync("PUT", "/v1/tables/other", """{"sites":["eu","asia"]}""", Admin);
        await eu.WriteAsync("PUT", "/v1/sites/us", $$"""{"urls":["{{us.Http.BaseAddress}}"]}""", Admin);
        await us.WriteAsync("PUT", "/v1/sites/eu", $$"""{"urls":["{{eu.Http.BaseAddress}}"]}""", Admin);
        await us.WaitsAsync("tls", "--site-ca", Admin);

        Trust("us", "eu");
        await us.WaitsAsync("refused", "raftctl token create us --role site", Admin);
        await GiveAsync(eu, "us", "web", """{"role":"write","on":["other"]}""");
        await us.WaitsAsync("refused", "the token 'web'", Admin);
        var token = await GiveAsync(eu, "us", "us", """{"role":"site"}""");

        // A home takes forwarded writes only from a site that it can reach.
        Trust("eu", "us");
        await GiveAsync(us, "eu", "eu", """{"role":"site"}""");
        await TestSites.UntilAsync(async () =>
            (await us.SendAsync("PUT", "/v1/tables/t/rows/1", "{}", Admin)).Status is 200 or 201
        );

        foreach (
            var path in (string[])
                [
                    "kv/a",
                    "tables/other/rows/1",
                    "tables/$tokens/rows",
                    "sites/asia/changes",
                    "changes?table=t",
                    "snapshot",
                ]
        )
        {
            Assert.Equal(403, (await eu.GetAsync($"/v1/{path}", $"Authorization: Bearer {token}")).Status);
        }

        // The home sees only the site's token, so the caller's limits must hold before the request goes there.
        var made = await us.SendAsync("PUT", "/v1/tokens/narrow", """{"role":"write","on":["t/2"]}""", Admin);
        var narrow = $"Authorization: Bearer {made.Json.GetProperty("token")}";
        Assert.Equal(
            403,
            (
                await us.SendAsync("POST", "/v1/txn", """{"then":[{"op":"delete","table":"t","key":"1"}]}""", narrow)
            ).Status
        );
        Assert.Equal(
            403,
            (
                await us.SendAsync("POST", "/v1/batch", """{"items":[{"op":"delete","table":"t","key":"1"}]}""", narrow)
            ).Status
        );

        // The home sees one token, and still keeps the keys of callers for different rows apart.
        var other = await us.SendAsync("PUT", "/v1/tokens/other", """{"role":"write","on":["t/3"]}""", Admin);
        await us.WriteAsync("PUT", "/v1/tables/t/rows/2", "{}", narrow, "Idempotency-Key: same");
        await us.WriteAsync(
            "PUT",
            "/v1/tables/t/rows/3",
            "{}",
            $"Authorization: Bearer {other.Json.GetProperty("token")}",
            "Idempotency-Key: same"
        );
        foreach (
            var (key, caller) in new[] { (2, narrow), (3, $"Authorization: Bearer {other.Json.GetProperty("token")}") }
        )
        {
            var items = $$"""{"items":[{"op":"delete","table":"t","key":"{{key}}","idempotencyKey":"item"}]}""";
            var item = (await us.SendAsync("POST", "/v1/batch?wait=60s", items, caller)).Json.GetProperty("items")[0];
            Assert.True(item.GetProperty("deleted").GetBoolean());
        }

        // A table that is shared between two tries widens the site's token, and must not make the second one new.
        const string Put = """{"then":[{"op":"put","table":"t","key":"4","value":{}}]}""";
        await us.WriteAsync("POST", "/v1/txn", Put, Admin, "Idempotency-Key: txn");
        await eu.WriteAsync("PUT", "/v1/tables/more", """{"sites":["eu","us"]}""", Admin);
        Assert.Equal(
            "true",
            (await us.SendAsync("POST", "/v1/txn?wait=60s", Put, Admin, "Idempotency-Key: txn"))["Raft-Replayed"]
        );

        foreach (var (table, status) in new[] { ("t", 200), ("other", 403), ("kv", 403) })
        {
            var delete = $$"""[{"op":"delete","table":"{{table}}","key":"1"}]""";
            Assert.Equal(
                status,
                (
                    await eu.SendAsync("POST", "/v1/txn", $$"""{"then":{{delete}}}""", $"Authorization: Bearer {token}")
                ).Status
            );
            Assert.Equal(
                status,
                (
                    await eu.SendAsync(
                        "POST",
                        "/v1/batch",
                        $$"""{"items":{{delete}}}""",
                        $"Authorization: Bearer {token}"
                    )
                ).Status
            );
        }

        Assert.Equal(
            404,
            (
                await eu.GetAsync(
                    "/v1/sites/us/changes?copy=other",
                    $"Authorization: Bearer {token}",
                    TestSites.AcceptOf(7)
                )
            ).Status
        );
    }

    [Theory]
    [InlineData("us eu.secret")]
    [InlineData("\uFEFFus\teu.secret \r\nasia eu.other\r\n")]
    [InlineData("# tokens\nus old\nus = \"eu.secret\" # renewed\n")]
    public void Token_file_is_read_as_people_write_it(string text)
    {
        File.WriteAllText(In("tokens"), text);
        Assert.Equal("eu.secret", new SiteTokens(In("tokens")).Find("us"));
    }

    private void Trust(string site, string other)
    {
        File.Copy(In($"{other}/ca.crt"), In("next"));
        File.Move(In("next"), In($"{site}.ca"), overwrite: true);
    }

    /// <summary>Creates a token at one site, and makes it that of another site's link.</summary>
    private async Task<string> GiveAsync(TestNode issuer, string site, string name, string terms)
    {
        var token = (await issuer.SendAsync("PUT", $"/v1/tokens/{name}", terms, Admin))
            .Json.GetProperty("token")
            .GetString()!;
        await File.WriteAllTextAsync(In("next"), $"{TestSites.OwnOf(issuer).Name} {token}\n");
        File.Move(In("next"), In($"{site}.tokens"), overwrite: true);
        return token;
    }

    private Task<TestNode> StartAsync(string site)
    {
        Needs.Ecdsa();
        CertificateFiles.MakeAuthority(In(site), TimeSpan.FromDays(30), DateTimeOffset.UtcNow);
        CertificateFiles.MakeNode(In(site), "n1", ["127.0.0.1"], TimeSpan.FromDays(1), DateTimeOffset.UtcNow);
        File.WriteAllText(In($"{site}.admin"), Secret);
        File.WriteAllText(In($"{site}.tokens"), "");
        File.Copy(In($"{site}/ca.crt"), In($"{site}.ca"));
        var security = new NodeSecurity(
            NodeCertificates.Open(
                new TlsOptions(In($"{site}/n1.crt"), In($"{site}/n1.key"), In($"{site}/ca.crt")),
                TimeProvider.System,
                NullLogger.Instance
            ),
            AdminTokens.Open(In($"{site}.admin"), TimeProvider.System, NullLogger.Instance)
        );
        return TestSites.StartAsync(
            site,
            options =>
                options with
                {
                    Security = security,
                    SiteTokens = In($"{site}.tokens"),
                    SiteAuthorities = In($"{site}.ca"),
                }
        );
    }

    private string In(string name) => Path.Combine(_folder, name);
}
