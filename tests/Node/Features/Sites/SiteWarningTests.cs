using RaftCluster.Node.Features.Sites;
using RaftCluster.Node.Operations.Retention;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>The operator is told of each risk for shared rows that stops no link.</summary>
public sealed class SiteWarningTests
{
    [Fact]
    public async Task Warning_is_logged_once()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        await ProposeAsync(eu, (OwnOf(eu) with { SetBackTime = NextTime() }).ToPut());
        var log = new LogLines();
        var local = new LocalSite(eu.Consensus, eu.Store, new(), eu.Time, static (_, _) => null);
        var warnings = new SiteWarnings(local, static _ => null, TimeSpan.FromDays(7), log);

        warnings.LogNew();
        warnings.LogNew();

        Assert.Contains("the site eu was rolled back", Assert.Single(log.Lines), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("newest")]
    [InlineData("merge")]
    public async Task Writes_of_a_history_that_is_ahead_arrive_and_can_be_replaced(string rule)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync($$"""{"sites":["eu","us"],"conflicts":"{{rule}}"}""", eu, us);
        var right = us.Consensus.EntryTime;
        us.Consensus.EntryTime = () => right() + (long)TimeSpan.FromDays(365).TotalMicroseconds;
        await us.SetAsync("k", """{"n":1}""");
        us.Consensus.EntryTime = right;

        await eu.SeesAsync("k", """{"n":1}""");
        await eu.SetAsync("k", """{"n":2}""");
        await us.SeesAsync("k", """{"n":2}""");
        await us.SetAsync("short?ttl=1h", "{}");
        await MeetAsync(eu, us);

        Assert.InRange(eu.Leases.Peek(eu.RowsOf()[1].Lease)!.Value, TimeSpan.FromMinutes(30), TimeSpan.FromHours(1));
        Assert.Empty(await eu.ConflictsAsync());
        await WarnsAsync(eu, "the latest write timestamp of the site us is");
        await WarnsAsync(us, "the latest write timestamp of the site us is");
    }

    [Theory, Long]
    [InlineData("?ttl=1h", 6, 1)]
    [InlineData("?ttl=1h", 7, 0)]
    [InlineData("", 6, 0)]
    public async Task Gap_from_before_a_sites_upgrade_warns_if_rows_have_deadlines(string query, byte format, int count)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        await eu.SetAsync($"k{query}", "{}");
        await MeetAsync(eu, us);
        await PartAsync(eu, us);
        using (var rows = eu.Store.Read())
        {
            await ProposeAsync(eu, (SiteRow.Read(rows, "us")! with { Format = format }).ToPut());
        }

        await us.SetAsync("late", "{}");
        await us.SetAsync("later", "{}");
        await us.Consensus.ProposeAsync(
            EntryCodec.EncodeTransaction(Compaction.Of(us.Store.Applied.Revision)),
            default,
            TestContext.Current.CancellationToken
        );

        await LinkAsync(eu, us);
        await eu.SeesAsync("late", "{}");

        var warnings = await eu.WarningsAsync();
        Assert.Equal(count, warnings.Count(static one => one.Contains("us had compacted", StringComparison.Ordinal)));
        await eu.WriteAsync("PUT", "/v1/sites/eu", """{"own":true}""");
        Assert.Empty(await eu.WarningsAsync());
    }

    [Fact, Long]
    public async Task Suspended_table_with_a_ttl_and_an_unheard_site_is_warned_of_as_a_gap()
    {
        const string Limited = """{"maxRows":30}""";
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us","unheard"]}""", eu, us);
        await us.SetAsync("job?ttl=1h", "{}");
        await PartAsync(eu, us);
        await us.TakeOwnershipAsync();
        await us.WriteAsync("PUT", Table, Limited);
        await LinkAsync(eu, us);
        await us.WaitsAsync("definition", "the definitions differ");
        await eu.SetAsync("late", "{}");

        await eu.WriteAsync("PUT", Table, Limited);

        await us.SeesAsync("late", "{}");
        Assert.Contains("had been suspended", Assert.Single(await us.WarningsAsync()), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Definition_warns_when_hidden_values_return()
    {
        const string Without = """{"columns":[{"name":"a","type":"number"}]}""";
        const string With = """{"columns":[{"name":"a","type":"number"},{"name":"n","type":"number","default":0}]}""";
        await using var node = await TestNode.LeaderAsync();
        await node.WriteAsync("PUT", Table, With);
        await node.SetAsync("k", """{"a":1,"n":7}""");

        await node.RedefineAsync(Table, Without);
        var added = await node.SendAsync("PUT", Table, With);

        Assert.Contains("rows still have values of n from before", added.Text, StringComparison.Ordinal);
        Assert.Contains("was defined: rows still have", Assert.Single(node.Logged.Lines), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Table_that_is_placed_on_as_many_as_vote_is_logged()
    {
        await using var node = await TestNode.LeaderAsync();

        await node.WriteAsync("PUT", "/v1/tables/meant", """{"key":"given","leaderless":{"n":1,"partitions":16}}""");
        await node.WriteAsync("PUT", "/v1/tables/unsure", """{"key":"given","leaderless":{"n":1}}""");

        Assert.StartsWith(
            "the table unsure was defined: n is the number of voters, and the table is sharded",
            Assert.Single(node.Logged.Lines),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Removal_of_a_site_warns_of_its_unfinished_events()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.WriteAsync("PUT", "/v1/sites/us", $$"""{"urls":["{{TestNode.Members(1)[0].Url}}"]}""");

        await node.WriteAsync("DELETE", "/v1/sites/us");

        Assert.Contains(
            node.Logged.Lines,
            line => line.StartsWith("the site us was removed", StringComparison.Ordinal)
        );
    }

    private static Task WarnsAsync(TestNode site, string start) =>
        UntilAsync(async () =>
            await site.WarningsAsync() is [var only] && only.StartsWith(start, StringComparison.Ordinal)
        );
}
