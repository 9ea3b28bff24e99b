using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>The change feed of shared tables, and deletes of their ranges.</summary>
public sealed class SharedFeedTests
{
    [Theory]
    [InlineData("record")]
    [InlineData("merge")]
    public async Task Feed_names_the_writing_site(string rule)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync($$"""{"sites":["eu","us"],"conflicts":"{{rule}}"}""", eu, us);
        var from = us.Store.Applied.Revision + 1;
        await eu.SetAsync("k", "{}");
        await us.SeesAsync("k", "{}");
        await us.SetAsync("k", """{"n":1}""");
        await eu.SeesAsync("k", """{"n":1}""");
        await eu.SetAsync("k", null);
        await us.SeesAsync("k", null);
        await us.WriteAsync("PUT", "/v1/kv/own", "1");
        var all = await ChangesAsync(us, $"from={from}");
        Assert.Equal(
            ["insert t eu", "update t us", "delete t eu", "insert kv "],
            all.Where(static change => !change.Contains('$', StringComparison.Ordinal))
        );
        Assert.Equal(3, all.Count(static change => change.Contains("$versions", StringComparison.Ordinal)));
        Assert.Equal(3, (await ChangesAsync(us, $"from={from}&table=$versions")).Length);
    }

    [Fact]
    public async Task Version_that_arrives_beside_a_newer_one_is_a_change_of_its_site()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"],"conflicts":"record"}""", eu, us);
        await CutAsync(eu, us);
        var from = us.Store.Applied.Revision + 1;
        await eu.SetAsync("k", """{"n":1}""");
        await us.SetAsync("k", """{"n":2}""");
        await LinkAsync(eu, us);
        await us.HasConflictsAsync(2);

        Assert.Equal(["insert t us", "update t eu"], await ChangesAsync(us, $"from={from}&table=t"));
    }

    [Theory]
    [InlineData("newest")]
    [InlineData("merge")]
    public async Task Expiry_is_a_change_of_the_writing_site_at_all_sites(string rule)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync($$"""{"sites":["eu","us"],"conflicts":"{{rule}}"}""", eu, us);
        await eu.SetAsync("k?ttl=1h", "{}");
        await us.SeesAsync("k", "{}");
        await CutAsync(eu, us);
        foreach (var site in new[] { eu, us })
        {
            var from = site.Store.Applied.Revision + 1;
            await site.WriteAsync("DELETE", $"/v1/leases/{site.RowsOf()[0].Lease}");
            Assert.Equal(["delete t eu"], await ChangesAsync(site, $"from={from}&table=t"));
        }
    }

    [Fact, Long]
    public async Task Large_range_goes_in_steps_and_a_repeated_request_removes_nothing()
    {
        await using var eu = await StartAsync("eu");
        await eu.WriteAsync("PUT", Table, """{"sites":["eu","us"]}""");
        await FillAsync();
        await eu.SetAsync("z", "{}");
        var before = eu.Store.Applied.Revision;
        var first = await eu.SendAsync(
            "DELETE",
            $"{Table}/rows?prefix=k",
            null,
            "Idempotency-Key: once",
            "Raft-Wait: 60s"
        );
        Assert.Equal((200, before + 4), (first.Status, first.Revision));
        Assert.Equal(20, first.Json.GetProperty("deleted").GetInt32());
        Assert.Single(eu.RowsOf());

        await FillAsync();
        var again = await eu.SendAsync(
            "DELETE",
            $"{Table}/rows?prefix=k",
            null,
            "Idempotency-Key: once",
            "Raft-Wait: 60s"
        );
        Assert.Equal((200, 21), (again.Status, eu.RowsOf().Count));

        async Task FillAsync()
        {
            for (var key = 0; key < 20; key++)
            {
                await eu.SetAsync($"k{key}", $$"""{"v":"{{new string('x', 1_000_000)}}"}""");
            }
        }
    }

    [Theory, Long]
    [InlineData("""{"":"eu","k9":"us"}""", 503, 10_001)]
    [InlineData("""{"":"us","k":"eu","k9":"us"}""", 503, 10_001)]
    [InlineData("""{"":"us","k0":"eu","k1":"eu","k2":"eu","k3":"eu"}""", 503, 10_001)]
    [InlineData("""{"":"us","k":"eu","k9x":"us"}""", 200, 0)]
    public async Task Range_in_steps_checks_all_homes_before_the_first(string homes, int status, int left)
    {
        await using var eu = await StartAsync("eu");
        await eu.WriteAsync("PUT", Table, "{}");
        await eu.FillAsync("k", 10_001, static _ => "{}");
        await eu.WriteAsync("PUT", Table, $$"""{"sites":["eu","us"],"conflicts":"home","home":{{homes}}}""");

        var answer = await eu.SendAsync("DELETE", $"{Table}/rows?prefix=k", null, "Raft-Wait: 60s");

        Assert.Equal((status, left), (answer.Status, eu.RowsOf().Count));
        Assert.True(status == 200 || (answer.Code, answer.Outcome) == ("not-home", "not-applied"), answer.Text);
    }

    private static async Task<string[]> ChangesAsync(TestNode site, string query) =>
        [
            .. (await site.GetAsync($"/v1/changes?{query}", "Accept: application/json"))
                .Json.GetProperty("events")
                .EnumerateArray()
                .SelectMany(static one => one.GetProperty("changes").EnumerateArray())
                .Select(static one =>
                    $"{one.GetProperty("op")} {one.GetProperty("table")} {(one.TryGetProperty("site", out var name) ? name : default)}"
                ),
        ];
}
