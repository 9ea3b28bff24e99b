using RaftCluster.Cli;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.SiteFailoverTests;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Guards, fences, leases, expiry events and revocations through a failover and its failback.</summary>
public sealed class FailoverStateTests
{
    private const string Homes = """{"sites":["eu","us"],"conflicts":"home","home":{"":"eu","us":"us"}}""";
    private const string Newest = """{"sites":["eu","us"]}""";
    private const string Merged =
        """{"sites":["eu","us"],"conflicts":"merge","columns":[{"name":"n","type":"number","nullable":true}]}""";
    private const string FailOver = "site failover eu --yes";
    private const string FailBack = "site failback eu --yes";

    [Fact]
    public void Manual_says_how_each_system_table_fails_over()
    {
        var rows = File.ReadLines(Path.Combine(Repository.Root, "docs/operate/regions.md"))
            .Select(static line => line.Split('|', StringSplitOptions.TrimEntries))
            .Where(static cells => cells is [_, _, _, "moves" or "reported" or "rejected", _, _])
            .SelectMany(static cells => cells[2].Split('`'));

        var tables = typeof(SystemTables).GetFields().Select(static one => one.GetValue(null)).OfType<string>();

        Assert.Empty(tables.Where(SystemTables.IsSystem).Except(rows));
    }

    [Theory]
    [InlineData(Homes, false)]
    [InlineData(Newest, true)]
    public async Task Guards_move_and_earlier_fences_are_rejected(string table, bool isForced)
    {
        await using var eu = await StartSiteAsync("eu");
        await using var us = await StartSiteAsync("us");
        await ShareAsync(table, eu, us);
        var (first, bare) = (await LockAsync(eu, "pay"), await LockAsync(eu, "bare", guards: false));
        var own = await LockAsync(us, "us");
        await LockAsync(eu, "old");
        Assert.Equal(201, await PutAsync(eu, "pay", first));
        await us.SeesAsync("pay", "{}");
        await (isForced ? SeparateAsync(eu, us) : Task.CompletedTask);
        await LockAsync(eu, "late");

        await RunAsync(us, isForced ? $"{FailOver} --force" : FailOver);

        var second = await LockAsync(us, "pay");
        Assert.Equal(
            (412, 412, 200),
            (await PutAsync(us, "pay"), await PutAsync(us, "pay", first), await PutAsync(us, "pay", second))
        );
        Assert.Equal(table == Homes ? 201 : 412, await PutAsync(us, "us", own));
        await us.WriteAsync("DELETE", "/v1/locks/old?force=true&guard=drop");
        await LockAsync(us, "new");
        await LinkAsync(eu, us);
        await UntilAsync(async () => (await eu.SendAsync("PUT", $"/v1/leases/{first}")).Status == 404);
        Assert.Equal("not-home", (await eu.SendAsync("PUT", "/v1/locks/pay")).Code);

        await RunAsync(us, FailBack);

        Assert.Equal(("late new pay", "us"), (await GuardsAsync(eu), await GuardsAsync(us)));
        var third = await LockAsync(eu, "pay");
        Assert.InRange(second, first + 1, third - 1);
        Assert.Equal(
            (412, 412, 200),
            (await PutAsync(eu, "pay", first), await PutAsync(us, "pay", second), await PutAsync(eu, "pay", third))
        );
        await eu.WriteAsync("PUT", "/v1/kv/local", "1", $"Raft-Fence: bare;{bare}");
        Assert.Equal(412, await PutAsync(eu, "bare", bare));
        Assert.Equal(201, await PutAsync(eu, "bare", await LockAsync(eu, "bare", guards: false)));
    }

    [Fact]
    [Long]
    public async Task Guard_that_cannot_move_stops_a_planned_failover()
    {
        await using var eu = await StartAsync("eu", static options => options with { StateVersion = 8 });
        await using var us = await StartSiteAsync("us");
        await ShareAsync(Homes, eu, us);
        await LockAsync(eu, "pay");

        var report = await RunAsync(us, FailOver, ExitCodes.ReplicasDiffer);

        Assert.Contains("missing  lock/pay", report, StringComparison.Ordinal);
    }

    [Fact]
    public Task Active_site_alone_changes_and_delivers_expiries() => CheckExpiriesAsync(Homes);

    [Fact]
    [Long]
    public Task Active_site_delivers_the_expiries_of_merged_rows() => CheckExpiriesAsync(Merged);

    [Fact]
    public async Task Check_and_failback_undo_no_revocation()
    {
        await using var eu = await StartSiteAsync("eu");
        await using var us = await StartSiteAsync("us");
        await ShareAsync(Newest, eu, us);
        await eu.WriteAsync("PUT", "/v1/tokens/web", """{"role":"write"}""");
        await eu.WriteAsync("PUT", "/v1/tokens/app", """{"role":"write"}""");
        await RunAsync(us, $"{FailOver} --create");
        await us.WriteAsync("DELETE", "/v1/tokens/web");
        await us.WriteAsync("PUT", "/v1/tokens/app", """{"role":"write"}""");
        var rotated = Assert.Single(us.RowsOf(SystemTables.Tokens)).Value.ToArray();

        await RunAsync(us, "site check eu --create", ExitCodes.ReplicasDiffer);
        var report = await RunAsync(us, FailBack, ExitCodes.ReplicasDiffer);
        await RunAsync(us, $"{FailBack} --create");

        Assert.Contains("missing  revocation/token/web", report, StringComparison.Ordinal);
        Assert.All(
            [eu, us],
            site => Assert.Equal(rotated, Assert.Single(site.RowsOf(SystemTables.Tokens)).Value.ToArray())
        );
        await RunAsync(us, "site check eu");
    }

