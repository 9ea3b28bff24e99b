using System.Text;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.SiteFailoverTests;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>A standby changes nothing that the sites which have taken over have written.</summary>
public sealed class StandbyTests
{
    private const string Pair = "/v1/tables/pair";
    private const string One = """{"n":1}""";

    private static readonly string[] _ways = ["again", "same", "plain", "added", "created"];

    [Theory, Long]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Standby_heeds_each_failover_from_it_until_the_failback(bool hearsFirst)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        var columns = "nxyz".Select(static name => $$"""{"name":"{{name}}","type":"number","nullable":true}""");
        await eu.WriteAsync("PUT", Pair, $$"""{"sites":["eu","us"],"columns":[{{string.Join(',', columns)}}]}""");
        await ShareAsync("""{"sites":["eu","us","ap"]}""", eu, us, ap);
        await eu.WriteAsync("PUT", $"{Pair}/rows/timed?ttl=1h", One);
        await us.WhenResponseAsync("the row is here", $"{Pair}/rows/timed", static row => row.Status == 200);
        await (hearsFirst ? Task.CompletedTask : SeparateAsync(eu, us));

        // A site that has heard of the first failover rejects a second one.
        await SeparateAsync(ap, eu);
        await SeparateAsync(ap, us);
        await RunAsync(us, "site failover eu --force --yes");
        await RunAsync(ap, "site failover eu --force --yes");
        await LinkAsync(us, ap);
        await MeetAsync(us, ap);

        await LinkAsync(eu, us, ap);
        await us.WriteAsync("PUT", $"{Pair}/rows/later", One);
        await eu.WhenResponseAsync("the row is here", $"{Pair}/rows/later", static row => row.Status == 200);

        var write = await eu.SendAsync("PUT", $"{Pair}/rows/a", One);
        Assert.Equal((503, "not-home"), (write.Status, write.Code));
        Assert.Contains("at the site us", write.Text, StringComparison.Ordinal);
        var lease = (await eu.GetAsync($"{Pair}/rows/timed"))["Raft-Lease"];
        Assert.Equal("not-home", (await eu.SendAsync("DELETE", $"/v1/leases/{lease}")).Code);
        Assert.Equal(409, (await eu.SendAsync("DELETE", $"{Pair}/columns/x")).Status);
        await us.WriteAsync("DELETE", $"{Pair}/columns/x");

        await RunAsync(ap, "site failback eu --no-check --yes");
        await MeetAsync(eu, us);

