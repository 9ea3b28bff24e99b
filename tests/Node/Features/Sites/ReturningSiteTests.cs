using System.Text;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Cli;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>A site that returns, was set back or was restored changes nothing at the others unasked.</summary>
public sealed class ReturningSiteTests
{
    private const string Unshared = """{"sites":[]}""";
    private const string Sum = """ "conflicts":"merge","columns":[{"name":"n","type":"number","merge":"sum"}]""";
    private const string Ten = """{"n":10}""";

    [Theory, Long]
    [InlineData("newest", false)]
    [InlineData("merge", false)]
    [InlineData("merge", true)]
    public async Task Old_rows_wait_until_an_operator_drops_or_joins_them(string rule, bool joins)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        var definition = $$"""{"sites":["eu","us","ap"],"conflicts":"{{rule}}"}""";
        await ShareRowsAsync(definition, eu, us, ap);
        await us.WriteAsync("PUT", Table, Unshared);
        await HasSitesAsync(eu, "eu ap");
        await HasSitesAsync(ap, "eu ap");
        await HasNoCopiesAsync(us, "eu", "ap");
        await eu.SetAsync("gone", null);

        await eu.WriteAsync("PUT", Table, definition);
        await us.WriteAsync("PUT", Table, definition);
        await SaysAsync(us, eu, "rows that were deleted since would come back");
        await SaysAsync(eu, us, "has not joined the one here yet");
        await MeetAsync(eu, ap);
        Assert.Equal(("stays", "stays", "gone stays"), (KeysOf(eu), KeysOf(ap), KeysOf(us)));

        if (joins)
        {
            Assert.Equal(0, await RunAsync(us, "table join t"));
        }
        else
        {
            await us.WriteAsync("PUT", Table, Unshared);
            await us.WriteAsync("DELETE", Table);
            await us.SeesAsync("stays", Ten);
        }

