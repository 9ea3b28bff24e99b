using System.Text.Json;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Features.Sites;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.Tests.Cli;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Sites whose rows have come apart find that out, and repair them.</summary>
public sealed class SiteRepairTests
{
    private const string Two = """{"sites":["eu","us"]}""";

    [Theory, Long]
    [InlineData(0)]
    [InlineData(60)]
    public async Task Site_that_was_set_back_takes_a_new_id_and_both_get_all_rows(int writesSince)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        await CutAsync(eu, us);
        var history = Replayable(us);
        await LinkAsync(eu, us);
        for (var key = 0; key < 10; key++)
        {
            await us.SetAsync($"lost{key}", "{}");
        }

        await eu.SeesAsync("lost9", "{}");
        await CutAsync(eu, us);
        await using var older = await SetBackAsync(history);
        for (var key = 0; key < writesSince; key++)
        {
            await older.SetAsync($"new{key}", "{}");
        }

        await LinkAsync(eu, older);
        await TestNode.WhenRowsAsync(
            "both sites have all rows",
            [eu, older],
            () => eu.RowsOf().Count == 10 + writesSince && older.RowsOf().Count == 10 + writesSince
        );
        Assert.NotEqual(OwnOf(us).Id, OwnOf(older).Id);
        Assert.Equal(OwnOf(us).FirstId, OwnOf(older).FirstId);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Expiry_at_a_restored_or_set_back_site_spares_a_write_that_it_lost(bool isRestored)
    {
        await using var eu = await StartAsync("eu");
        List<Operation> backup;
        OwnSite own;
        await using (var us = await StartAsync("us"))
        {
            await ShareAsync("""{"sites":["eu","us"],"conflicts":"merge"}""", eu, us);
            await CutAsync(eu, us);
            own = OwnOf(us);
            backup = Replayable(us);
            await LinkAsync(eu, us);
            await us.SetAsync("k", """{"n":2}""");
            await eu.SeesAsync("k", """{"n":2}""");
            await CutAsync(eu, us);
        }

        // The backup has an earlier write of the row, which is due as soon as the site leads.
        var due = new Operation.Put("t", Bytes("k"), Bytes("""{"n":1}"""), "application/json", new LeaseChoice(0, 1));
        await using var restored = await TestNode.LeaderAsync(
            static options => options with { Site = "us" },
            prepare: site =>
            {
                site.Consensus.EntryTime = static () => 1_000_000;
                backup.Add((isRestored ? own with { Cluster = 1 } : own).ToPut());
                site.Consensus.Apply(EntryCodec.EncodeTransaction(Transaction.Of([.. backup])));
                site.Consensus.Apply(EntryCodec.EncodeTransaction(Transaction.Of(due)));
                Assert.Single(site.RowsOf());
                site.Consensus.EntryTime = eu.Consensus.EntryTime;
            }
        );
        await restored.WhenRowsAsync("the row is gone", () => restored.RowsOf().Count == 0);

        await LinkAsync(eu, restored);
        await MeetAsync(eu, restored);
        Assert.Equal("""{"n":2}""", (await eu.GetAsync($"{TestSites.Table}/rows/k")).Text);
        Assert.Equal("""{"n":2}""", (await restored.GetAsync($"{TestSites.Table}/rows/k")).Text);
    }

    [Fact, Long]
    public async Task Deleted_row_stays_deleted_after_a_replacement_and_a_restore()
    {
        await using var us = await StartAsync(
            "us",
            static options => options with { SiteBacklog = TimeSpan.FromSeconds(1) }
        );
        List<Operation> backup;
        await using (var first = await StartAsync("eu"))
        {
            await ShareAsync(Two, first, us);
            await us.SetAsync("gone", "{}");
            await us.SetAsync("stays", "{}");
            backup = Replayable(us);
            await us.SetAsync("gone", null);
            await us.WhenRowsAsync(
                "two records are left",
                () => us.RowsOf(SystemTables.Versions) is [{ Key.Length: 2 }, { Key.Length: 7 }]
            );
        }

        await using var eu = await StartAsync("eu");
        await us.WriteAsync("DELETE", "/v1/sites/eu");
        await LinkAsync(eu, us);
        await eu.SeesAsync("stays", "{}");
        await eu.WhenRowsAsync("two records are left", () => eu.RowsOf(SystemTables.Versions).Count == 2);
        await CutAsync(eu, us);

        await using var restored = await SetBackAsync(backup);
        await restored.WriteAsync("DELETE", "/v1/sites/eu");
        await LinkAsync(eu, restored);
        await restored.SeesAsync("gone", null);
        Assert.Equal("stays", Text(Assert.Single(eu.RowsOf()).Key));
    }

    [Fact, Long]
    public async Task Compare_repairs_both_sites_and_then_finds_nothing()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await DriftAsync(eu, us);
        var (code, said) = await CompareAsync(eu);

