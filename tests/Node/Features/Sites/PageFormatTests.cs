using System.Collections.Concurrent;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Features.Sites;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Two sites use the newest format of pages that both take.</summary>
public sealed class PageFormatTests
{
    [Theory]
    [InlineData(10, 7)]
    [InlineData(9, 6)]
    [InlineData(8, 5)]
    [InlineData(6, 3)]
    [InlineData(5, 2)]
    [InlineData(4, 1)]
    public async Task Sites_learn_the_format_that_both_take(int stateVersion, byte format)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us", options => options with { StateVersion = stateVersion });
        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        foreach (var site in new[] { eu, us })
        {
            using var rows = site.Store.Read();
            Assert.Equal(format, PageFormats.OfAll(rows, ["eu", "us"]));
            Assert.Equal(PageFormats.First, PageFormats.OfAll(rows, ["eu", "us", "unheard"]));
        }

        Assert.Equal(format, await FormatOfAsync(us, $"Accept: {SitePage.ContentType}; format=9"));
        Assert.Equal(PageFormats.First, await FormatOfAsync(us));

        static async Task<byte> FormatOfAsync(TestNode site, params string[] headers) =>
            (byte)(await site.GetAsync("/v1/sites/eu/changes?from=1&wait=0s", headers)).Text[0];
    }

    [Fact]
    public async Task Upgraded_site_writes_only_old_entries_until_its_version_is_raised()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        us.Consensus.StateVersion = 4;
        var formats = new ConcurrentBag<int>();
        us.Consensus.Proposing = transaction => formats.Add(EntryCodec.FormatOf(transaction.Span));

        await ShareAsync("""{"sites":["eu","us"],"conflicts":"home","home":{"":"eu","us/":"us"}}""", eu, us);
        await eu.WriteAsync("PUT", "/v1/tables/t/rows/a?ttl=1h", "{}");
        await us.WhenResponseAsync("the row arrives", "/v1/tables/t/rows/a", static row => row.Status == 200);
        Assert.Equal((4, PageFormats.First), (formats.Max(), AnnouncedFormat()));

        us.Consensus.StateVersion = 5;
        await us.WhenRowsAsync("the new format is announced", () => AnnouncedFormat() == PageFormats.Second);

        byte AnnouncedFormat()
        {
            using var rows = us.Store.Read();
            return OwnSite.Read(rows)!.Format;
        }
    }

    [Theory]
    [InlineData(5, 2)]
    [InlineData(4, 1)]
    public async Task Merged_rows_need_the_second_format_only_among_new_sites(int stateVersion, byte format)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us", options => options with { StateVersion = stateVersion });
        await ShareAsync("""{"sites":["eu","us"],"conflicts":"merge"}""", eu, us);
        await eu.SendAsync("PUT", "/v1/tables/t/rows/a", """{"n":1}""");
        var written = (await eu.SendAsync("PUT", "/v1/tables/t/rows/a", """{"n":2}""")).Revision;

        using var rows = eu.Store.Read();
        var changes = new SitePageBuilder(
            rows,
            eu.Services.Definitions,
            OwnSite.Read(rows)!,
            SiteRow.Read(rows, "us")!,
            1,
            TimeProvider.System
        );
        Assert.Equal(format, changes.ReadLog(written).Format);
    }

    [Fact]
    public void Page_newer_than_the_site_takes_stops_the_link() =>
        Assert.Equal(
            LinkReason.Version,
            Assert.Throws<LinkException>(() => SitePage.Read(new byte[] { 2, 0, 0, 0, 0 }, PageFormats.First)).Reason
        );
}
