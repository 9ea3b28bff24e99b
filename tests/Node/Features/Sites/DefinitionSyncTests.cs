using System.Collections.Immutable;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Features.Sites;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Sites follow each other's definitions, and pay for those that change alone.</summary>
public sealed class DefinitionSyncTests
{
    [Fact]
    public async Task Site_that_was_away_follows_several_changes_of_a_definition()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(With(""), eu, us);
        await CutAsync(eu, us);
        await us.SetAsync("1", """{"name":"ada"}""");
        await eu.WriteAsync("PUT", Table, With(""",{"name":"plan","type":"string","default":"free"}"""));
        await eu.RedefineAsync(Table, With(""",{"name":"plan","type":"string"}"""));
        await eu.SetAsync("2", """{"name":"bob","plan":"gold"}""");
        await LinkAsync(eu, us);
        await us.SeesAsync("2", """{"name":"bob","plan":"gold"}""");
        await us.SeesAsync("1", """{"name":"ada","plan":"free"}""");
        await eu.SeesAsync("1", """{"name":"ada","plan":"free"}""");

        static string With(string column) =>
            $$"""{"sites":["eu","us"],"columns":[{"name":"name","type":"string"}{{column}}]}""";
    }

    [Theory]
    [InlineData("""{"name":"b","type":"number"}""", """{"b":1}""")]
    [InlineData("""{"name":"b","type":"number"},{"name":"a","type":"string"}""", """{"b":1,"a":"x"}""")]
    public async Task Site_follows_columns_that_are_dropped_or_moved(string columns, string row)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(
            """{"sites":["eu","us"],"columns":[{"name":"a","type":"string"},{"name":"b","type":"number"}]}""",
            eu,
            us
        );
        await eu.RedefineAsync(Table, $$"""{"sites":["eu","us"],"columns":[{{columns}}]}""");
        await eu.SetAsync("1", row);
        await us.SeesAsync("1", row);
        await us.SetAsync("2", row);
        await eu.SeesAsync("2", row);
    }

    [Theory, Long]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Table_whose_definitions_differ_stops_no_other(bool leaves)
    {
        const string Other = "/v1/tables/other";
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await eu.WriteAsync("PUT", Other, """{"sites":["eu","us"]}""");
        await ShareAsync(Limited(10), eu, us);
        await eu.SetAsync("gone", "{}");
        await us.SeesAsync("gone", "{}");
        await PartAsync(eu, us);
        await eu.WriteAsync("PUT", Table, Limited(20));
        await us.TakeOwnershipAsync();
        await us.WriteAsync("PUT", Table, """{"maxRows":30}""");
        await eu.SetAsync("gone", null);
        await eu.SetAsync("new", "{}");
        await LinkAsync(eu, us);

        foreach (var (from, to, key) in new[] { (eu, us, "1"), (us, eu, "2") })
        {
            await from.WriteAsync("PUT", $"{Other}/rows/{key}", "{}");
            await to.WhenResponseAsync("the row is here", $"{Other}/rows/{key}", static row => row.Status == 200);
            await to.WaitsAsync("definition", "the table t, and the definitions differ");
        }

        Assert.Equal(404, (await us.GetAsync($"{Table}/rows/new")).Status);
        if (leaves)
        {
            await us.WriteAsync("PUT", $"{Table}?force=true", """{"sites":[]}""");
            await HasSitesAsync(eu, "eu unheard");
            return;
        }

        await us.WriteAsync("PUT", $"{Table}?force=true", Limited(20));
        await us.SeesAsync("new", "{}");
        await us.SeesAsync("gone", null);

        static string Limited(int rows) => $$"""{"sites":["eu","us","unheard"],"maxRows":{{rows}}}""";
    }

    [Theory, Long]
    [InlineData("\"record\"", "--with eu --conflicts record' here")]
    [InlineData("\"home\",\"home\":{\"\":\"eu\",\"us/\":\"us\"}", "--conflicts home --home eu us/=us' here")]
    [InlineData("\"home\",\"home\":{\"\":\"eu\",\"a b\":\"us\"}", "PUT its definition, which has the rule home")]
    public async Task Advice_for_a_table_of_the_same_name_states_the_rule(string rule, string advice)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await us.WriteAsync("PUT", Table, "{}");
        await eu.WriteAsync("PUT", Table, $$"""{"sites":["eu","us"],"conflicts":{{rule}} }""");
        await LinkAsync(eu, us);
        await us.WaitsAsync("definition", advice);
        await us.WriteAsync("PUT", Table, """{"sites":["us","eu"]}""");
        await us.WaitsAsync("definition", "and this site with newest: to follow it, run 'raftctl table unshare t'");
    }

    [Fact]
    public async Task Rows_of_a_site_whose_clock_was_centuries_ahead_can_be_carried_over()
    {
        await using var eu = await StartAsync("eu");
        List<Row> saved;
        await using (var wrong = await StartAsync("us"))
        {
            await ShareAsync("""{"sites":["eu","us"]}""", eu, wrong);
            await eu.SetAsync("early", "{}");
            await wrong.SeesAsync("early", "{}");
            var right = wrong.Consensus.EntryTime;
            wrong.Consensus.EntryTime = () => right() + (long)TimeSpan.FromDays(365 * 250).TotalMicroseconds;
            await wrong.SetAsync("late", "{}");
            wrong.Consensus.EntryTime = right;
            await eu.WaitsAsync("clock", "A clock was far ahead");
            saved = wrong.RowsOf();
        }

        await using var us = await StartAsync("us");
        await eu.WriteAsync("DELETE", "/v1/sites/us");
        await LinkAsync(eu, us);
        await us.SeesAsync("early", "{}");
        await us.SetAsync(System.Text.Encoding.UTF8.GetString(saved[^1].Key.Span), "{}");
        await eu.SeesAsync("late", "{}");
    }

    [Fact]
    public async Task Idle_tables_add_nothing_to_what_a_write_sends_and_stores()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        for (var table = 0; table < 30; table++)
        {
            await eu.WriteAsync("PUT", $"/v1/tables/idle{table}", """{"sites":["eu","us"]}""");
        }

        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        await eu.SetAsync("1", "{}");
        await us.SeesAsync("1", "{}");
        var (before, longest) = (us.Store.Applied.Revision, 0);
        us.Consensus.Proposing = transaction => longest = Math.Max(longest, transaction.Length);
        await eu.SetAsync("2", "{}");
        await us.SeesAsync("2", "{}");
        Assert.InRange(longest, 1, 525);
        Assert.DoesNotContain(us.RowsOf(SystemTables.Sites), row => row.Revision > before && row.Value.Length > 325);

        await CutAsync(eu, us);
        await UntilAsync(async () =>
            await PageAsync((await PageAsync(0)).Head.List!.Value) is { Head: { Tables: [], Gone: [] } }
        );
        Assert.Equal(31, (await PageAsync(1)).Head.Tables.Length);

        async Task<SitePage> PageAsync(ulong list)
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, "/v1/sites/us/changes?from=1&wait=0s");
            request.Headers.TryAddWithoutValidation(
                "Accept",
                $"{SitePage.ContentType}; format=7; list={SiteIds.Text(list)}"
            );
            using var answer = await eu.Http.SendAsync(request);
            return SitePage.Read(await answer.Content.ReadAsByteArrayAsync());
        }
    }

    [Fact]
    public void Sender_lists_its_tables_again_only_after_one_has_changed()
    {
        using var sender = new ModelSite(0, "newest", static () => 10);
        using var receiver = new ModelSite(1, "newest", static () => 10);
        var first = sender.Answer(receiver, from: 1).Head.Tables;

        sender.Set("1", "{}");
        Assert.Same(first[0], sender.Answer(receiver, from: 1).Head.Tables[0]);

        sender.Define("""[{"name":"a","type":"string","nullable":true}]""");
        Assert.Equal(sender.Revision, sender.Answer(receiver, from: 1).Head.Tables[0].Revision);
    }

    [Fact]
    public async Task Link_checks_its_tables_again_only_after_one_has_changed()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        var service = us.Services.Get<SiteService>();

        // Each check makes a new list. The sites may still be storing what follows from the first copy.
        var isSameList = false;
        for (var write = 0; write < 100 && !isSameList; write++)
        {
            isSameList = await TablesAfterWriteAsync($"a{write}") == await TablesAfterWriteAsync($"b{write}");
        }

        Assert.True(isSameList);
        await eu.WriteAsync("PUT", "/v1/tables/other", """{"sites":["eu","us"]}""");
        await eu.WriteAsync("PUT", "/v1/tables/other/rows/1", "{}");
        await us.WhenResponseAsync(
            "the new table's row is here",
            "/v1/tables/other/rows/1",
            static row => row.Status == 200
        );

        async Task<ImmutableArray<AdvertisedTable>> TablesAfterWriteAsync(string key)
        {
            await eu.SetAsync(key, "{}");
            var revision = eu.Store.Applied.Revision;
            await Eventually.HoldsAsync(
                "the link has the write",
                () => service.LinkOf("eu")?.CaughtUpHead?.Revision >= revision
            );
            return service.LinkOf("eu")!.CaughtUpHead!.Tables;
        }
    }

    [Fact]
    public void Shortened_heads_come_back_whole_also_when_answers_are_lost()
    {
        var (random, told, heard) = (new Random(35), new TableLists(), new TableLists());
        var tables = new SortedDictionary<string, AdvertisedTable>(StringComparer.Ordinal);
        for (var step = 0; step < 2000; step++)
        {
            var name = $"t{random.Next(12)}";
            _ = random.Next(3) switch
            {
                0 => tables.Remove(name),
                1 => (tables[name] = new AdvertisedTable(name, "{}", step, (ulong)random.Next(2))) is null,
                _ => false,
            };
            var whole = new PageHead(new OwnSite("eu", 1), "", 0, 0, 0, 0, [.. tables.Values])
            {
                SharedWithOthersOnly = [new OtherSharing(1, step / 10)],
            };
            var known = heard.LastListOf("eu");
            var sent = new SitePage(told.ToDelta("us", known?.Id ?? 0, whole), default).ToArray();
            if (random.Next(5) > 0)
            {
                var head = heard.FromDelta("eu", known, SitePage.Read(sent).Head);
                Assert.Equal(whole.Tables.ToList(), head.Tables);
                Assert.Equal(whole.SharedWithOthersOnly.Value.ToList(), head.SharedWithOthersOnly!.Value);
            }
        }
    }
}