        // Both sites compare at once, so one may count the other's rows before or after their repair.
        Assert.Matches("^us: the rows are the same; compared [34], repaired 1 here and 2 there$", said);
        Assert.Equal(0, code);
        Assert.All(
            [eu, us],
            site => Assert.Equal(["at-eu", "at-us", "both"], site.RowsOf().Select(row => Text(row.Key)))
        );
        Assert.Equal((0, "eu: the rows are the same; compared 4, repaired 0 here and 0 there"), await CompareAsync(us));
        Assert.Equal(404, (await eu.SendAsync("POST", "/v1/sites/mars/compare")).Status);
    }

    [Fact, Long]
    public async Task Compare_brings_a_missing_deadline_and_counts_no_repair()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        await eu.SetAsync("k?ttl=1h", "{}");
        await us.SeesAsync("k", "{}");
        // The first merge rules stored the record so, and the row on no lease.
        var stored = Assert.Single(us.RowsOf(SystemTables.Versions));
        var without = SharedRecord.Read(stored.Value) with { Expiries = Expiries.None };
        await ProposeAsync(
            us,
            new Operation.Put("t", Bytes("k"), Bytes("{}"), "application/json"),
            new Operation.Put(SystemTables.Versions, stored.Key, without.ToArray(), null)
        );

        Assert.Equal((0, "eu: the rows are the same; compared 1, repaired 0 here and 0 there"), await CompareAsync(us));
        Assert.NotEqual(0, Assert.Single(us.RowsOf()).Lease);
    }

    [Theory, Long]
    [InlineData("""{"sites":["us","eu"],"maxRows":7}""", "the sites do not agree on its definition")]
    [InlineData("{}", "only eu shares it")]
    public async Task Compare_names_a_table_that_it_left_out(string atUs, string why)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await eu.WriteAsync("PUT", "/v1/tables/r", Two);
        await us.WriteAsync("PUT", "/v1/tables/r", atUs);
        await ShareAsync(Two, eu, us);
        await eu.SetAsync("1", "{}");

        foreach (var (site, other) in new[] { (eu, "us"), (us, "eu") })
        {
            Assert.Equal(
                (
                    8,
                    $"{other}: not all tables were compared; compared 1, repaired 0 here and 0 there\n"
                        + $"{other}: not compared: r, since {why}"
                ),
                await CompareAsync(site)
            );
            var found = (await site.LinkStateAsync()).GetProperty("comparison").GetProperty("here");
            Assert.Equal($$"""[{"table":"r","why":"{{why}}"}]""", found.GetProperty("skippedTables").GetRawText());
        }
    }

    [Fact, Long]
    public async Task Compare_during_a_catch_up_covers_all_earlier_writes()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        await CutAsync(eu, us);
        var value = $$"""{"v":"{{new string('x', 1_000_000)}}"}""";
        for (var key = 0; key < 40; key++)
        {
            await us.SetAsync($"{key}", value);
        }

        await eu.WriteAsync("POST", "/v1/sites/us/compare");
        await LinkAsync(eu, us);
        await UntilAsync(async () => (await HereAsync()).ValueKind == JsonValueKind.Object);
        Assert.Equal(40, (await HereAsync()).GetProperty("rows").GetInt32());

        async Task<JsonElement> HereAsync() =>
            (await eu.LinkStateAsync()).GetProperty("comparison").GetProperty("here");
    }

    [Fact]
    public async Task Link_compares_by_itself_when_the_last_comparison_is_old()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await DriftAsync(eu, us);
        await CutAsync(eu, us);
        await ChangeAsync(eu, "us", static row => row with { Compared = new ComparedRows(0, Ended: 1) });
        await LinkAsync(eu, us);
        await eu.SeesAsync("at-us", "{}");
        await us.SeesAsync("gone", null);
    }

    [Fact]
    public async Task Page_of_tombstones_of_large_rows_is_applied_in_several_entries()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        var value = $$"""{"v":"{{new string('x', 1_000_000)}}"}""";
        for (var key = 0; key < 20; key++)
        {
            await eu.SetAsync($"{key}", value);
        }

        await us.SeesAsync("19", value);
        await CutAsync(eu, us);
        for (var key = 0; key < 20; key++)
        {
            await eu.SetAsync($"{key}", null);
        }

        var from = us.Store.Applied.Revision + 1;
        await LinkAsync(eu, us);
        await us.SeesAsync("19", null);
        using var rows = us.Store.Read();
        using var walk = rows.Changes(new ChangePosition(from));
        var entries = new List<long>();
        while (walk.NextTransaction())
        {
            while (walk.NextChange())
            {
                entries.AddRange(walk.Table.SequenceEqual("t"u8) ? [walk.Index] : []);
            }
        }

        Assert.Equal([9, 9, 2], entries.CountBy(static index => index).Select(static count => count.Value));
    }

    /// <summary>Each site skips some writes of the other.</summary>
    private static async Task DriftAsync(TestNode eu, TestNode us)
    {
        await ShareAsync(Two, eu, us);
        await eu.SetAsync("gone", "{}");
        await eu.SetAsync("both", "{}");
        await us.SeesAsync("both", "{}");
        await CutAsync(eu, us);
        await eu.SetAsync("gone", null);
        await eu.SetAsync("at-eu", "{}");
        await us.SetAsync("at-us", "{}");
        await ChangeAsync(eu, "us", row => row with { Position = us.Store.Applied.Revision, Mark = null });
        await ChangeAsync(us, "eu", row => row with { Position = eu.Store.Applied.Revision, Mark = null });
        await LinkAsync(eu, us);
    }

    private static async Task<(int, string)> CompareAsync(TestNode site)
    {
        var prompt = new Prompt { Endpoints = site.Self.Url.ToString(), Clock = TimeProvider.System };
        return (await prompt.RunAsync("site", "compare"), (prompt.Out + prompt.Error).Trim());
    }

    private static async Task ChangeAsync(TestNode site, string name, Func<SiteRow, SiteRow> change)
    {
        Operation put;
        using (var rows = site.Store.Read())
        {
            put = change(SiteRow.Read(rows, name)!).ToPut();
        }

        await ProposeAsync(site, put);
    }
}
