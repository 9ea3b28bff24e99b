using RaftCluster.Node.Features.Sites;
using RaftCluster.Node.Operations.Retention;
using RaftCluster.StateMachine;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>The promises of shared tables, between linked clusters.</summary>
public sealed class SiteLinkTests
{
    private const string Two = """{"sites":["eu","us"]}""";

    [Fact, Long]
    public async Task Transaction_longer_than_an_entry_arrives_in_one_revision()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        for (var part = 0; part < 6; part++)
        {
            var puts = Enumerable
                .Range(part * 1000, 1000)
                .Select(key =>
                    $$$"""{"op":"put","table":"t","key":"{{{key}}}{{{new string('k', 900)}}}","value":{}}"""
                );
            await eu.WriteAsync("POST", "/v1/txn", $$"""{"then":[{{string.Join(',', puts)}}]}""");
        }

        await us.WhenRowsAsync("all rows arrive", () => us.RowsOf().Count == 6000);
        Assert.Equal(Enumerable.Repeat(1000, 6), us.RowsOf().CountBy(row => row.Revision).Select(count => count.Value));

        await eu.WriteAsync("DELETE", $"{Table}/rows?all=true");
        await us.WhenRowsAsync("all rows are deleted", () => us.RowsOf().Count == 0);
        Assert.Single(us.RowsOf(SystemTables.Versions).DistinctBy(row => row.Revision));
        Assert.Empty(us.RowsOf(SystemTables.Staged));
    }

    [Fact]
    public async Task Third_site_brings_causes_definitions_and_lost_versions()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var asia = await StartAsync("asia");
        await ShareAsync("""{"sites":["eu","us","asia"]}""", eu, us, asia);
        await CutAsync(eu, us, asia);
        await eu.SetAsync("both", """{"by":"eu"}""");
        await eu.SetAsync("question", "{}");
        await eu.WriteAsync("PUT", Table, """{"sites":["eu","us","asia"],"maxRows":100}""");
        await us.SetAsync("both", """{"by":"us"}""");
        await LinkAsync(eu, us);
        await us.SeesAsync("question", "{}");
        await us.SetAsync("answer", "{}");

        await LinkAsync(us, asia);
        await asia.SeesAsync("answer", "{}");
        Assert.Equal(
            ["both", "question", "answer"],
            asia.RowsOf().OrderBy(row => row.Revision).Select(row => System.Text.Encoding.UTF8.GetString(row.Key.Span))
        );
        Assert.Equal(["""lost eu {"by":"eu"}"""], await asia.ConflictsAsync());
        Assert.Equal(100, (await asia.GetAsync(Table)).Json.GetProperty("maxRows").GetInt32());
    }

    [Fact]
    public async Task Merge_of_rows_older_than_the_sharing_keeps_sums_and_shows_the_loser()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        const string texts = """{"name":"a","type":"string"},{"name":"b","type":"string"}""";
        await eu.WriteAsync("PUT", Table, $$"""{"columns":[{{texts}},{"name":"n","type":"number"}]}""");
        await eu.SetAsync("1", """{"a":"old","b":"old","n":10}""");
        await ShareAsync(
            $$"""{"sites":["eu","us"],"conflicts":"merge","columns":[{{texts}},{"name":"n","type":"number","merge":"sum"}]}""",
            eu,
            us
        );
        await CutAsync(eu, us);
        await us.SetAsync("1", """{"a":"us","b":"us","n":9}""");
        await eu.SetAsync("1", """{"a":"old","b":"eu","n":8}""");
        await LinkAsync(eu, us);
        foreach (var site in new[] { eu, us })
        {
            await site.SeesAsync("1", """{"a":"us","b":"eu","n":7}""");
            Assert.Equal(["""lost us {"a":"us","b":"us","n":9}"""], await site.ConflictsAsync());
        }
    }

    [Fact]
    public async Task Quota_rejects_clients_and_not_other_sites()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"],"maxRows":1}""", eu, us);
        await CutAsync(eu, us);
        await eu.SetAsync("1", "{}");
        await us.SetAsync("2", "{}");
        await LinkAsync(eu, us);
        await us.SeesAsync("1", "{}");
        Assert.Equal("quota-exceeded", (await us.SendAsync("PUT", $"{Table}/rows/3", "{}")).Code);
    }

    [Fact]
    public async Task Absent_site_holds_history_and_past_the_limit_compares_in_one_revision()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        await eu.SetAsync("gone", "{}");
        await us.SeesAsync("gone", "{}");
        await CutAsync(eu, us);
        var cut = eu.Store.Applied.Revision;
        await eu.SetAsync("gone", null);
        await eu.SetAsync("1", "{}");
        await eu.SetAsync("2", "{}");
        Assert.True((await eu.LinkStateAsync()).GetProperty("backlog").GetInt64() >= 3);
        using (var rows = eu.Store.Read())
        {
            var policy = new RetentionPolicy(TimeSpan.FromDays(1), null);
            SiteHolds[] holds = [new(TimeSpan.FromDays(7))];
            Assert.InRange(Compaction.FloorOf(rows, holds, policy, DateTimeOffset.UtcNow.AddDays(6)), 0, cut);
            Assert.Equal(
                rows.Position.Revision,
                Compaction.FloorOf(rows, holds, policy, DateTimeOffset.UtcNow.AddDays(8))
            );
        }

        await eu.Consensus.ProposeAsync(
            EntryCodec.EncodeTransaction(Compaction.Of(cut + 3)),
            default,
            TestContext.Current.CancellationToken
        );
        await LinkAsync(eu, us);
        await us.SeesAsync("gone", null);
        Assert.Equal(2, Assert.Single(us.RowsOf().CountBy(row => row.Revision)).Value);
    }

    [Fact, Long]
    public async Task Confirmed_tombstone_goes_and_a_new_row_of_its_key_is_no_conflict()
    {
        await using var eu = await StartAsync("eu", options => options with { SiteBacklog = TimeSpan.FromSeconds(1) });
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"],"conflicts":"record"}""", eu, us);
        await us.SetAsync("1", "{}");
        await us.SetAsync("1", null);
        await eu.WhenRowsAsync(
            "the tombstone is dropped",
            () => eu.RowsOf(SystemTables.Versions) is [{ Key.Length: 2 }]
        );
        await eu.SetAsync("1", """{"n":2}""");
        await us.SeesAsync("1", """{"n":2}""");
        Assert.Empty(await us.ConflictsAsync());
    }

    [Fact]
    public async Task Unsharing_reaches_the_other_site_and_sharing_again_merges_new_writes()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"],"conflicts":"record"}""", eu, us);
        await CutAsync(eu, us);
        await eu.SetAsync("1", """{"n":1}""");
        var tag = (await us.SendAsync("PUT", $"{Table}/rows/1", """{"n":2}"""))["ETag"];
        await LinkAsync(eu, us);
        await us.HasConflictsAsync(2);
        Assert.Equal(412, (await us.SendAsync("PUT", $"{Table}/rows/1", "{}", $"If-Match: {tag}")).Status);
        Assert.Equal(409, (await eu.SendAsync("DELETE", Table)).Status);

        await eu.WriteAsync("PUT", Table, """{"sites":[]}""");
        await us.IsUnsharedAsync();
        Assert.Equal(["""lost eu {"n":1}"""], await us.ConflictsAsync());
        Assert.Empty(us.RowsOf(SystemTables.Versions));

        await eu.SetAsync("1", """{"n":3}""");
        await eu.WriteAsync("PUT", Table, """{"sites":["eu","us"],"conflicts":"record"}""");
        await us.WaitsAsync("definition", "the table t here is not shared");
        await us.WriteAsync("PUT", Table, """{"sites":["us","eu"],"conflicts":"record"}""");
        await us.WriteAsync("PUT", "/v1/sites/us", """{"join":"t"}""");
        await us.HasConflictsAsync(3);
        Assert.Equal(
            ["""lost eu {"n":1}""", """open eu {"n":3}""", """open us {"n":2}"""],
            (await us.ConflictsAsync()).Order(StringComparer.Ordinal)
        );
    }
}
