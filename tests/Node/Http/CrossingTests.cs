using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Cli;
using RaftCluster.Node.Platform.Security;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Cli;
using RaftCluster.Tests.Node.Platform.Space;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Http;

/// <summary>The same requests on the three kinds of tables.</summary>
public sealed class CrossingTests
{
    private const string OneLeader = "{}";
    private const string Shared = """{"sites":["eu","us"]}""";
    private const string NoLeader = """{"leaderless":{}}""";
    private const string Rows = $"{Table}/rows";

    [Theory]
    [InlineData(OneLeader, NoLeader)]
    [InlineData(Shared, NoLeader)]
    [InlineData(Shared, """{"sites":[],"leaderless":{}}""")]
    [InlineData(NoLeader, OneLeader)]
    [InlineData(NoLeader, Shared)]
    [InlineData(NoLeader, """{"sites":["eu","us"],"leaderless":{}}""")]
    public async Task Table_neither_gains_nor_loses_its_leader(string from, string to)
    {
        await using var node = await WithRowAsync(from);
        var before = (await node.GetAsync(Table)).Text;

        var refused = await node.SendAsync("PUT", Table, to);

        Assert.True(refused.Status is 400 or 409, refused.Text);
        Assert.Contains("leader", refused.Json.GetProperty("detail").GetString(), StringComparison.Ordinal);
        Assert.Equal(
            (before, """{"n":1}"""),
            ((await node.GetAsync(Table)).Text, (await node.GetAsync($"{Rows}/a")).Text)
        );
    }

    [Fact]
    public async Task Table_is_shared_with_its_rows_and_each_site_keeps_them_afterwards()
    {
        await using var eu = await WithRowAsync(OneLeader);
        await using var us = await StartAsync("us");

        await ShareAsync(Shared, eu, us);
        await us.SeesAsync("a", """{"n":1}""");
        await eu.WriteAsync("PUT", Table, """{"sites":[]}""");
        await us.IsUnsharedAsync();

        Assert.Equal("""{"n":1}""", (await eu.GetAsync($"{Rows}/a")).Text);
        Assert.Equal("""{"n":1}""", (await us.GetAsync($"{Rows}/a")).Text);
    }

    [Theory]
    [InlineData("PUT", $"{Rows}/a?lease=LEASE", "{}", "Accept: */*")]
    [InlineData("PUT", $"{Rows}/a", "{}", "If-Match: *")]
    [InlineData("POST", "/v1/txn", """{"then":[{"op":"delete","table":"t","key":"a"}]}""", "Accept: */*")]
    [InlineData("POST", "/v1/batch", """{"items":[{"op":"delete","table":"t","key":"a"}]}""", "Accept: */*")]
    [InlineData("PUT", Table, """{"leaderless":{},"maxRows":5}""", "Accept: */*")]
    [InlineData("PUT", Table, """{"leaderless":{},"maxBytes":500}""", "Accept: */*")]
    [InlineData("DELETE", $"{Rows}?prefix=a", null, "Accept: */*")]
    [InlineData("GET", "/v1/changes?from=0&table=t", null, "Accept: application/json")]
    public async Task Table_without_a_leader_rejects_what_needs_one(
        string verb,
        string target,
        string? body,
        string header
    )
    {
        await using var node = await WithRowAsync(NoLeader);
        var withLease = target.Replace("LEASE", await LeaseAsync(node), StringComparison.Ordinal);

        var refused = await node.SendAsync(verb, withLease, body, header);

        var told = target == "/v1/batch" ? refused.Json.GetProperty("items")[0] : refused.Json;
        Assert.True(told.GetProperty("status").GetInt32() is 400 or 409, refused.Text);
        Assert.Contains("leader", refused.Text, StringComparison.Ordinal);
        Assert.Equal("""{"n":1}""", (await node.GetAsync($"{Rows}/a")).Text);
    }

