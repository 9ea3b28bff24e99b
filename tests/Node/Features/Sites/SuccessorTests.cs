using System.Text;
using RaftCluster.Node.Features.Sites;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>The rows of a dropped table stay out of a later table of its name.</summary>
public sealed class SuccessorTests
{
    private const string Two = """{"sites":["eu","us"]}""";
    private const string Three = """{"sites":["eu","us","ap"]}""";
    private const string Unshared = """{"sites":[]}""";

    [Theory, Long]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public async Task Site_that_went_back_in_time_keeps_the_dropped_table_apart(bool isRestored, bool hadCopied)
    {
        await using var eu = await StartAsync("eu");
        var backup = await BackUpAndDropAsync(eu, isRestored, hadCopied, andMakeAnew: true);

        await using var us = await SetBackAsync(backup);
        await LinkAsync(eu, us);
        await StayApartAsync(eu, us);

        await us.WriteAsync("PUT", Table, Unshared);
        await UntilAsync(async () => await RefusedAsync(eu) == """["t"]""");
        await us.WriteAsync("DELETE", Table);
        await us.SeesAsync("new", "{}");
        await MeetAsync(eu, us);
        Assert.Equal("[]", await RefusedAsync(eu));
        Assert.Equal(("new", "new"), (KeysOf(eu), KeysOf(us)));
    }

    [Fact, Long]
    public async Task Restored_table_comes_back_at_the_others_only_when_shared_again()
    {
        await using var eu = await StartAsync("eu");
        var backup = await BackUpAndDropAsync(eu, isRestored: true, hadCopied: true, andMakeAnew: false);

        await using var us = await SetBackAsync(backup);
        await us.WriteAsync("PUT", "/v1/sites/us", """{"own":true}""");
        await eu.WriteAsync("PUT", "/v1/sites/us", UrlsOf(us));
        await eu.WaitsAsync("definition", "this site has stopped sharing");
        await LinkAsync(eu, us);
        await HasSitesAsync(us, "");
        Assert.Equal(404, (await eu.GetAsync(Table)).Status);

        await us.WriteAsync("PUT", Table, """{"sites":["us","eu"]}""");
        await eu.SeesAsync("old", "{}");
    }

    [Fact, Long]
    public async Task Site_that_was_away_keeps_the_dropped_table_apart()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareOldAsync(Two, eu, us);
        await PartAsync(eu, us);
        await DropAsync(eu);
        await MakeAnewAsync(eu, Two);

        await LinkAsync(eu, us);
        await StayApartAsync(eu, us);