    [Theory]
    [Long]
    [InlineData("eu", "us")]
    [InlineData("us", "eu")]
    public async Task Tables_that_two_sites_ensure_at_once_are_united(string first, string second)
    {
        await using var eu = await StartSiteAsync("eu");
        await using var us = await StartSiteAsync("us");
        await eu.WriteAsync(
            "POST",
            $"{Table}/ensure",
            """{"sites":["eu","us"],"columns":[{"name":"a","type":"number","nullable":true}]}"""
        );
        await us.WriteAsync(
            "POST",
            $"{Table}/ensure",
            $$"""{"sites":["{{first}}","{{second}}"],"columns":[{"name":"b","type":"number","default":7}]}"""
        );
        await eu.SetAsync("e", """{"a":1}""");
        await us.SetAsync("u", """{"b":2}""");

        await LinkAsync(eu, us);

        await us.SeesAsync("e", """{"a":1,"b":7}""");
        await eu.SeesAsync("u", """{"a":null,"b":2}""");
    }

    [Fact]
    [Long]
    public async Task Site_is_unfit_while_its_homes_wait_for_a_lost_site()
    {
        await using var eu = await StartSiteAsync("eu");
        await using var us = await StartSiteAsync("us");
        await ShareAsync("""{"sites":["eu","us","ap"],"conflicts":"home","home":{"":"us"}}""", eu, us);

        await UntilAsync(async () =>
            (await us.GetAsync("/readyz?sites=true&exclude=store")).Text.Contains(
                "whose home",
                StringComparison.Ordinal
            )
        );

        Assert.Equal(503, (await us.SendAsync("PUT", $"{Table}/rows/a", "{}", "Raft-Site: here")).Status);
    }

    private static async Task CheckExpiriesAsync(string table)
    {
        const string Deletes = """{"table":"t","on":["delete"],"order":"total"}""";
        await using var eu = await StartSiteAsync("eu");
        await using var us = await StartSiteAsync("us");
        await ShareAsync(table, eu, us);
        await eu.WriteAsync("PUT", "/v1/subscriptions/due", Deletes);
        await eu.WriteAsync("PUT", "/v1/subscriptions/local", Deletes);
        await eu.SetAsync("job?ttl=1h", "{}");
        await RunAsync(us, $"{FailOver} --create --ignore subscription/local");

        var lease = $"/v1/leases/{eu.RowsOf()[0].Lease}";
        Assert.Equal("not-home", (await eu.SendAsync("PUT", lease)).Code);
        Assert.Equal("not-home", (await eu.SendAsync("DELETE", lease)).Code);
        await us.WriteAsync("DELETE", $"/v1/leases/{us.RowsOf()[0].Lease}");
        await eu.SeesAsync("job", null);
        await RunAsync(us, FailBack);
        await eu.SetAsync("later", "{}");
        await eu.SetAsync("later", null);

        Assert.Equal(
            ("job", "later", "job"),
            (await TakeAsync(us, "due"), await TakeAsync(eu, "due"), await TakeAsync(eu, "local"))
        );
    }

    private static async Task<TestNode> StartSiteAsync(string name)
    {
        var site = await StartAsync(name);
        site.Consensus.EntryFormat = EntryFormats.OfHandovers;
        return site;
    }

    private static async Task<string?> TakeAsync(TestNode site, string subscription) =>
        (await site.SendAsync("POST", $"/v1/subscriptions/{subscription}/take?wait=60s"))
            .Json.GetProperty("events")[0]
            .GetProperty("key")
            .GetString();

    /// <summary>Acquires the lock for the row of its name, and returns its fence, which is its lease too.</summary>
    private static async Task<long> LockAsync(TestNode site, string name, bool guards = true)
    {
        var grant = await site.SendAsync(
            "PUT",
            $"/v1/locks/{name}?ttl=1h{(guards ? $"&guard-table=t&guard={name}" : "")}"
        );
        Assert.True(grant.Status == 200, grant.Text);
        return grant.Json.GetProperty("fence").GetInt64();
    }

    private static async Task<int> PutAsync(TestNode site, string name, long? fence = null) =>
        (
            await site.SendAsync(
                "PUT",
                $"{Table}/rows/{name}",
                "{}",
                fence is null ? ["Raft-Wait: 60s"] : ["Raft-Wait: 60s", $"Raft-Fence: {name};{fence}"]
            )
        ).Status;

    private static async Task<string> GuardsAsync(TestNode site) =>
        string.Join(
            ' ',
            (await site.GetAsync("/v1/locks"))
                .Json.GetProperty("items")
                .EnumerateArray()
                .SelectMany(static one => one.GetProperty("guard").EnumerateArray())
                .Select(static guard => guard.GetProperty("prefix").GetString())
        );
}