    [Fact]
    public async Task Lease_stays_with_its_site_and_its_end_removes_its_rows_everywhere()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Shared, eu, us);
        var lease = await LeaseAsync(eu);
        await eu.WriteAsync("PUT", $"{Rows}/a?lease={lease}", "{}");
        await us.SeesAsync("a", "{}");
        Assert.Equal(404, (await us.GetAsync($"/v1/leases/{lease}")).Status);

        await eu.WriteAsync("DELETE", $"/v1/leases/{lease}");

        await us.SeesAsync("a", null);
        Assert.Empty(eu.RowsOf());
    }

    [Theory]
    [InlineData(OneLeader)]
    [InlineData(Shared)]
    [InlineData(NoLeader)]
    public async Task Token_holds_to_its_role_and_its_rows(string definition)
    {
        const string Secret = "an-administrators-token-of-the-file";
        const string Admin = $"Authorization: Bearer {Secret}";
        using var folder = new TemporaryFolder();
        var file = Path.Combine(Directory.CreateDirectory(folder.Path).FullName, "tokens");
        await File.WriteAllTextAsync(file, Secret, TestContext.Current.CancellationToken);
        var security = new NodeSecurity(null, AdminTokens.Open(file, TimeProvider.System, NullLogger.Instance));
        await using var node = await TestNode.LeaderAsync(options => options with { Site = "eu", Security = security });
        await UntilAsync(async () =>
            (await node.GetAsync("/v1/sites", Admin)).Text.Contains("\"eu\"", StringComparison.Ordinal)
        );
        await UntilAsync(async () => (await node.SendAsync("PUT", Table, definition, Admin)).Status == 201);
        var writer = await TokenAsync("writer", """{"role":"write","on":["t/app"]}""");
        var reader = await TokenAsync("reader", """{"role":"read"}""");

        Assert.Equal(201, (await node.SendAsync("PUT", $"{Rows}/app1", "{}", writer)).Status);
        Assert.Equal(403, (await node.SendAsync("PUT", $"{Rows}/other", "{}", writer)).Status);
        Assert.Equal(403, (await node.GetAsync(Rows, writer)).Status);
        Assert.Equal(403, (await node.SendAsync("DELETE", $"{Rows}/app1", null, reader)).Status);
        Assert.Equal(401, (await node.GetAsync($"{Rows}/app1")).Status);
        Assert.Equal(200, (await node.GetAsync($"{Rows}/app1", reader)).Status);
        Assert.Equal(404, (await node.GetAsync($"{Rows}/other", reader)).Status);
        if (definition != OneLeader)
        {
            var prompt = new Prompt { Endpoints = node.Self.Url.ToString(), Token = writer.Split(' ')[^1] };
            Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("conflict", "resolve", "t/app1", "--delete"));
        }

        async Task<string> TokenAsync(string name, string body) =>
            $"Authorization: Bearer "
            + $"{(await node.SendAsync("PUT", $"/v1/tokens/{name}", body, Admin)).Json.GetProperty("token")}";
    }

    [Fact]
    public async Task Condition_holds_at_each_site_by_itself()
    {
        const string Claim = """
            {"if":[{"table":"t","key":"a","exists":false}],"then":[{"op":"put","table":"t","key":"a","value":{}}]}
            """;
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Shared, eu, us);
        await CutAsync(eu, us);

        Assert.Equal((true, false, true), (await ClaimAsync(eu), await ClaimAsync(eu), await ClaimAsync(us)));

        static async Task<bool> ClaimAsync(TestNode site) =>
            (await site.SendAsync("POST", "/v1/txn", Claim)).Json.GetProperty("succeeded").GetBoolean();
    }

    [Theory]
    [InlineData(OneLeader, 201, """{"n":3}""")]
    [InlineData(Shared, 201, """{"n":3}""")]
    [InlineData(NoLeader, 200, """{"n":2}""")]
    public async Task Repeated_write_is_a_new_one_only_without_a_leader(string definition, int status, string row)
    {
        await using var node = await WithRowAsync(definition);
        await node.WriteAsync("PUT", $"{Rows}/b", """{"n":2}""", "Idempotency-Key: once");
        await node.SetAsync("b", """{"n":3}""");

        var again = await node.SendAsync("PUT", $"{Rows}/b", """{"n":2}""", "Idempotency-Key: once");

        Assert.Equal((status, row), (again.Status, (await node.GetAsync($"{Rows}/b")).Text));
    }

    [Theory]
    [InlineData("")]
    [InlineData(""","sites":["eu","us"]""")]
    [InlineData(""","leaderless":{}""")]
    public async Task Old_rows_are_shown_by_the_new_definition(string kind)
    {
        const string First = """{"name":"n","type":"number"}""";
        await using var node = await WithRowAsync($$"""{"columns":[{{First}}]{{kind}}}""");

        await node.WriteAsync(
            "PUT",
            Table,
            $$"""{"columns":[{{First}},{"name":"m","type":"number","default":7}]{{kind}}}"""
        );

        Assert.Equal("""{"n":1,"m":7}""", (await node.GetAsync($"{Rows}/a")).Text);
        Assert.Contains("""{"n":1,"m":7}""", (await node.GetAsync(Rows)).Text, StringComparison.Ordinal);
        var refused = await node.TryRedefineAsync(Table, $$"""{"columns":[{"name":"n","type":"string"}]{{kind}}}""");
        Assert.Equal("table-conflict", refused.Code);
    }

    [Theory]
    [InlineData(OneLeader)]
    [InlineData(Shared)]
    [InlineData(NoLeader)]
    public async Task Row_that_is_too_long_as_it_would_be_kept_is_rejected(string definition)
    {
        await using var node = await WithRowAsync(definition);
        // The character has 2 bytes in the request, and 6 as an escape.
        var row = $$"""{"v":"{{new string('\u0085', 200_000)}}"}""";
        Assert.Equal("too-large", (await node.SendAsync("PUT", $"{Rows}/long", row)).Code);
    }

    [Fact]
    public async Task Imported_row_that_was_to_stay_gets_no_default_ttl()
    {
        await using var node = await WithRowAsync(NoLeader);
        var list = new Prompt { Endpoints = node.Self.Url.ToString() };
        Assert.Equal(ExitCodes.Ok, await list.RunAsync("row", "list", "t", "--json"));
        await node.WriteAsync("PUT", "/v1/tables/brief", """{"leaderless":{"ttl":"1h"}}""");
        var import = new Prompt
        {
            Endpoints = list.Endpoints,
            Input = list.Out + """{"key":"own","value":{}} {"key":"leased","value":{},"lease":7}""",
        };

        Assert.Equal(ExitCodes.Ok, await import.RunAsync("import", "-", "--table", "brief", "--with-leased"));

        var rows = (await node.GetAsync("/v1/tables/brief/rows")).Json.GetProperty("items").EnumerateArray();
        Assert.Equal(
            [("a", false), ("leased", false), ("own", true)],
            rows.Select(static row => (row.GetProperty("key").GetString(), row.TryGetProperty("ttlMs", out _)))
        );
    }

    [Fact]
    public async Task Export_of_a_row_that_patches_have_grown_is_imported_at_another_site()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Shared, eu, us);
        var half = new string('x', 600_000);
        await eu.WriteAsync("PUT", $"{Rows}/a", $$"""{"a":"{{half}}"}""");
        await eu.WriteAsync("PATCH", $"{Rows}/a", $$"""{"b":"{{half}}"}""", "Content-Type: application/json");
        var list = new Prompt { Endpoints = eu.Self.Url.ToString() };
        Assert.Equal(ExitCodes.Ok, await list.RunAsync("row", "list", "t", "--json"));
        var import = new Prompt { Endpoints = us.Self.Url.ToString(), Input = list.Out };

        Assert.Equal(ExitCodes.Ok, await import.RunAsync("import", "-", "--table", "t", "--prefix", "a", "--to", "b"));

        await MeetAsync(eu, us);
        Assert.Equal((await eu.GetAsync($"{Rows}/a")).Text, (await eu.GetAsync($"{Rows}/b")).Text);
    }

    [Fact]
    public async Task Imported_rows_and_a_range_delete_reach_the_other_site()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Shared, eu, us);
        var import = new Prompt
        {
            Endpoints = eu.Self.Url.ToString(),
            Input = """{"key":"a1","value":{},"ttlMs":3600000} {"key":"a2","value":{}} {"key":"b","value":{}}""",
        };

        Assert.Equal(ExitCodes.Ok, await import.RunAsync("import", "-", "--table", "t"));
        await MeetAsync(eu, us);
        Assert.Equal(3, us.RowsOf().Count);
        Assert.NotNull((await us.GetAsync($"{Rows}/a1"))["Raft-Ttl"]);
        Assert.Null((await us.GetAsync($"{Rows}/a2"))["Raft-Ttl"]);

        await us.WriteAsync("DELETE", $"{Rows}?prefix=a");
        await MeetAsync(eu, us);
        Assert.Equal("b"u8, Assert.Single(eu.RowsOf()).Key.Span);
    }

    [Fact]
    public async Task Site_with_a_low_disk_takes_deletes_and_catches_up_when_it_has_room()
    {
        var volume = new TestVolume(10_000_000_000, 5_000_000_000);
        await using var eu = await StartAsync("eu");
        await using var us = await TestNode.LeaderAsync(
            options => options with { Site = "us", DiskReserve = 1 << 30 },
            volume
        );
        await us.GetAsync("/v1/sites");
        await us.WhenRowsAsync("the site has its name", () => us.RowsOf(SystemTables.Sites).Count > 0);
        await ShareAsync(Shared, eu, us);
        await us.SetAsync("a", "{}");
        await eu.SeesAsync("a", "{}");
        volume.Free = 1 << 29;
        await UntilAsync(() => Task.FromResult(us.Space!.Current is { IsLow: true }));

        Assert.Equal("disk-full", (await us.SendAsync("PUT", $"{Rows}/b", "{}")).Code);
        await us.SetAsync("a", null);
        await eu.SeesAsync("a", null);
        await eu.SetAsync("c", "{}");

        volume.Free = 5_000_000_000;
        await us.SeesAsync("c", "{}");
    }

    private static async Task<TestNode> WithRowAsync(string definition)
    {
        var node = await StartAsync("eu");
        await node.WriteAsync("PUT", Table, definition);
        await node.SetAsync("a", """{"n":1}""");
        return node;
    }

    private static async Task<string> LeaseAsync(TestNode node) =>
        (await node.SendAsync("POST", "/v1/leases", """{"ttl":"1h"}""")).Json.GetProperty("id").ToString();
}
