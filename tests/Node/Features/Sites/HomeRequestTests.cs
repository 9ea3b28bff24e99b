using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>A request that goes to the home of its row means there what it meant where it was asked.</summary>
public sealed class HomeRequestTests
{
    private const string Row = $"{Table}/rows/k";
    private const string Patiently = "Raft-Wait: 60s";
    private const string Add = """{"op":"add","table":"t","key":"k","column":"n"}""";

    [Fact]
    public async Task Home_gets_exactly_the_key_that_was_checked()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(HomeAt("eu"), eu, us);
        await eu.SetAsync("bob", """{"n":1}""");
        (string Sent, string Key)[] keys =
        [
            ("ada/../bob", "ada/../bob"),
            ("ada/%2e%2E/x", "ada/../x"),
            ("ada/../../../pay/rows/boss", "ada/../../../pay/rows/boss"),
            (@"ada\..\bob", @"ada\..\bob"),
            ("./bob", "./bob"),
            ("..", ".."),
            ("a//b%3F%23%252e%20%C3%BC", "a//b?#%2e ü"),
        ];
        foreach (var (sent, key) in keys)
        {
            Assert.Equal(404, (await us.GetAsync($"{Table}/rows/{sent}", "Raft-Site: home", Patiently)).Status);
            await us.WriteAsync("PUT", $"{Table}/rows/{sent}", """{"n":2}""");
            Assert.Contains(key, eu.RowsOf().Select(row => System.Text.Encoding.UTF8.GetString(row.Key.Span)));
        }

