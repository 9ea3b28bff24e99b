using System.Text;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>A site that restarts while it is cut off writes under many origins, and rows do not keep them.</summary>
public sealed class EndedOriginTests
{
    [Fact, Long]
    public async Task Rows_are_small_again_after_a_thousand_origins()
    {
        await using var eu = await StartAsync("eu", SweepOften);
        await using var us = await StartAsync("us", SweepOften);
        await ShareAsync("""{"sites":["eu","us"],"conflicts":"record"}""", eu, us);
        await PartAsync(eu, us);
        for (var start = 0; start < 1000; start++)
        {
            await UseNewOriginAsync(us);
            await us.SetAsync("till", $$"""{"n":{{start}}}""");
        }

        var context = (await us.GetAsync($"{Table}/rows/till?conflicts=true")).Json.GetProperty("context");
        await us.WriteAsync("PUT", $"{Table}/rows/till", "{}", $"Raft-Resolve: {context}");
        Assert.Equal(1000, OriginsOf(us, "till"));

        await LinkAsync(eu, us);
        await FoldedAsync("till", eu, us);
        await us.SetAsync("new", "{}");
        await eu.SeesAsync("new", "{}");
        Assert.Equal((1, 1), (OriginsOf(us, "new"), OriginsOf(eu, "new")));
        Assert.Empty(await eu.ConflictsAsync());
    }

    [Theory, Long]
    [InlineData("newest")]
    [InlineData("record")]
    public async Task New_row_replaces_the_tombstone_that_another_site_still_has(string rule)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us", SweepOften);
        await ShareAsync($$"""{"sites":["eu","us"],"conflicts":"{{rule}}"}""", eu, us);
        await us.SetAsync("job", "{}");
        await us.SetAsync("job", null);
        await us.WhenRowsAsync("the tombstone is forgotten", () => OriginsOf(us, "job") == 0);

        await UseNewOriginAsync(us);
        await us.SetAsync("job", """{"n":2}""");
        await eu.SeesAsync("job", """{"n":2}""");

        Assert.Empty(await eu.ConflictsAsync());
        Assert.Equal(1, OriginsOf(us, "job"));
    }

    [Fact, Long]
    public async Task Replaced_version_of_a_folded_origin_does_not_return_from_a_backup()
    {
        await using var eu = await StartAsync("eu", SweepOften);
        List<Operation> backup;
        await using (var first = await StartAsync("us", SweepOften))
        {
            await ShareAsync("""{"sites":["eu","us"],"conflicts":"record"}""", eu, first);
            await eu.SetAsync("till", """{"n":1}""");
            await first.SeesAsync("till", """{"n":1}""");
            await PartAsync(eu, first);
            backup = [.. Replayable(first), (OwnOf(first) with { Cluster = 1 }).ToPut()];
            await LinkAsync(eu, first);
            await UseNewOriginAsync(eu);
            await eu.SetAsync("till", """{"n":2}""");
            await MeetAsync(eu, first);
            await FoldedAsync("till", eu);
            await PartAsync(eu, first);
        }

        await using var us = await SetBackAsync(backup);
        // Only eu reaches us, which would otherwise replace its version from the log of eu.
        await us.WriteAsync("PUT", "/v1/sites/us", """{"own":true}""");
        await eu.WriteAsync("PUT", "/v1/sites/us", UrlsOf(us));

        await eu.WhenRowsAsync("the version has arrived", () => eu.RowsOf(SystemTables.Conflicts).Count > 0);
        Assert.Equal("""lost eu {"n":1}""", Assert.Single(await eu.ConflictsAsync()));
    }

    [Fact, Long]
    public async Task Lost_version_stays_when_the_origin_of_its_winner_is_folded()
    {
        await using var eu = await StartAsync("eu", SweepOften);
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        await PartAsync(eu, us);
        await us.SetAsync("till", """{"n":1}""");
        await eu.SetAsync("till", """{"n":2}""");
        await LinkAsync(eu, us);
        await MeetAsync(eu, us);
        await UseNewOriginAsync(eu);
        await eu.SetAsync("till", """{"n":3}""");
        await MeetAsync(eu, us);

        await eu.WhenRowsAsync("the origin is folded", () => OriginsOf(eu, "till") == 2);
        await MeetAsync(eu, us);

        string[] lost = ["""lost us {"n":1}"""];
        Assert.Equal(lost, await us.ConflictsAsync());
    }

    private static NodeOptions SweepOften(NodeOptions options) =>
        options with
        {
            SiteBacklog = TimeSpan.FromMinutes(2),
        };

    /// <summary>Has a site write under an origin that it has never used, as after a restart.</summary>
    private static Task UseNewOriginAsync(TestNode site)
    {
        var own = OwnOf(site);
        var origin = (own.Origin ?? own.Id) + 1;
        return ProposeAsync(site, (own with { Origin = origin, UsualOrigin = origin }).ToPut());
    }

    private static Task FoldedAsync(string key, params TestNode[] sites) =>
        TestNode.WhenRowsAsync("one origin is left", sites, () => sites.All(site => OriginsOf(site, key) == 1));

    private static int OriginsOf(TestNode site, string key)
    {
        using var rows = site.Store.Read();
        var record = SharedRows.Read(rows, "t", Encoding.UTF8.GetBytes(key), rows.Position.Revision, baseOrigin: 1);
        return record.Versions.Seen.Origins.Length;
    }
}