        await eu.WriteAsync("PUT", $"{Pair}/rows/a", One);
        await eu.WriteAsync("DELETE", $"{Pair}/columns/y");
        Assert.Equal(409, (await us.SendAsync("DELETE", $"{Pair}/columns/z")).Status);
    }

    /// <summary>The sites are linked again before or after the old lease ends.</summary>
    [Theory, Long]
    [InlineData("newest", "before")]
    [InlineData("newest", "after")]
    [InlineData("record", "before")]
    [InlineData("record", "after")]
    [InlineData("merge", "before")]
    [InlineData("merge", "after")]
    [InlineData("home", "before")]
    [InlineData("home", "after")]
    public async Task Old_lease_deletes_no_row_that_was_written_off_it(string rule, string heals)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        var homes = rule == "home" ? ",\"home\":{\"\":\"eu\"}" : "";
        var sums = rule == "merge" ? ",\"merge\":\"sum\"" : "";
        var columns = $$"""[{"name":"n","type":"number","default":0{{sums}}}]""";
        await ShareAsync($$"""{"sites":["eu","us"],"conflicts":"{{rule}}","columns":{{columns}}{{homes}}}""", eu, us);
        var (old, renewals) = await GrantAsync(eu, "2s");
        foreach (var key in _ways.Except(["created"]).Append("left"))
        {
            await eu.SetAsync($"{key}?lease={old}", One);
        }

        await us.SeesAsync("left", One);
        await SeparateAsync(eu, us);
        await eu.SetAsync($"created?lease={old}", One);
        await RunAsync(us, "site failover eu --force --yes");

        Assert.Equal(404, (await us.SendAsync("PUT", $"/v1/leases/{old}")).Status);
        var (renewed, _) = await GrantAsync(us, "1h");
        await us.SetAsync($"again?lease={renewed}", """{"n":2}""");
        await us.SetAsync($"same?lease={renewed}", One);
        await us.SetAsync("plain", One);
        await us.SetAsync("added", One);
        await AddAsync(us, "added");
        await AddAsync(us, "created");
        await AddAsync(us, "left");
        await (heals == "before" ? HealAsync(eu, us) : Task.CompletedTask);
        renewals.Dispose();
        await eu.SeesAsync("left", null);
        await HealAsync(eu, us);

        // An addition keeps its row on the lease, as in one cluster.
        await us.SeesAsync("left", null);
        await HealAsync(eu, us);
        foreach (var site in new[] { eu, us })
        {
            var keys = site.RowsOf().Select(static row => Encoding.UTF8.GetString(row.Key.Span));
            Assert.Equal(_ways.Order(StringComparer.Ordinal), keys);
            Assert.Equal("""{"n":2}""", (await site.GetAsync($"{Table}/rows/added")).Text);
        }

        await us.WriteAsync("DELETE", $"/v1/leases/{renewed}");
        await eu.SeesAsync("again", null);
        await eu.SeesAsync("same", null);
    }

    [Fact, Long]
    public async Task Revoking_the_proxy_lease_removes_the_rows_of_a_lost_site()
    {
        await using var us = await StartAsync("us");
        await using (var eu = await StartAsync("eu"))
        {
            await ShareAsync("""{"sites":["eu","us"],"conflicts":"home","home":{"":"eu"}}""", eu, us);
            await eu.SetAsync($"worker?lease={(await GrantAsync(eu, "1h")).Id}", One);
            await us.SeesAsync("worker", One);
        }

        await RunAsync(us, "site failover eu --force --yes");

        await us.WriteAsync("DELETE", $"/v1/leases/{(await us.GetAsync($"{Table}/rows/worker"))["Raft-Lease"]}");

        Assert.Empty(us.RowsOf());
    }

    [Theory, Long]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task Home_first_given_to_a_standby_stays_its_own(bool isPartitioned, bool turnsAgain)
    {
        const string Before = """{"sites":["eu","us"],"conflicts":"home","home":{"":"eu","us":"us"}}""";
        const string After = """{"sites":["eu","us"],"conflicts":"home","home":{"":"eu","de":"eu","us":"us"}}""";
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Before, eu, us);
        await RunAsync(us, "site failover eu --yes");
        await SeparateAsync(eu, us);
        await us.WriteAsync("PUT", Table, After);
        await us.WriteAsync("PUT", "/v1/tables/new", After);
        await HaveHomesAsync("us us us", us);
        await (isPartitioned ? Task.CompletedTask : LinkAsync(eu, us));
        await (isPartitioned ? Task.CompletedTask : HaveHomesAsync("us us us", eu));

        await RunAsync(eu, "site failover us --force --yes");
        await LinkAsync(eu, us);
        await HaveHomesAsync("eu eu eu", eu, us);
        if (turnsAgain)
        {
            await RunAsync(us, "site failover eu --force --yes");
            await HaveHomesAsync("us us us", eu, us);
        }

        await RunAsync(turnsAgain ? us : eu, $"site failback {(turnsAgain ? "eu" : "us")} --yes");

        await HaveHomesAsync("eu eu us", eu, us);

        static Task HaveHomesAsync(string homes, params TestNode[] sites) =>
            Task.WhenAll(
                from site in sites
                from table in (string[])[Table, "/v1/tables/new"]
                select site.WhenResponseAsync(
                    $"the homes of {table} are {homes}",
                    table,
                    found =>
                        found.Json.TryGetProperty("home", out var all)
                        && string.Join(' ', all.EnumerateObject().Select(static home => home.Value)) == homes
                )
            );
    }

    /// <summary>Links the sites, and waits until each has all that the other has written.</summary>
    private static async Task HealAsync(TestNode eu, TestNode us)
    {
        await LinkAsync(eu, us);
        await ServingSiteTests.ConfirmAllAsync(eu, us);
        await ServingSiteTests.ConfirmAllAsync(us, eu);
    }

    /// <summary>Creates a lease that lasts until its renewals are disposed, however slow the machine is.</summary>
    private static async Task<(long Id, IDisposable Renewals)> GrantAsync(TestNode site, string ttl)
    {
        while (true)
        {
            var granted = await site.SendAsync("POST", "/v1/leases", $$"""{"ttl":"{{ttl}}"}""");
            var id = granted.Json.GetProperty("id").GetInt64();
            if (await site.Leases.HoldAsync(id, TestContext.Current.CancellationToken) is { } renewals)
            {
                return (id, renewals);
            }
        }
    }

    private static Task AddAsync(TestNode site, string key) =>
        site.WriteAsync("POST", "/v1/txn", $$"""{"then":[{"op":"add","table":"t","key":"{{key}}","column":"n"}]}""");
}