        await us.WriteAsync("PUT", Table, Unshared);
        await us.WriteAsync("PUT", Table, Two);
        await SaysAsync(us, eu, "raftctl table join t");
        await SaysAsync(eu, us, "has not joined the one here yet");
        Assert.Equal("new", KeysOf(eu));
        await us.WriteAsync("PUT", "/v1/sites/us", """{"join":"t"}""");
        await eu.SeesAsync("old", "{}");
        await us.SeesAsync("new", "{}");
    }

    [Theory, Long]
    [InlineData("""{"sites":["us","eu","ap"]}""")]
    [InlineData("""{"sites":["eu","us","ap"]}""")]
    [InlineData("""{"sites":["eu","ap","us"]}""")]
    public async Task Third_site_that_was_away_keeps_the_dropped_table_apart(string definition)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await ShareOldAsync(definition, eu, us, ap);
        await PartAsync(eu, us);
        await PartAsync(ap, us);
        await DropAsync(eu, ap);
        await MakeAnewAsync(eu, Three);
        await ap.SeesAsync("new", "{}");

        await LinkAsync(eu, us, ap);
        await StayApartAsync(eu, us);
        await StayApartAsync(ap, us);

        await DropAsync(us);
        await us.SeesAsync("new", "{}");
        await MeetAsync(eu, us);
        Assert.Equal(("new", "new"), (KeysOf(eu), KeysOf(us)));
    }

    [Theory, Long]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Empty_site_in_place_of_a_lost_one_joins_no_dropped_table(bool meetsOldFirst)
    {
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await using (var lost = await StartAsync("eu"))
        {
            await ShareOldAsync(Three, lost, us, ap);
            await PartAsync(lost, ap);
            await PartAsync(us, ap);
            await DropAsync(lost, us);
            await MakeAnewAsync(us, Three);
            await MeetAsync(us, lost);
        }

        await using var eu = await StartAsync("eu");
        await us.WriteAsync("DELETE", "/v1/sites/eu");
        await ap.WriteAsync("DELETE", "/v1/sites/eu");
        var (first, second) = meetsOldFirst ? (ap, us) : (us, ap);
        await LinkAsync(eu, first);
        await SaysAsync(eu, first, $"first synchronizes with {OwnOf(second).Name}");

        await LinkAsync(eu, second);
        await SaysAsync(eu, first, "joins neither");
        await SaysAsync(eu, second, "joins neither");
        Assert.Equal(404, (await eu.GetAsync(Table)).Status);

        await DropAsync(ap);
        await eu.SeesAsync("new", "{}");
        Assert.Equal("new", KeysOf(eu));
    }

    [Fact, Long]
    public async Task Site_that_left_and_was_let_in_again_merges_with_one_that_was_away()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await ShareOldAsync(Three, eu, us, ap);
        await PartAsync(eu, us);
        await PartAsync(ap, us);
        await DropAsync(ap);
        await HasSitesAsync(eu, "eu us");
        await HasNoCopiesAsync(ap, "eu");
        await HasNoCopiesAsync(eu, "ap");
        await eu.WriteAsync("PUT", Table, Three);
        await ap.SeesAsync("old", "{}");

        await LinkAsync(ap, us);
        await MeetAsync(ap, us);
        Assert.Equal("eu us ap", await SitesAsync(us));
    }

    [Fact, Long]
    public async Task Site_that_hears_a_departure_after_the_return_takes_that_site_back()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await ShareOldAsync(Three, eu, us, ap);
        await PartAsync(eu, us);
        await PartAsync(ap, us);
        await ap.WriteAsync("PUT", Table, Unshared);
        await HasSitesAsync(eu, "eu us");
        await HasNoCopiesAsync(ap, "eu");
        await HasNoCopiesAsync(eu, "ap");
        await eu.WriteAsync("PUT", Table, Three);
        await LinkAsync(eu, us);
        await MeetAsync(eu, us);
        await LinkAsync(ap, us);
        await HasSitesAsync(us, "eu us");

        await ap.WriteAsync("DELETE", Table);
        await HasSitesAsync(us, "eu us ap");
        await PartAsync(eu, us);
        await MeetAsync(ap, us);
    }

    [Fact]
    public async Task Site_that_shares_its_table_late_leaves_owner_and_sites_as_they_are()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await ShareOldAsync(Three, eu, us);
        await MakeAnewAsync(ap, """{"sites":["ap","eu"]}""");

        await LinkAsync(eu, us, ap);
        await us.SeesAsync("new", "{}");
        await ap.SeesAsync("old", "{}");
        Assert.Equal(("eu us ap", "eu us ap"), (await SitesAsync(eu), await SitesAsync(ap)));
    }

    [Fact, Long]
    public async Task Late_table_with_a_higher_edition_takes_no_follower_from_the_owner()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await ShareOldAsync(Three, eu, us);
        await MakeAnewAsync(ap, """{"sites":["ap","eu","us"]}""");
        await ap.WriteAsync("PUT", Table, """{"maxRows":1}""");

        await LinkAsync(us, ap);
        await SaysAsync(ap, us, "the definitions differ");
        await SaysAsync(us, ap, "has not joined the one here yet");
        await MeetAsync(eu, us);
        Assert.Equal(("eu us ap", "old"), (await SitesAsync(us), KeysOf(us)));

        await ap.WriteAsync("PUT", Table, "{}");
        await us.SeesAsync("new", "{}");
        Assert.Equal("eu us ap", await SitesAsync(ap));
    }

    [Fact]
    public async Task Old_table_stays_if_its_site_shares_it_again()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareOldAsync(Two, eu, us);
        await PartAsync(eu, us);
        await DropAsync(eu);
        await MakeAnewAsync(eu, Two);
        await LinkAsync(eu, us);
        await SaysAsync(us, eu, "If the earlier table stays");

        await DropAsync(eu);
        await us.WriteAsync("PUT", Table, Unshared);
        await us.WriteAsync("PUT", Table, """{"sites":["us","eu"]}""");
        await MeetAsync(us, eu);
        Assert.Equal(("old", "old"), (KeysOf(eu), KeysOf(us)));
    }

    [Fact, Long]
    public async Task Table_that_only_the_other_site_shares_anew_stops_no_other_one()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await eu.WriteAsync("PUT", "/v1/tables/u", Two);
        await ShareOldAsync(Two, eu, us);
        await CutAsync(eu, us);
        await us.WaitsAsync("other-site", "");
        await eu.WriteAsync("PUT", "/v1/sites/us", UrlsOf(us));
        await eu.WriteAsync("PUT", "/v1/tables/u", Unshared);
        await us.SetAsync("first", "{}");
        await eu.SeesAsync("first", "{}");
        await PartAsync(eu, us);
        await us.WriteAsync("PUT", "/v1/tables/u", Unshared);
        await us.WriteAsync("PUT", "/v1/tables/u", Two);

        await LinkAsync(eu, us);
        await SaysAsync(eu, us, "here is not shared");
        await MeetAsync(us, eu);
        Assert.Equal("first old", KeysOf(eu));
    }

    [Fact]
    public async Task Sites_that_begin_at_once_agree_on_all_sites_that_they_named()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await eu.WriteAsync("PUT", Table, Two);
        await us.WriteAsync("PUT", Table, """{"sites":["us","eu","ap"]}""");

        await LinkAsync(eu, us);
        await HasSitesAsync(eu, "eu us ap");
        await HasSitesAsync(us, "eu us ap");
    }

    [Fact, Long]
    public async Task New_table_does_not_connect_two_others_that_hear_it_first()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await using var sa = await StartAsync("sa");
        await ShareOldAsync("""{"sites":["us","sa","eu"]}""", us, sa);
        await PartAsync(us, sa);
        await DropAsync(us);
        await MakeAnewAsync(us, """{"sites":["us","ap","eu"]}""");
        await LinkAsync(us, ap);
        await MeetAsync(us, ap);
        await eu.WriteAsync("PUT", Table, """{"sites":["eu","us","sa"]}""");

        foreach (var other in new[] { us, sa })
        {
            await CutAsync(eu, other);
            await other.WriteAsync("PUT", "/v1/sites/eu", UrlsOf(eu));
            await SaysAsync(other, eu, "has not joined the one here yet");
        }

        await LinkAsync(eu, us);
        await MeetAsync(eu, us);
        await LinkAsync(eu, sa);
        await UntilAsync(async () => await RefusedAsync(sa) == """["t"]""");
        Assert.Equal(("new", "new", "old"), (KeysOf(eu), KeysOf(us), KeysOf(sa)));
    }

    /// <returns>What us had while both shared the old table.</returns>
    private static async Task<List<Operation>> BackUpAndDropAsync(
        TestNode eu,
        bool isRestored,
        bool hadCopied,
        bool andMakeAnew
    )
    {
        await using var us = await StartAsync("us");
        await ShareOldAsync(Two, eu, us);
        await PartAsync(eu, us);
        var backup = Replayable(us);
        if (isRestored)
        {
            backup.Add((OwnOf(us) with { Cluster = 1 }).ToPut());
        }

        if (!hadCopied)
        {
            using var rows = us.Store.Read();
            backup.RemoveAll(static row => row is Operation.Put { Table: SystemTables.Lineages });
            backup.Add((SiteRow.Read(rows, "eu")! with { Copied = [] }).ToPut());
        }

        await LinkAsync(eu, us);
        await DropAsync(eu, us);
        await HasNoCopiesAsync(eu, "us");
        await HasNoCopiesAsync(us, "eu");
        if (andMakeAnew)
        {
            await MakeAnewAsync(eu, Two);
            await MeetAsync(eu, us);
        }

        await PartAsync(eu, us);
        return backup;
    }

    private static async Task StayApartAsync(TestNode withNew, TestNode withOld)
    {
        await SaysAsync(withNew, withOld, "this site has stopped sharing");
        await SaysAsync(withOld, withNew, "its t is a newer table");
        Assert.Equal(("new", "old"), (KeysOf(withNew), KeysOf(withOld)));
    }

    private static async Task<string> RefusedAsync(TestNode site) =>
        (await site.LinkStateAsync()).GetProperty("refused").GetRawText();

    private static async Task ShareOldAsync(string definition, params TestNode[] sites)
    {
        await ShareAsync(definition, sites);
        await sites[0].SetAsync("old", "{}");
        await Task.WhenAll(sites.Select(static site => site.SeesAsync("old", "{}")));
    }

    private static async Task DropAsync(params TestNode[] sites)
    {
        foreach (var site in sites)
        {
            await site.WriteAsync("PUT", $"{Table}?force=true", Unshared);
            await site.WriteAsync("DELETE", Table);
        }
    }

    private static async Task MakeAnewAsync(TestNode site, string definition)
    {
        await site.WriteAsync("PUT", Table, definition);
        await site.SetAsync("new", "{}");
    }

    private static string KeysOf(TestNode site) =>
        string.Join(' ', site.RowsOf().Select(static row => Encoding.UTF8.GetString(row.Key.Span)));
}