        Assert.Equal(keys.Length + 1, eu.RowsOf().Count);
        Assert.Equal("""{"n":1}""", (await eu.GetAsync($"{Table}/rows/bob")).Text);
    }

    [Fact]
    public async Task Follower_of_a_new_site_does_not_wait_for_the_sites_id()
    {
        var pair = await TestNode.PairAsync(static options => options with { Site = "us" });
        await using var leader = pair.Leader;
        await using var follower = pair.Follower;
        leader.Consensus.EntryTime = static () => (DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() + 1000) * 1000;

        await leader.WriteAsync("PUT", "/v1/kv/a", "1");

        await Eventually.HoldsAsync("the follower knows the id", () => follower.Services.Sites.HasIdentity);
    }

    [Fact]
    public async Task Imported_row_may_be_as_long_as_at_its_home()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(HomeAt("eu"), eu, us);
        var row = $$"""{"text":"{{new string('x', 1 << 20)}}"}""";

        Assert.Equal(413, (await us.SendAsync("PUT", Row, row, Patiently)).Status);
        Assert.Equal(413, (await us.SendAsync("PUT", $"{Row}?import=false", row, Patiently)).Status);
        await us.WriteAsync("PUT", $"{Row}?import=true", row);

        Assert.Equal(row, (await eu.GetAsync(Row)).Text);
    }

    [Fact]
    public async Task Entity_tags_are_those_of_the_site_that_was_asked()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        for (var write = 0; write < 20; write++)
        {
            await us.WriteAsync("PUT", "/v1/kv/ahead", "of eu's revisions");
        }

        await ShareAsync(HomeAt("eu"), eu, us);
        await eu.SetAsync("k", """{"n":1}""");
        var read = await us.GetAsync(Row, "Raft-Site: home", Patiently);
        Assert.Equal(("""{"n":1}""", (await us.GetAsync(Row))["ETag"]), (read.Text, read["ETag"]));
        Assert.Equal(
            304,
            (await us.GetAsync(Row, "Raft-Site: home", $"If-None-Match: {read["ETag"]}", Patiently)).Status
        );

        Assert.Equal(412, (await us.SendAsync("PUT", Row, "{}", $"If-None-Match: {read["ETag"]}", Patiently)).Status);
        Assert.Equal(
            412,
            (
                await us.SendAsync("PUT", $"{Row}?if-none-match={Uri.EscapeDataString(read["ETag"]!)}", "{}", Patiently)
            ).Status
        );
        await us.WriteAsync("PUT", $"{Row}?%69f-match={Uri.EscapeDataString(read["ETag"]!)}", """{"n":2}""");
        await us.WriteAsync("PUT", Row, """{"n":3}""", $"If-None-Match: {(await eu.GetAsync(Row))["ETag"]}");
    }

    [Fact]
    public async Task Repeated_conditional_write_is_never_told_that_it_failed()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(HomeAt("eu"), eu, us);
        string[] headers = [$"If-Match: {(await us.SendAsync("PUT", Row, "{}", Patiently))["ETag"]}", Patiently];
        var first = await us.SendAsync("PUT", Row, """{"n":1}""", [.. headers, "Idempotency-Key: a"]);
        var second = await us.SendAsync("PUT", Row, """{"n":1}""", [.. headers, "Idempotency-Key: a"]);
        Assert.Equal((200, 200), (first.Status, second.Status));
        Assert.Equal(first["ETag"], second["ETag"]);

        Assert.Equal(422, (await us.SendAsync("PUT", Row, """{"n":2}""", [.. headers, "Idempotency-Key: a"])).Status);
        Assert.Equal(412, (await us.SendAsync("PUT", Row, """{"n":2}""", [.. headers, "Idempotency-Key: b"])).Status);
        Assert.Equal(412, (await us.SendAsync("PUT", Row, """{"n":2}""", [.. headers, "Idempotency-Key: b"])).Status);
    }

    [Fact]
    public async Task Update_away_from_the_home_leaves_the_row_on_its_lease()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(HomeAt("eu"), eu, us);
        await us.WriteAsync("PUT", $"{Row}?ttl=1h", """{"n":1}""");
        var (here, there) = ((await us.GetAsync(Row))["Raft-Lease"], (await eu.GetAsync(Row))["Raft-Lease"]);
        Assert.NotEqual(here, there);

        using var client = new RaftCluster.Client.RaftClusterClient(us.Self.Url);
        await client
            .Table("t")
            .UpdateAsync(
                "k",
                _ => """{"n":2}"""u8.ToArray(),
                new() { Patience = TimeSpan.FromMinutes(1) },
                TestContext.Current.CancellationToken
            );
        var (read, atHome) = (await us.GetAsync(Row), await eu.GetAsync(Row));
        Assert.Equal(("""{"n":2}""", here, there), (atHome.Text, read["Raft-Lease"], atHome["Raft-Lease"]));

        string[] headers = [$"If-Match: {read["ETag"]}", Patiently];
        Assert.Equal("lease", (await us.SendAsync("PUT", $"{Row}?lease={here}", "{}", Patiently)).Field);
        Assert.Equal("lease", (await us.SendAsync("PUT", $"{Row}?lease={there}", "{}", headers)).Field);
        for (var attempt = 0; attempt < 2; attempt++)
        {
            await us.WriteAsync("PUT", $"{Row}?lease={here}", "{}", headers[0], "Idempotency-Key: a");
        }

        Assert.Equal(412, (await us.SendAsync("PUT", $"{Row}?lease={here}", "{}", headers)).Status);
        Assert.Equal("3", (await eu.GetAsync(Row))["Raft-Version"]);
    }

    [Fact]
    public async Task Write_is_applied_once_when_its_home_moves_between_its_tries()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        TestNode[] sites = [eu, us, ap];
        await ShareAsync(HomeAt("eu", "ap"), sites);
        await eu.SetAsync("k", """{"n":0}""");
        await WriteAtAllAsync();

        await eu.WriteAsync("PUT", Table, HomeAt("us", "ap"));
        await Task.WhenAll(sites.Select(site => site.HasHomeAsync("us")));
        await WriteAtAllAsync();
        Assert.Equal("""{"n":6}""", (await us.GetAsync(Row)).Text);
        Assert.Equal(4, us.RowsOf().Count);

        async Task WriteAtAllAsync()
        {
            for (var at = 0; at < sites.Length; at++)
            {
                await sites[at].WriteAsync("POST", "/v1/txn", $$"""{"then":[{{Add}}]}""", $"Idempotency-Key: txn-{at}");
                await sites[at]
                    .WriteAsync(
                        "POST",
                        "/v1/batch",
                        $$"""{"items":[{"idempotencyKey":"item-{{at}}","then":[{{Add}}]}]}"""
                    );
                await sites[at]
                    .WriteAsync("PUT", $"{Table}/rows/{at}", "{}", "If-None-Match: *", $"Idempotency-Key: put-{at}");
            }
        }
    }

    [Fact]
    public async Task Write_rejected_while_its_home_moves_is_applied_under_the_same_key()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(HomeAt("eu"), eu, us);
        await us.WriteAsync("PUT", "/v1/sites/eu", UrlsOf(us));
        await us.WaitsAsync("other-site", "");
        await eu.WriteAsync("PUT", Table, HomeAt("us"));
        Assert.Equal("not-home", (await eu.SendAsync("PUT", Row, "{}", "Idempotency-Key: a", Patiently)).Code);
        Assert.Equal("not-home", (await us.SendAsync("PUT", Row, "{}", "Idempotency-Key: b", Patiently)).Code);

        await LinkAsync(eu, us);
        await us.HasHomeAsync("us");
        Assert.Equal(201, (await eu.SendAsync("PUT", Row, "{}", "Idempotency-Key: a", Patiently)).Status);
        Assert.Equal(200, (await us.SendAsync("PUT", Row, "{}", "Idempotency-Key: b", Patiently)).Status);
    }

    [Fact]
    public async Task Home_that_has_unshared_takes_no_write_of_a_site_that_missed_it()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(HomeAt("eu"), eu, us);
        await eu.WriteAsync("DELETE", "/v1/sites/us");
        await eu.WriteAsync("PUT", Table, """{"sites":[]}""");
        Assert.Equal("not-home", (await us.SendAsync("PUT", Row, "{}", Patiently)).Code);
        Assert.Equal(
            "not-home",
            (
                await us.SendAsync(
                    "POST",
                    "/v1/txn",
                    """{"then":[{"op":"put","table":"t","key":"k","value":{}}]}""",
                    Patiently
                )
            ).Code
        );
        Assert.Empty(eu.RowsOf());
    }

    [Fact]
    public async Task Restored_home_writes_nothing_until_it_is_forced()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(HomeAt("eu"), eu, us);
        await eu.SetAsync("1", "{}");
        await CutAsync(eu, us);
        using (var rows = eu.Store.Read())
        {
            // A backup has the id of the cluster that it was taken from.
            eu.Consensus.Apply(
                EntryCodec.EncodeTransaction(Transaction.Of((OwnSite.Read(rows)! with { Cluster = 1 }).ToPut()))
            );
        }

        await eu.WhenRowsAsync(
            "the table is held",
            () => eu.RowsOf(SystemTables.Tables)[0].Value.Span.IndexOf("held"u8) > 0
        );
        Assert.Equal(
            "not-home",
            (await eu.SendAsync("PUT", Row, "{}", "If-None-Match: *", "Idempotency-Key: a", "Raft-Wait: 400ms")).Code
        );
        Assert.Equal("not-home", (await eu.SendAsync("DELETE", $"{Table}/rows?all=true")).Code);
        Assert.Equal("not-home", (await eu.GetAsync(Row, "Raft-Site: home", "Raft-Wait: 400ms")).Code);
        Assert.Equal("table-conflict", (await eu.SendAsync("PUT", Table, HomeAt("us"))).Code);

        await eu.WriteAsync("PUT", $"{Table}?force=true", HomeAt("eu"));
        await eu.WriteAsync("PUT", Row, "{}", "If-None-Match: *", "Idempotency-Key: a");
    }

    [Fact, Long]
    public async Task Replaced_home_hears_all_sites_before_it_gives_out_a_name()
    {
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await using (var lost = await StartAsync("eu"))
        {
            await ShareAsync(HomeAt("eu", "ap"), lost, us, ap);
            await CutAsync(lost, us);
            await CutAsync(us, ap);
            await ap.SetAsync("k", """{"n":1}""");
        }

        await using var eu = await StartAsync("eu");
        await us.WriteAsync("DELETE", "/v1/sites/eu");
        await LinkAsync(eu, us);
        await SaysAsync(eu, us, "raftctl table join t");
        Assert.Equal("conflict", (await eu.SendAsync("PUT", "/v1/sites/eu", """{"join":"mistyped"}""")).Code);
        await eu.WriteAsync("PUT", "/v1/sites/eu", """{"join":"t"}""");
        await eu.HasTableAsync("t");
        Assert.Equal("not-home", (await eu.SendAsync("PUT", Row, "{}", "If-None-Match: *", "Raft-Wait: 1s")).Code);

        await ap.WriteAsync("DELETE", "/v1/sites/eu");
        await LinkAsync(eu, ap);
        await UntilAsync(async () => (await eu.SendAsync("PUT", Row, "{}", "If-None-Match: *")).Status == 412);
        Assert.Equal("""{"n":1}""", (await eu.GetAsync(Row)).Text);
    }

    private static string HomeAt(string home, string? third = null) =>
        $$$"""{"sites":["eu","us"{{{(third is null ? "" : $",\"{third}\"")}}}],"conflicts":"home","home":{"":"{{{home}}}"}}""";
}