        await MeetAsync(eu, us);
        Assert.All([eu, us], site => Assert.Equal(joins ? "gone stays" : "stays", KeysOf(site)));
    }

    [Fact, Long]
    public async Task Sums_of_a_table_that_both_sites_share_again_never_add_up()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareRowsAsync($$"""{"sites":["eu","us"],{{Sum}}}""", eu, us);
        Assert.Equal(0, await RunAsync(us, "table unshare t"));
        await HasSitesAsync(eu, "");

        Assert.Equal(0, await RunAsync(eu, "table share t --with us --add-sums"));
        Assert.Equal(0, await RunAsync(us, "table share t --with eu --add-sums"));
        await SaysAsync(eu, us, "whose sums would count twice");
        await SaysAsync(us, eu, "whose sums would count twice");
        Assert.Equal("conflict", (await us.SendAsync("PUT", "/v1/sites/us", """{"join":"t"}""")).Code);

        Assert.Equal(0, await RunAsync(us, "table unshare t"));
        await us.WriteAsync("DELETE", Table);
        await us.SeesAsync("stays", Ten);
        await us.SetAsync("late", Ten);
        await eu.SeesAsync("late", Ten);
        Assert.Equal(Ten, (await eu.GetAsync($"{Table}/rows/stays")).Text);
    }

    [Fact, Long]
    public async Task Rows_of_a_backup_from_before_the_sharing_wait_too()
    {
        await using var eu = await StartAsync("eu");
        List<Operation> backup;
        await using (var first = await StartAsync("us"))
        {
            await first.WriteAsync("PUT", Table, "{}");
            await first.SetAsync("gone", Ten);
            backup = [.. Replayable(first), (OwnOf(first) with { Cluster = 1 }).ToPut()];
            await ShareAsync("""{"sites":["us","eu"]}""", first, eu);
            await eu.SetAsync("gone", null);
            await PartAsync(eu, first);
        }

        await using var us = await SetBackAsync(backup);
        await us.WriteAsync("PUT", Table, """{"sites":["us","eu"]}""");
        await LinkAsync(eu, us);

        await SaysAsync(us, eu, "rows from an earlier period of sharing");
        Assert.Empty(eu.RowsOf());
    }

    [Theory]
    [InlineData("""{"join":"t"}""", "us", "conflict")]
    [InlineData("""{"join":"t"}""", "eu", "conflict")]
    [InlineData("""{"join":"$tables"}""", "eu", "malformed")]
    [InlineData("""{"join":1}""", "eu", "malformed")]
    public async Task Join_of_a_table_that_does_not_wait_is_rejected(string body, string name, string code)
    {
        await using var eu = await StartAsync("eu");
        await eu.WriteAsync("PUT", Table, "{}");
        Assert.Equal(code, (await eu.SendAsync("PUT", $"/v1/sites/{name}", body)).Code);
    }

    [Fact]
    public async Task Error_for_a_body_of_another_shape_offers_join()
    {
        await using var eu = await StartAsync("eu");
        var rejected = await eu.SendAsync("PUT", "/v1/sites/eu", """{"own":true,"urls":[]}""");
        Assert.Contains("\"join\"", rejected.Json.GetProperty("detail").GetString(), StringComparison.Ordinal);
    }

    [Fact, Long]
    public async Task Set_back_site_does_not_replace_the_write_that_it_lost()
    {
        await using var eu = await StartAsync("eu");
        var snapshot = await LoseWriteAsync(eu, """{"sites":["eu","us"],"conflicts":"record"}""", """{"n":11}""");

        await using var us = await StartOnAsync(snapshot, eu);
        await us.SetAsync("stays", """{"n":12}""");
        await LinkAsync(eu, us);
        await MeetAsync(eu, us);

        string[] both = ["""open us {"n":12}""", """open us {"n":11}"""];
        Assert.Equal(both, await eu.ConflictsAsync());
        Assert.Equal(both, await us.ConflictsAsync());
    }

    [Fact, Long]
    public async Task Set_back_site_warns_until_an_operator_dismisses_that()
    {
        await using var eu = await StartAsync("eu");
        var snapshot = await LoseWriteAsync(eu, """{"sites":["eu","us"]}""", """{"n":11}""");
        await using var us = await StartOnAsync(snapshot, eu);
        await LinkAsync(eu, us);
        await us.SeesAsync("stays", """{"n":11}""");

        var warning = Assert.Single(await us.WarningsAsync());
        Assert.StartsWith("the site us was rolled back", warning, StringComparison.Ordinal);
        Assert.Equal(0, await RunAsync(us, "site name us"));
        Assert.Empty(await us.WarningsAsync());
    }

    [Fact, Long]
    public async Task Site_that_is_set_back_twice_keeps_each_change_of_a_sum()
    {
        await using var eu = await StartAsync("eu");
        var snapshot = await LoseWriteAsync(eu, $$"""{"sites":["eu","us"],{{Sum}}}""", """{"n":15}""");
        await using (var first = await StartOnAsync(snapshot, eu))
        {
            await first.SetAsync("stays", """{"n":11}""");
            await LinkAsync(eu, first);
            await first.SeesAsync("stays", """{"n":16}""");
            await eu.SeesAsync("stays", """{"n":16}""");
            await PartAsync(eu, first);
        }

        await using var second = await StartOnAsync(snapshot, eu);
        var oldId = OwnOf(second).Id;
        await LinkAsync(eu, second);

        await second.SeesAsync("stays", """{"n":16}""");
        Assert.NotEqual(oldId, OwnOf(second).Id);
    }

    [Theory, Long]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Set_back_site_that_is_linked_again_keeps_each_change_of_a_sum(bool removesOtherToo)
    {
        await using var eu = await StartAsync("eu");
        var snapshot = await LoseWriteAsync(eu, $$"""{"sites":["eu","us"],{{Sum}}}""", """{"n":15}""");
        await eu.WriteAsync("DELETE", "/v1/sites/us");
        await using var us = await StartOnAsync(snapshot, eu);
        if (removesOtherToo)
        {
            // The second request has the leader check its origin at once.
            await us.WriteAsync("DELETE", "/v1/sites/eu");
            await us.WriteAsync("PUT", "/v1/sites/us", """{"own":true}""");
        }

        await us.SetAsync("stays", """{"n":11}""");
        await LinkAsync(eu, us);

        await us.SeesAsync("stays", """{"n":16}""");
        await eu.SeesAsync("stays", """{"n":16}""");
    }

    [Fact, Long]
    public async Task Set_back_site_that_is_linked_again_gets_its_rows_back()
    {
        await using var eu = await StartAsync("eu");
        var snapshot = await LoseWriteAsync(eu, """{"sites":["eu","us"]}""", """{"n":11}""");
        await eu.WriteAsync("DELETE", "/v1/sites/us");
        await using var us = await StartOnAsync(snapshot, eu);

        await LinkAsync(eu, us);

        await us.WhenRowsAsync("the origin is the usual one", () => OwnOf(us).Origin is null);
        Assert.Equal("""{"n":11}""", (await us.GetAsync($"{Table}/rows/stays")).Text);
    }

    [Theory, Long]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Site_that_was_removed_as_lost_is_told_which_tables_it_has_left(bool isLost)
    {
        await using var eu = await StartAsync("eu");
        var snapshot = await LoseWriteAsync(eu, """{"sites":["eu","us"]}""", """{"n":11}""");
        var remove = new Prompt { Endpoints = eu.Self.Url.ToString() };
        var add = new Prompt { Endpoints = eu.Self.Url.ToString(), Clock = TimeProvider.System };

        Assert.Equal(0, await remove.RunAsync((isLost ? "site remove us --lost" : "site remove us").Split(' ')));
        await using var us = await StartOnAsync(snapshot, eu);
        Assert.Equal(0, await add.RunAsync("site", "add", "us", us.Self.Url.ToString()));

        Assert.Equal(isLost, remove.Error.Contains("share them with it again: t", StringComparison.Ordinal));
        Assert.Equal(isLost, add.Error.Contains("their rows are not replicated: t.", StringComparison.Ordinal));
    }

    [Fact, Long]
    public async Task Site_that_drops_an_unheard_site_never_returns_to_its_origin()
    {
        await using var eu = await StartAsync("eu");
        List<Operation> snapshot;
        await using (var first = await StartAsync("us"))
        {
            await using var ap = await StartAsync("ap");
            await ShareAsync("""{"sites":["us","eu","ap"]}""", first, eu, ap);
            await eu.WriteAsync("DELETE", "/v1/sites/us");
            snapshot = Replayable(first);
        }

        await using var us = await StartOnAsync(snapshot, eu);
        await us.WriteAsync("PUT", Table, """{"sites":["us","eu"]}""");
        await us.WriteAsync("DELETE", "/v1/sites/ap");
        var spare = OwnOf(us).Origin;
        await LinkAsync(eu, us);

        await us.WhenRowsAsync("the origin is no spare one", () => OwnOf(us).SpareSince is null);
        Assert.NotNull(spare);
        Assert.Equal(spare, OwnOf(us).Origin);
    }

    [Fact, Long]
    public async Task Set_back_home_with_working_links_grants_no_key_twice()
    {
        await using var eu = await StartAsync("eu");
        List<Operation> snapshot;
        await using (var first = await StartAsync("us"))
        {
            await ShareAsync("""{"sites":["eu","us"],"conflicts":"home","home":{"":"us"}}""", eu, first);
            await UntilAsync(async () => (await first.SendAsync("PUT", $"{Table}/rows/bob", Ten)).Status == 201);
            snapshot = Replayable(first);
            await first.SetAsync("ada", Ten);
            await eu.SeesAsync("ada", Ten);
        }

        await using var us = await StartOnAsync(snapshot, eu);
        var second = await us.SendAsync("PUT", $"{Table}/rows/ada", "{}", ["If-None-Match: *"]);

        Assert.True(second.Status is 412 or 503, second.Text);
    }

    [Fact, Long]
    public async Task Site_that_is_set_back_again_and_again_never_repeats_an_origin()
    {
        const int Starts = 64;
        await using var eu = await StartAsync("eu");
        var snapshot = await RowsOfUnreachableSiteAsync();

        HashSet<ulong?> origins = [];
        for (var start = 0; start < Starts; start++)
        {
            await using var us = await StartOnAsync(snapshot, eu);
            await us.WriteAsync("PUT", "/v1/kv/k", "1");
            origins.Add(OwnOf(us).Origin);
        }

        Assert.DoesNotContain(null, origins);
        Assert.Equal(Starts, origins.Count);
    }

    [Fact]
    public async Task Site_that_lost_nothing_gives_its_spare_origin_back()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartOnAsync(await RowsOfUnreachableSiteAsync(), eu);
        await us.WriteAsync("PUT", "/v1/kv/k", "1");
        var own = OwnOf(us);
        Assert.NotNull(own.Origin);

        await LinkAsync(eu, us);
        await us.WhenRowsAsync("the origin is removed", () => OwnOf(us).Origin is null);
        Assert.Equal(own.Id, OwnOf(us).Id);
    }

    [Fact, Long]
    public async Task Site_that_replaces_a_lost_one_skips_its_writes_until_a_replay()
    {
        await using var eu = await StartAsync("eu");
        await using (var lost = await StartAsync("us"))
        {
            await ShareAsync("""{"sites":["eu","us"]}""", eu, lost);
            await lost.SetAsync("old", Ten);
            await eu.SeesAsync("old", Ten);
        }

        await eu.WriteAsync("DELETE", "/v1/sites/us");
        await using var us = await StartAsync("us");
        await us.WriteAsync("PUT", "/v1/subscriptions/jobs", "{}");
        await LinkAsync(eu, us);
        await us.SeesAsync("old", Ten);
        await us.SetAsync("new", Ten);

        var taken = await us.SendAsync("POST", "/v1/subscriptions/jobs/take?wait=1m");
        Assert.Equal("new", taken.Json.GetProperty("events")[0].GetProperty("key").GetString());
        await us.WriteAsync("POST", "/v1/subscriptions/jobs/replay", """{"from":0}""");
        await UntilAsync(async () =>
            (await us.SendAsync("POST", "/v1/subscriptions/jobs/take?wait=1s"))
                .Json.GetProperty("events")
                .EnumerateArray()
                .Any(static one => one.GetProperty("key").GetString() == "old")
        );
    }

    [Fact]
    public async Task Restored_copy_talks_to_no_site_until_it_is_named()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"],"conflicts":"home","home":{"":"eu"}}""", eu, us);

        await using var copy = await SetBackAsync([.. Replayable(us), (OwnOf(us) with { Cluster = 1 }).ToPut()]);
        await eu.SetAsync("live", Ten);
        var refused = await copy.SendAsync("PUT", $"{Table}/rows/test", Ten);
        await SaysAsync(copy, eu, "raftctl site name us");
        Assert.Equal("not-home", refused.Code);
        Assert.Equal("conflict", (await copy.GetAsync("/v1/sites/eu/changes?from=1")).Code);
        Assert.Equal(("live", ""), (KeysOf(eu), KeysOf(copy)));

        await eu.WriteAsync("PUT", "/v1/sites/us", UrlsOf(copy));
        Assert.Equal(0, await RunAsync(copy, "site name us"));
        await copy.SeesAsync("live", Ten);
    }

    private static async Task ShareRowsAsync(string definition, params TestNode[] sites)
    {
        await ShareAsync(definition, sites);
        await sites[0].SetAsync("gone", Ten);
        await sites[0].SetAsync("stays", Ten);
        await Task.WhenAll(sites.Select(static site => site.SeesAsync("stays", Ten)));
    }

    /// <returns>What us had before it wrote a value that eu has got.</returns>
    private static async Task<List<Operation>> LoseWriteAsync(TestNode eu, string definition, string value)
    {
        await using var us = await StartAsync("us");
        await ShareRowsAsync(definition, eu, us);
        await PartAsync(eu, us);
        var snapshot = Replayable(us);
        await LinkAsync(eu, us);
        await us.SetAsync("stays", value);
        await eu.SeesAsync("stays", value);
        await PartAsync(eu, us);
        return snapshot;
    }

    /// <summary>The rows of a site us that knows eu, under an address at which nobody listens.</summary>
    private static async Task<List<Operation>> RowsOfUnreachableSiteAsync()
    {
        await using var stopped = await StartAsync("us");
        await stopped.WriteAsync("PUT", "/v1/sites/eu", UrlsOf(stopped));
        return Replayable(stopped);
    }

    /// <summary>Starts us on rows that are older than its process.</summary>
    private static Task<TestNode> StartOnAsync(List<Operation> rows, TestNode other) =>
        TestNode.LeaderAsync(
            static options => options with { Site = "us" },
            prepare: site =>
            {
                site.Consensus.EntryTime = static () => 1_000_000;
                site.Consensus.Apply(EntryCodec.EncodeTransaction(Transaction.Of([.. rows])));
                site.Consensus.EntryTime = other.Consensus.EntryTime;
            }
        );

    private static string KeysOf(TestNode site) =>
        string.Join(' ', site.RowsOf().Select(static row => Encoding.UTF8.GetString(row.Key.Span)));

    private static Task<int> RunAsync(TestNode site, string command) =>
        new Prompt { Endpoints = site.Self.Url.ToString() }.RunAsync(command.Split(' '));
}
