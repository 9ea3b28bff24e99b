using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.SiteFailoverTests;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Any site adds a column, and concurrent changes of a definition are united.</summary>
public sealed class UnitedDefinitionsTests
{
    private const string Two = """{"sites":["eu","us"],"columns":[{"name":"n","type":"number","default":0}]}""";
    private const string Three = """{"sites":["eu","us","ap"],"columns":[{"name":"n","type":"number","default":0}]}""";
    private const string Merged = """
        {"sites":["eu","us"],"conflicts":"merge","columns":[{"name":"n","type":"number","merge":"sum"},
         {"name":"c","type":"number","nullable":true,"default":5}]}
        """;
    private const string Text = """{"type":"string","nullable":true}""";
    private const string Number = """{"type":"number","nullable":true}""";

    [Theory]
    [InlineData("\"newest\"")]
    [InlineData("\"home\",\"home\":{\"\":\"eu\"}")]
    public async Task Site_that_is_not_the_owner_ensures_a_column_first(string rule)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync($$"""{"sites":["eu","us"],"columns":[],"conflicts":{{rule}} }""", eu, us);

        await EnsureAsync(us, "city");

        await HasColumnsAsync("city", eu, us);
        await eu.SetAsync("k", """{"city":"Oslo"}""");
        await us.SeesAsync("k", """{"city":"Oslo"}""");
        Assert.Equal(("eu us", "eu us"), (await SitesAsync(eu), await SitesAsync(us)));
    }

    [Theory]
    [InlineData("DELETE", "/columns/n", null)]
    [InlineData("PUT", "/columns/n", """{"type":"number","default":1}""")]
    [InlineData("PUT", "", """{"columns":[{"name":"n","type":"number","default":0}],"maxRows":1}""")]
    public async Task Only_the_owner_takes_something_away(string verb, string path, string? body)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);

        var rejected = await us.SendAsync(verb, Table + path, body);

        Assert.Equal("table-conflict", rejected.Code);
        Assert.DoesNotContain("force=true", rejected.Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Forced_failover_loses_no_change_of_either_site()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        await SeparateAsync(eu, us);
        await EnsureAsync(eu, "phone");
        await eu.WriteAsync("PUT", $"{Table}/columns/n", """{"type":"number","default":7}""");
        await eu.SetAsync("e", """{"phone":"1"}""");
        await RunAsync(us, "site failover eu --force --yes");
        await EnsureAsync(us, "city");
        await us.WriteAsync("PUT", $"{Table}/columns/n", """{"type":"number","default":0,"nullable":true}""");

        await LinkAsync(eu, us);

        await us.SeesAsync("e", """{"n":7,"city":null,"phone":"1"}""");
        await us.SetAsync("null", """{"n":null}""");
        await us.SetAsync("default", "{}");
        await eu.SeesAsync("default", """{"n":7,"city":null,"phone":null}""");
        Assert.Empty((await eu.WarningsAsync()).Concat(await us.WarningsAsync()));
    }

    /// <summary>If eu forces out us, which had taken over from it, both changes have the same edition.</summary>
    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public async Task Sites_that_both_sides_add_are_kept(bool euIsLost, bool euHearsFirst)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        if (!euIsLost)
        {
            await RunAsync(us, "site failover eu --yes");
        }

        await SeparateAsync(eu, us);
        await (
            euIsLost ? RunAsync(us, "site failover eu --force --yes") : RunAsync(eu, "site failover us --force --yes")
        );
        await eu.WriteAsync("PUT", Table, Three);
        await us.WriteAsync("PUT", Table, Three.Replace("ap", "sa", StringComparison.Ordinal));

        var (first, second) = euHearsFirst ? (eu, us) : (us, eu);
        await first.WriteAsync("PUT", $"/v1/sites/{OwnOf(second).Name}", UrlsOf(second));
        await UntilAsync(async () => (await SitesAsync(first)).Split(' ').Length == 4);
        await LinkAsync(eu, us);

        var sites = await SitesAsync(first);
        await UntilAsync(async () => await SitesAsync(second) == sites);
        Assert.Equal(["ap", "eu", "sa", "us"], sites.Split(' ').Order(StringComparer.Ordinal));
        Assert.Empty((await eu.WarningsAsync()).Concat(await us.WarningsAsync()));
    }

    [Fact, Long]
    public async Task Lists_of_sites_that_start_differently_are_united()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        await SeparateAsync(eu, us);
        await RunAsync(us, "site failover eu --force --yes");
        await eu.WriteAsync("PUT", Table, """{"sites":["ap","eu","us"]}""");
        await us.WriteAsync("PUT", Table, """{"sites":["us","eu","sa"]}""");

        await LinkAsync(eu, us);

        await HasSitesAsync(eu, "us eu sa ap");
        await HasSitesAsync(us, "us eu sa ap");
    }

    [Fact, Long]
    public async Task Too_many_added_sites_suspend_the_table_until_one_is_removed()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        await SeparateAsync(eu, us);
        await RunAsync(us, "site failover eu --force --yes");
        await eu.WriteAsync("PUT", Table, """{"sites":["eu","us","a","b","c","d"]}""");
        await us.WriteAsync("PUT", Table, """{"sites":["eu","us","e","f","g"]}""");
        await us.SetAsync("k", "{}");

        await LinkAsync(eu, us);

        await SaysAsync(eu, us, "more than 8");
        await SaysAsync(us, eu, "At the table's owner, us, remove one");
        Assert.Equal(("eu us a b c d", "eu us e f g"), (await SitesAsync(eu), await SitesAsync(us)));
        await us.WriteAsync("PUT", Table, """{"sites":["eu","us","e","f"]}""");
        await HasSitesAsync(eu, "eu us e f a b c d");
        await eu.SeesAsync("k", "{}");
    }

    [Fact]
    public async Task Site_that_the_lost_owner_has_removed_stays_removed()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await ShareAsync(Three, eu, us, ap);
        await Task.WhenAll(SeparateAsync(eu, us), SeparateAsync(eu, ap));
        await eu.WriteAsync("PUT", Table, Two);
        await RunAsync(us, "site failover eu --force --yes");
        await us.WriteAsync("PUT", Table, Three.Replace("\"ap\"", "\"ap\",\"sa\"", StringComparison.Ordinal));
        await UntilAsync(async () => await SitesAsync(ap) == "eu us ap sa");

        await LinkAsync(eu, us);

        await UntilAsync(async () => await SitesAsync(eu) != "eu us" && await SitesAsync(ap) == "");
        Assert.Equal(("eu us sa", "eu us sa"), (await SitesAsync(eu), await SitesAsync(us)));
    }

    [Theory, Long]
    [InlineData(0, 1, 2)]
    [InlineData(1, 2, 0)]
    [InlineData(2, 0, 1)]
    [InlineData(2, 1, 0)]
    public async Task Three_sites_agree_whichever_meet_first(int first, int second, int last)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        TestNode[] sites = [eu, us, ap];
        await ShareAsync(Three, sites);
        await Task.WhenAll(SeparateAsync(eu, us), SeparateAsync(us, ap), SeparateAsync(eu, ap));
        await eu.WriteAsync("DELETE", $"{Table}/columns/n");
        await EnsureAsync(eu, "e");
        await us.WriteAsync("PUT", $"{Table}/columns/n", """{"type":"number","default":0,"nullable":true}""");
        await us.WriteAsync("PUT", $"{Table}/columns/both", """{"type":"string","default":"x"}""");
        await ap.WriteAsync("PUT", $"{Table}/columns/both", Text);
        await EnsureAsync(ap, "p");

        await LinkAsync(sites[first], sites[second]);
        await ExchangeAsync(sites[first], sites[second]);
        await LinkAsync(sites[second], sites[last]);

        await HasColumnsAsync("e both p", sites);
        await UntilAsync(async () => (await Task.WhenAll(sites.Select(ColumnsAsync))).Distinct().Count() == 1);
        await sites[first].SetAsync("k", "{}");
        await sites[last].SeesAsync("k", """{"e":null,"both":"x","p":null}""");
    }

    [Theory, Long]
    [InlineData("DELETE", null, "null")]
    [InlineData("PUT", """{"type":"any","nullable":true}""", "1")]
    public async Task Contradiction_suspends_the_table_until_the_owner_ends_it(string verb, string? body, string shown)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        await SeparateAsync(eu, us);
        await eu.WriteAsync("PUT", $"{Table}/columns/c", Number);
        await us.WriteAsync("PUT", $"{Table}/columns/c", Text);
        await eu.SetAsync("e", """{"c":1}""");
        await us.SetAsync("u", """{"c":"x"}""");
        await LinkAsync(eu, us);
        await eu.WaitsAsync("definition", "the column c has different types");
        await us.WaitsAsync("definition", "the column c has different types");

        await eu.WriteAsync(verb, $"{Table}/columns/c", body);

        await eu.SeesAsync("u", """{"n":0,"c":"x"}""");
        await us.SeesAsync("e", $$"""{"n":0,"c":{{shown}}}""");
    }

    [Fact]
    public async Task Column_that_a_site_never_had_stays_dropped_there()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        await SeparateAsync(eu, us);
        await EnsureAsync(eu, "gone");
        await eu.WriteAsync("DELETE", $"{Table}/columns/gone");
        await EnsureAsync(eu, "kept");
        await LinkAsync(eu, us);
        await HasColumnsAsync("n kept", us);

        var rejected = await us.SendAsync("POST", $"{Table}/ensure", Wanted("gone"));

        Assert.Contains("was dropped", rejected.Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", """{"type":"any","nullable":true}""")]
    [InlineData("", Number)]
    [InlineData(""","conflicts":"merge" """, """{"type":"number","default":0,"merge":"sum"}""")]
    public async Task Drop_wins_over_an_addition_that_would_show_its_values(string rule, string added)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync($$"""{"sites":["eu","us"],"columns":[]{{rule}} }""", eu, us);
        await SeparateAsync(eu, us);
        await eu.WriteAsync("PUT", $"{Table}/columns/c", Number);
        await eu.SetAsync("dropped", """{"c":1}""");
        await eu.WriteAsync("DELETE", $"{Table}/columns/c");
        await us.WriteAsync("PUT", $"{Table}/columns/c", added);
        await us.SetAsync("added", """{"c":2}""");

        await LinkAsync(eu, us);

        await us.SeesAsync("dropped", "{}");
        await eu.SeesAsync("added", "{}");
        Assert.Equal(409, (await us.SendAsync("PUT", $"{Table}/columns/c", added)).Status);

        // Nothing is erased, so the owner can undo its drop.
        await eu.WriteAsync(
            "PUT",
            Table,
            $$"""{"sites":["eu","us"],"columns":[{"name":"c",{{added[1..]}}]{{rule}} }"""
        );
        await Task.WhenAll(eu.SeesAsync("added", """{"c":2}"""), us.SeesAsync("added", """{"c":2}"""));
    }

    [Fact]
    public async Task Drop_also_hides_the_values_of_the_columns_earlier_type()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        await SeparateAsync(eu, us);
        await EnsureAsync(eu, "c");
        await eu.SetAsync("k", """{"c":"secret"}""");
        await eu.WriteAsync("DELETE", $"{Table}/columns/c");
        await eu.WriteAsync("PUT", Table, Two[..^2] + """,{"name":"c","type":"number","nullable":true}]}""");
        await eu.WriteAsync("DELETE", $"{Table}/columns/c");
        await EnsureAsync(us, "c");

        await LinkAsync(eu, us);

        await us.SeesAsync("k", """{"n":0}""");
    }

    [Fact]
    public async Task Only_the_owner_brings_a_dropped_column_back()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        await EnsureAsync(eu, "gone");
        await HasColumnsAsync("n gone", us);
        await eu.WriteAsync("DELETE", $"{Table}/columns/gone");
        await HasColumnsAsync("n", us);

        var rejected = await us.SendAsync("PUT", $"{Table}/columns/gone", """{"type":"string","nullable":true}""");

        Assert.Equal((409, true), (rejected.Status, rejected.Text.Contains("only eu", StringComparison.Ordinal)));
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Dropped_values_stay_hidden_at_the_next_owner(bool isAfterFailback)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        await EnsureAsync(eu, "gone");
        await eu.SetAsync("k", """{"gone":"secret"}""");
        await HasColumnsAsync("n gone", us);
        var (owner, next) = isAfterFailback ? (us, eu) : (eu, us);
        await (isAfterFailback ? RunAsync(us, "site failover eu --yes") : Task.CompletedTask);
        await owner.WriteAsync("DELETE", $"{Table}/columns/gone");
        await HasColumnsAsync("n", next);
        await RunAsync(us, $"site {(isAfterFailback ? "failback" : "failover")} eu --yes");

        var added = await next.SendAsync("PUT", $"{Table}/columns/gone", """{"type":"string","nullable":true}""");

        Assert.Equal(409, added.Status);
        Assert.DoesNotContain("secret", (await next.GetAsync($"{Table}/rows/k")).Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Drop_wins_over_a_concurrent_omission()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        await eu.WriteAsync("PUT", $"{Table}/columns/gone", """{"type":"string","nullable":true}""");
        await eu.SetAsync("k", """{"gone":"secret"}""");
        await HasColumnsAsync("n gone", us);
        await SeparateAsync(eu, us);
        await eu.RedefineAsync(Table, Two);
        await RunAsync(us, "site failover eu --force --yes");
        await us.WriteAsync("DELETE", $"{Table}/columns/gone");
        await LinkAsync(eu, us);
        await RunAsync(us, "site failback eu --yes");

        var added = await eu.SendAsync("PUT", $"{Table}/columns/gone", """{"type":"string","nullable":true}""");

        Assert.Equal(409, added.Status);
    }

    [Theory, InlineData(false, false), InlineData(true, false), InlineData(true, true)]
    public async Task Site_that_missed_a_columns_return_does_not_keep_it_dropped(bool failsOver, bool isForced)
    {
        const string Gone = """{"name":"gone","type":"string","nullable":true}""";
        const string Without = """{"sites":["eu","us"],"columns":[{"name":"n","type":"number","nullable":true}]}""";
        var with = Without.Replace("}]", $"}},{Gone}]", StringComparison.Ordinal);
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(with, eu, us);
        await eu.SetAsync("k", """{"gone":"kept"}""");
        await eu.WriteAsync("DELETE", $"{Table}/columns/gone");
        await HasColumnsAsync("n", us);
        await SeparateAsync(eu, us);
        await eu.WriteAsync("PUT", Table, with);
        await eu.RedefineAsync(Table, Without);
        await eu.SetAsync("late", """{"n":1}""");
        await (isForced ? RunAsync(us, "site failover eu --force --yes") : Task.CompletedTask);
        await LinkAsync(eu, us);
        await us.SeesAsync("late", """{"n":1}""");
        await (failsOver && !isForced ? RunAsync(us, "site failover eu --yes") : Task.CompletedTask);
        var owner = failsOver ? us : eu;

        await owner.WriteAsync("PUT", $"{Table}/columns/gone", """{"type":"string","nullable":true}""");

        await owner.SeesAsync("k", """{"n":null,"gone":"kept"}""");
    }

    [Theory]
    [InlineData("POST", "/ensure", """{"columns":[{"name":"gone","type":"string","nullable":true}]}""", false)]
    [InlineData("POST", "/ensure", """{"columns":[{"name":"other","type":"any","nullable":true}]}""", false)]
    [InlineData("PUT", "/columns/other", """{"type":"any","nullable":true}""", false)]
    [InlineData("POST", "/ensure", """{"columns":[{"name":"gone","type":"string","nullable":true}]}""", true)]
    public async Task Values_dropped_before_the_sharing_stay_hidden(
        string verb,
        string path,
        string body,
        bool hasTable
    )
    {
        const string Columns = """ "columns":[{"name":"other","type":"number","nullable":true}]""";
        const string Shared = $$"""{"sites":["eu","us"],{{Columns}}}""";
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await EnsureAsync(eu, "gone");
        await EnsureAsync(eu, "other");
        await eu.SetAsync("k", """{"gone":"secret","other":"secret"}""");
        await eu.WriteAsync("DELETE", $"{Table}/columns/gone");
        await eu.WriteAsync("DELETE", $"{Table}/columns/other");
        await eu.WriteAsync("PUT", Table, $"{{{Columns}}}");
        if (hasTable)
        {
            await us.WriteAsync("PUT", Table, Shared);
        }

        await ShareAsync(Shared, eu, us);

        var rejected = await us.SendAsync(verb, Table + path, body);

        Assert.Equal(409, rejected.Status);
        Assert.Matches("only eu|was dropped", rejected.Text);
        await us.SeesAsync("k", """{"other":null}""");
    }

    [Fact]
    public async Task Old_definition_at_another_site_leaves_a_lowered_quota()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"],"maxRows":10}""", eu, us);

        var rejected = await us.SendAsync("PUT", Table, """{"sites":["eu","us"],"maxRows":100}""");
        await us.WriteAsync("POST", $"{Table}/ensure", """{"maxRows":50}""");

        Assert.Equal("table-conflict", rejected.Code);
        await eu.WhenResponseAsync(
            "ensure has raised the quota",
            Table,
            static table => table.Json.GetProperty("maxRows").GetInt32() == 50
        );
    }

    [Fact]
    public async Task Forwarded_write_can_use_a_column_that_was_just_added()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"],"columns":[],"conflicts":"home","home":{"":"eu"}}""", eu, us);
        await eu.WriteAsync("PUT", "/v1/sites/us", UrlsOf(eu));
        await SaysAsync(eu, us, "rejects the request");
        await EnsureAsync(us, "city");

        var early = await us.SendAsync("PUT", $"{Table}/rows/k?wait=1s", """{"city":"Oslo"}""");
        await LinkAsync(eu, us);
        await us.SetAsync("k", """{"city":"Oslo"}""");

        Assert.Equal((503, true), (early.Status, early.Json.GetProperty("retryable").GetBoolean()));
        Assert.Equal(400, (await us.SendAsync("PUT", $"{Table}/rows/k", """{"town":"Oslo"}""")).Status);
    }

    [Fact]
    public async Task Only_the_owner_adds_columns_until_all_sites_have_responded()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await ShareAsync(Three, eu, us);
        await us.WriteAsync("PUT", "/v1/sites/ap", UrlsOf(us));
        Assert.Equal("table-conflict", (await us.SendAsync("POST", $"{Table}/ensure", Wanted("u"))).Code);
        await EnsureAsync(eu, "e");
        await HasColumnsAsync("n e", us);

        await LinkAsync(eu, us, ap);

        await UntilAsync(async () => (await us.SendAsync("POST", $"{Table}/ensure", Wanted("u"))).Status == 200);
        await HasColumnsAsync("n e u", eu, us);
    }

    [Fact]
    public async Task Number_that_is_too_long_for_a_restored_sum_is_kept()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Merged, eu, us);
        await SeparateAsync(eu, us);
        var digits = new string('9', 1001);
        await us.SetAsync("k", $$"""{"n":1,"c":{{digits}}}""");
        await eu.WriteAsync("DELETE", $"{Table}/columns/c");
        await eu.WriteAsync("PUT", $"{Table}/columns/c", """{"type":"number","default":0,"merge":"sum"}""");
        await LinkAsync(eu, us);
        await eu.SeesAsync("k", $$"""{"n":1,"c":{{digits}}}""");

        await AddAsync(eu, "n");

        await us.SeesAsync("k", $$"""{"n":2,"c":{{digits}}}""");
        await us.SetAsync("k", """{"n":2,"c":3}""");
        await eu.SeesAsync("k", """{"n":2,"c":3}""");
        await AddAsync(eu, "c");
        await us.SeesAsync("k", """{"n":2,"c":4}""");
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Default_returns_only_if_it_replaces_no_null(bool isAfterFailover)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Merged, eu, us);
        await AddAsync(eu, "n");
        await eu.SetAsync("replaced", """{"n":1}""");
        await us.SeesAsync("replaced", """{"n":1,"c":5}""");
        await eu.WriteAsync("DELETE", $"{Table}/columns/c");
        await eu.SetAsync("replaced", """{"n":3}""");
        await us.SeesAsync("replaced", """{"n":3}""");
        var site = isAfterFailover ? us : eu;
        if (isAfterFailover)
        {
            await RunAsync(us, "site failover eu --force --yes");
        }

        var rejected = await site.SendAsync("PUT", $"{Table}?wait=60s", Merged);
        await site.SetAsync("k", null);
        await site.WriteAsync("PUT", Table, Merged);

        Assert.Contains("had null before it was dropped", rejected.Text, StringComparison.Ordinal);
        await eu.SeesAsync("replaced", """{"n":3,"c":5}""");
    }

    [Fact]
    public async Task Null_stays_if_the_default_is_set_after_the_columns_return()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Merged, eu, us);
        await AddAsync(eu, "n");
        await eu.WriteAsync("DELETE", $"{Table}/columns/c");

        await eu.WriteAsync("PUT", Table, Merged.Replace(",\"default\":5", "", StringComparison.Ordinal));
        await eu.WriteAsync("PUT", Table, Merged);

        await eu.SetAsync("new", """{"n":1}""");
        await us.SeesAsync("new", """{"n":1,"c":5}""");
        await us.SeesAsync("k", """{"n":1,"c":null}""");
    }

    private static string Wanted(string column) =>
        $$"""{"columns":[{"name":"{{column}}","type":"string","nullable":true}]}""";

    private static Task EnsureAsync(TestNode site, string column) =>
        site.WriteAsync("POST", $"{Table}/ensure", Wanted(column));

    private static Task AddAsync(TestNode site, string column) =>
        site.WriteAsync("POST", "/v1/txn", $$"""{"then":[{"op":"add","table":"t","key":"k","column":"{{column}}"}]}""");

    /// <summary>Waits until each of two sites has a row of the other, whatever columns that shows.</summary>
    private static async Task ExchangeAsync(TestNode one, TestNode other)
    {
        foreach (var (from, to) in new[] { (one, other), (other, one) })
        {
            var key = OwnOf(from).Name;
            await from.SetAsync(key, "{}");
            await to.WhenResponseAsync("the row is here", $"{Table}/rows/{key}", static row => row.Status == 200);
        }
    }

    private static async Task<string> ColumnsAsync(TestNode site) =>
        (await site.GetAsync(Table)).Json.GetProperty("columns").GetRawText();

    private static Task HasColumnsAsync(string names, params TestNode[] sites) =>
        Task.WhenAll(
            sites.Select(site =>
                site.WhenResponseAsync(
                    $"the columns are {names}",
                    Table,
                    table =>
                        table
                            .Json.GetProperty("columns")
                            .EnumerateArray()
                            .Select(static column => column.GetProperty("name").GetString())
                            .SequenceEqual(names.Split(' '))
                )
            )
        );
}
