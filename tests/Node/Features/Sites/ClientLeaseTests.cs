using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Rows on a lease that a client has made end at all sites, also when the lease's site is gone.</summary>
public sealed class ClientLeaseTests
{
    private const string Patch = "Content-Type: application/merge-patch+json";

    [Theory, Long]
    [InlineData("newest")]
    [InlineData("merge")]
    public async Task Rows_last_while_their_site_is_away_and_end_once_it_is_taken_out(string rule)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync($$"""{"sites":["eu","us"],"conflicts":"{{rule}}"}""", eu, us);
        await us.SetAsync("stays", "{}");
        var lease = await GrantAsync(us, "1s");
        await us.SetAsync($"k?lease={lease}", "{}");
        await eu.SeesAsync("k", "{}");
        await PartAsync(eu, us);

        // This row outlives a term of the lease.
        await eu.SetAsync("timer?ttl=2s", "{}");
        await eu.SeesAsync("timer", null);
        Assert.Equal(200, (await eu.GetAsync($"{Table}/rows/k")).Status);
        await eu.WriteAsync("PUT", Table, """{"sites":[]}""");

        await eu.SeesAsync("k", null);
        Assert.Single(eu.RowsOf());
        Assert.Empty(eu.RowsOf(SystemTables.Leases));
    }

    [Theory, Long]
    [InlineData("newest")]
    [InlineData("record")]
    [InlineData("merge")]
    public async Task Patch_that_crosses_the_end_of_the_lease_ends_too_and_a_put_stays(string rule)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync($$"""{"sites":["eu","us"],"conflicts":"{{rule}}"}""", eu, us);
        var lease = await GrantAsync(us, "1h");
        await us.SetAsync($"patched?lease={lease}", "{}");
        await us.SetAsync($"put?lease={lease}", "{}");
        await eu.SeesAsync("put", "{}");
        await CutAsync(eu, us);

        await us.WriteAsync("DELETE", $"/v1/leases/{lease}");
        await eu.WriteAsync("PATCH", $"{Table}/rows/patched", """{"n":1}""", Patch);
        await eu.SetAsync("put", """{"n":1}""");
        await LinkAsync(eu, us);

        await us.SeesAsync("put", """{"n":1}""");
        await eu.SeesAsync("patched", null);
        await us.SeesAsync("patched", null);
        Assert.All([eu, us], static site => Assert.Equal(0, Assert.Single(site.RowsOf()).Lease));
    }

    [Theory, Long]
    [InlineData("\"newest\"")]
    [InlineData("\"merge\"")]
    [InlineData("\"home\",\"home\":{\"\":\"eu\"}")]
    public async Task Row_saved_as_the_console_does_stays_on_another_sites_lease(string rule)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync($$"""{"sites":["eu","us"],"conflicts":{{rule}}}""", eu, us);
        var lease = await GrantAsync(eu, "1h");
        await eu.SetAsync($"k?lease={lease}", "{}");
        await us.SeesAsync("k", "{}");
        var read = await us.GetAsync($"{Table}/rows/k");

        await us.WriteAsync(
            "PUT",
            $"{Table}/rows/k?lease={read["Raft-Lease"]}",
            """{"n":1}""",
            $"If-Match: {read["ETag"]}"
        );

        await eu.SeesAsync("k", """{"n":1}""");
        Assert.Equal($"{lease}", (await eu.GetAsync($"{Table}/rows/k"))["Raft-Lease"]);
        await eu.WriteAsync("DELETE", $"/v1/leases/{lease}");
        await us.SeesAsync("k", null);
    }

    [Fact, Long]
    public async Task Proxy_lease_takes_only_rows_that_its_site_shares()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        await us.WriteAsync("PUT", "/v1/tables/own", "{}");
        await us.WriteAsync("PUT", "/v1/tables/far", """{"sites":["us","ap"]}""");
        await eu.SetAsync($"k?lease={await GrantAsync(eu, "1h")}", "{}");
        await us.SeesAsync("k", "{}");
        var proxy = (await us.GetAsync($"{Table}/rows/k"))["Raft-Lease"];
        (string Verb, string Target, string Body)[] writes =
        [
            ("PUT", $"/v1/kv/a?lease={proxy}", "1"),
            ("PUT", $"/v1/tables/own/rows/a?lease={proxy}", "{}"),
            ("PUT", $"/v1/tables/far/rows/a?lease={proxy}", "{}"),
            ("POST", "/v1/txn", $$"""{"then":[{"op":"put","key":"a","value":"1","lease":{{proxy}} }]}"""),
            ("POST", "/v3/kv/put", $$"""{"key":"YQ==","lease":{{proxy}} }"""),
        ];

        foreach (var (verb, target, body) in writes)
        {
            Assert.Equal((target, 404), (target, (await us.SendAsync(verb, target, body)).Status));
        }

        Assert.Empty(us.RowsOf("kv").Concat(us.RowsOf("own")).Concat(us.RowsOf("far")));
        await us.SetAsync($"other?lease={proxy}", "{}");
    }

    /// <summary>Makes a lease that does not run out, however slow the machine is.</summary>
    private static async Task<long> GrantAsync(TestNode site, string ttl)
    {
        while (true)
        {
            var granted = await site.SendAsync("POST", "/v1/leases", $$"""{"ttl":"{{ttl}}"}""");
            var id = granted.Json.GetProperty("id").GetInt64();
            if (await site.Leases.HoldAsync(id, TestContext.Current.CancellationToken) is not null)
            {
                return id;
            }
        }
    }
}
