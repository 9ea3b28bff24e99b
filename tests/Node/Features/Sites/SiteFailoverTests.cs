using RaftCluster.Cli;
using RaftCluster.Node.Features.Sites;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Cli;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Sites fail over and back by <c>raftctl</c>, and a site that has lost a home grants nothing.</summary>
public sealed class SiteFailoverTests
{
    private const string Homes = """{"sites":["eu","us"],"conflicts":"home","home":{"":"eu","eu/":"eu","us/":"us"}}""";
    private const string Newest = """{"sites":["eu","us"]}""";
    private const string Columns = """{"sites":["eu","us"],"columns":[{"name":"n","type":"number","nullable":true}]}""";

    /// <summary>While one of a table's sites has never responded, editions decide between its definitions.</summary>
    private const string WithEditions =
        """{"sites":["eu","us","unheard"],"columns":[{"name":"n","type":"number","nullable":true}]}""";

    private const string Nullable = """{"type":"string","nullable":true}""";
    private const string Fit = "/readyz?sites=true&exclude=store";

    [Fact]
    public async Task Failback_restores_the_homes_as_they_were()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Homes, eu, us);
        await us.SetAsync("us%2Fa", "{}");
        await eu.SetAsync("a", "{}");
        var before = await HomesAsync(eu);

        var plan = await RunAsync(us, "site failover eu");
        Assert.Contains("homes: t, t/eu/\n", plan, StringComparison.Ordinal);
        Assert.Equal(before, await HomesAsync(us));
        await RunAsync(us, "site failover eu --yes");
        await RunAsync(us, "site failover eu --yes");
        await us.WriteAsync("PUT", Table, Homes);
        await RunAsync(us, "table home t eu", ExitCodes.Rejected);

        Assert.Equal(
            (412, 201, 503),
            (await ClaimAsync(us, "a"), await ClaimAsync(us, "b"), await ClaimAsync(eu, "c"))
        );
        await eu.SetAsync("forwarded", "{}");
        await RunAsync(us, "site failback eu --yes");
        await RunAsync(us, "site failback eu --yes");
        await eu.HasHomeAsync("eu");
        Assert.Equal((before, before), (await HomesAsync(eu), await HomesAsync(us)));
        Assert.Equal((412, 201), (await ClaimAsync(eu, "b"), await ClaimAsync(eu, "c")));
    }

    [Fact]
    public async Task Standby_rejects_shared_writes_only_until_its_failback()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Columns, eu, us);
        await eu.SetAsync("old", "{}");
        const string Upload =
            """{"device":"d","number":1,"writes":[{"id":"a","rows":[{"table":"t","key":"u","value":{"n":1}}]}]}""";
        (string Verb, string Target, string? Body)[] writes =
        [
            ("PUT", $"{Table}/rows/a?idempotency-key=k", "{}"),
            ("DELETE", $"{Table}/rows?prefix=old", null),
            (
                "POST",
                "/v1/txn",
                """{"then":[{"op":"put","table":"t","key":"b","value":{}},{"op":"delete","key":"x"}]}"""
            ),
            ("POST", "/v1/uploads", Upload),
        ];

        await RunAsync(us, "site failover eu --yes");

        foreach (var (verb, target, body) in writes)
        {
            var rejected = await eu.SendAsync(verb, target, body);
            Assert.Equal(
                (503, "not-home", true),
                (rejected.Status, rejected.Code, rejected.Json.GetProperty("retryable").GetBoolean())
            );
            Assert.Contains("at the site us", rejected.Text, StringComparison.Ordinal);
        }

        await eu.WriteAsync("PUT", "/v1/kv/local", "1");
        await eu.WriteAsync("GET", "/readyz?exclude=store");
        Assert.Equal((503, 200), ((await eu.GetAsync(Fit)).Status, (await us.GetAsync(Fit)).Status));
        Assert.Contains(
            "raftcluster_site_standby{site=\"eu\"} 1",
            (await us.GetAsync("/metrics")).Text,
            StringComparison.Ordinal
        );
        Assert.Equal(409, (await eu.SendAsync("DELETE", $"{Table}/columns/n")).Status);
        await us.WriteAsync("PUT", $"{Table}/columns/c", Nullable);
        await RunAsync(eu, "site failover us --yes", ExitCodes.Rejected);

        await RunAsync(eu, "site failback eu --yes");

        foreach (var (verb, target, body) in writes)
        {
            await eu.WriteAsync(verb, target, body);
        }

        Assert.Equal(3, eu.RowsOf().Count);
        Assert.Equal(409, (await us.SendAsync("DELETE", $"{Table}/columns/n")).Status);
        await eu.WriteAsync("PUT", $"{Table}/columns/d", Nullable);
    }

    [Theory]
    [InlineData("site failover eu --force --yes", null)]
    [InlineData("table home t us --force", null)]
    [InlineData("table home t a=us --force", null)]
    [InlineData("table home t us --force", "table home t eu")]
    public async Task Former_home_grants_nothing_from_the_first_head_on(string takes, string? gives)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Homes, eu, us);
        await us.SetAsync("us%2Fa", "{}");
        await SeparateAsync(eu, us);
        await RunAsync(us, takes);
        Assert.Equal(201, await ClaimAsync(us, "a"));
        await (gives is null ? Task.CompletedTask : RunAsync(us, gives));

        await using var proxy = PageProxy.OfHeads(us);
        await eu.WriteAsync("PUT", "/v1/sites/us", proxy.Urls);
        await SaysAsync(eu, us, "the connection broke");

        Assert.Equal((404, 503), ((await eu.GetAsync($"{Table}/rows/a")).Status, await ClaimAsync(eu, "a")));
        await LinkAsync(eu, us);
        await UntilAsync(async () => await HomesAsync(eu) == await HomesAsync(us));
    }

    [Fact]
    public async Task Failback_lists_the_keys_that_a_cut_off_site_granted_too()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Homes, eu, us);
        await SeparateAsync(eu, us);
        Assert.Equal(409, (await us.SendAsync("POST", "/v1/sites/eu/failover")).Status);
        await RunAsync(us, "site failover eu --force --yes");
        Assert.Equal(
            (201, 201, 201),
            (await ClaimAsync(eu, "twice"), await ClaimAsync(us, "twice"), await ClaimAsync(eu, "unsent"))
        );

        await LinkAsync(eu, us);

        Assert.Contains(
            "t, granted or written twice: twice;",
            await RunAsync(us, "site failback eu --yes"),
            StringComparison.Ordinal
        );
        Assert.Equal((2, "eu"), (us.RowsOf().Count, await eu.HomeAsync()));
    }

    [Fact]
    public async Task Definition_of_the_active_site_wins_after_a_forced_failover()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(WithEditions, eu, us);
        await SeparateAsync(eu, us);
        await RunAsync(us, "site failover eu --force --yes");
        await eu.WriteAsync("PUT", $"{Table}/columns/unsent", Nullable);
        await us.WriteAsync("PUT", $"{Table}/columns/c", Nullable);
        await us.SetAsync("a", """{"c":"x"}""");

        await LinkAsync(eu, us);

        await eu.SeesAsync("a", """{"n":null,"c":"x"}""");
        Assert.Contains("replaced changes", Assert.Single(await eu.WarningsAsync()), StringComparison.Ordinal);
        Assert.Contains(eu.Logged.Lines, static line => line.Contains("\"unsent\"", StringComparison.Ordinal));
        await RunAsync(eu, "site name eu");
        await us.WriteAsync("DELETE", $"{Table}/columns/c");
        await eu.SeesAsync("a", """{"n":null}""");
        Assert.Empty(await eu.WarningsAsync());
    }

    [Theory, Long]
    [InlineData("site failover eu --yes")]
    [InlineData("site failover eu --force --yes")]
    public async Task Definition_of_the_active_site_wins_over_a_lost_acting_owner(string firstFailover)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(WithEditions, eu, us);
        await RunAsync(us, firstFailover);
        await us.SetAsync("a", "{}");
        await eu.SeesAsync("a", """{"n":null}""");
        await SeparateAsync(eu, us);
        await us.WriteAsync("PUT", $"{Table}/columns/unsent", Nullable);
        await us.WriteAsync("PUT", $"{Table}/columns/unsent2", Nullable);
        await RunAsync(eu, "site failover us --force --yes");
        await eu.WriteAsync("PUT", $"{Table}/columns/c", Nullable);
        await eu.SetAsync("a", """{"c":"x"}""");

        await LinkAsync(eu, us);

        await us.SeesAsync("a", """{"n":null,"c":"x"}""");
        Assert.Contains("PUT of the whole", Assert.Single(await us.WarningsAsync()), StringComparison.Ordinal);
        await RunAsync(us, "site name us");
        await eu.WriteAsync("DELETE", $"{Table}/columns/c");
        await us.SeesAsync("a", """{"n":null}""");
        Assert.Empty(await us.WarningsAsync());
    }

    [Theory, Long]
    [InlineData(true, 1)]
    [InlineData(false, 1)]
    [InlineData(false, 2)]
    public async Task Later_failover_wins_with_a_lower_equal_or_higher_edition(bool isUnheard, int changes)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(WithEditions, eu, us);
        await (isUnheard ? Task.CompletedTask : RunAsync(us, "site failover eu --yes"));
        await SeparateAsync(eu, us);
        await (isUnheard ? RunAsync(us, "site failover eu --force --yes") : Task.CompletedTask);
        await us.WriteAsync("PUT", $"{Table}/columns/unsent", Nullable);
        await RunAsync(eu, "site failover us --force --yes");
        await eu.WriteAsync("PUT", $"{Table}/columns/c", Nullable);
        await (changes == 2 ? eu.WriteAsync("DELETE", $"{Table}/columns/n") : Task.CompletedTask);
        await eu.SetAsync("a", """{"c":"x"}""");
        var written = (await eu.GetAsync($"{Table}/rows/a")).Text;

        await LinkAsync(eu, us);

        await us.SeesAsync("a", written);
        Assert.Equal(written, (await eu.GetAsync($"{Table}/rows/a")).Text);
        Assert.Contains("replaced changes", Assert.Single(await us.WarningsAsync()), StringComparison.Ordinal);
        Assert.Contains(us.Logged.Lines, static line => line.Contains("\"unsent\"", StringComparison.Ordinal));
    }

    [Fact, Long]
    public async Task Replicated_changes_survive_opposite_failovers_without_a_warning()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(WithEditions, eu, us);
        foreach (var (active, standby, column) in new[] { (us, eu, "a"), (eu, us, "b"), (us, eu, "c") })
        {
            await RunAsync(active, $"site failover {OwnOf(standby).Name} --force --yes");
            await active.WriteAsync("PUT", $"{Table}/columns/{column}", Nullable);
            var revision = active.RowsOf(SystemTables.Tables).Max(static row => row.Revision);
            await active.WhenRowsAsync(
                "the change is confirmed",
                () =>
                {
                    using var rows = active.Store.Read();
                    return SiteRow.ReadAll(rows).Others[0].Confirmed >= revision;
                }
            );
        }

        await us.SetAsync("k", """{"n":1,"a":"a","b":"b","c":"c"}""");

        await eu.SeesAsync("k", """{"n":1,"a":"a","b":"b","c":"c"}""");
        Assert.Empty((await eu.WarningsAsync()).Concat(await us.WarningsAsync()));
    }

    [Theory, Long]
    [InlineData(2, false)]
    [InlineData(2, true)]
    [InlineData(3, false)]
    public async Task Failback_after_opposite_failovers_restores_the_homes(int failovers, bool isPartitioned)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Homes, eu, us);
        await us.SetAsync("us%2Fa", "{}");
        var (before, active, standby) = (await HomesAsync(eu), eu, us);
        await (isPartitioned ? SeparateAsync(eu, us) : Task.CompletedTask);
        for (var turn = 0; turn < failovers; turn++)
        {
            (active, standby) = (standby, active);
            await RunAsync(active, $"site failover {OwnOf(standby).Name} --force --yes");
            await (isPartitioned ? Task.CompletedTask : standby.HasHomeAsync(OwnOf(active).Name));
        }

        await LinkAsync(eu, us);
        await standby.HasHomeAsync(OwnOf(active).Name);
        await RunAsync(active, $"site failback {OwnOf(standby).Name} --yes");

        Assert.Equal((before, before), (await HomesAsync(eu), await HomesAsync(us)));
    }

    [Fact, Long]
    public async Task Active_site_warns_of_rows_on_a_lease_of_its_standby()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Newest, eu, us);
        await eu.SendAsync("POST", "/v3/lease/grant", """{"ID":7000,"TTL":3600}""");
        await eu.SetAsync("worker?lease=7000", "{}");
        await us.SeesAsync("worker", "{}");
        Assert.Empty(await us.WarningsAsync());

        await RunAsync(us, "site failover eu --yes");

        Assert.Contains("at the standby eu", Assert.Single(await us.WarningsAsync()), StringComparison.Ordinal);
        await us.SetAsync("worker", """{"n":1}""");
        Assert.Empty(await us.WarningsAsync());
    }

    [Fact]
    public async Task Later_of_two_sites_that_force_each_other_serves()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Homes, eu, us);
        await SeparateAsync(eu, us);
        await RunAsync(us, "site failover eu --force --yes");
        await RunAsync(eu, "site failover us --force --yes");

        await LinkAsync(eu, us);

        await UntilAsync(async () =>
            await HomesAsync(us) == """{"":"eu","eu/":"eu","us/":"eu"}""" && await ClaimAsync(eu, "a") == 201
        );
        Assert.Equal((200, 503), ((await eu.GetAsync(Fit)).Status, (await us.GetAsync(Fit)).Status));
    }

    [Fact]
    public async Task Third_site_brings_the_last_writes_and_the_news()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await ShareAsync("""{"sites":["eu","us","ap"],"conflicts":"home","home":{"":"eu"}}""", eu, us, ap);
        await SeparateAsync(eu, us);
        await ap.SetAsync("a", "{}");

        await RunAsync(us, "site failover eu --force --yes");

        Assert.Equal(412, await ClaimAsync(us, "a"));
        await eu.HasHomeAsync("us");
        Assert.Contains("is a standby", (await eu.GetAsync(Fit)).Text, StringComparison.Ordinal);
    }

    [Theory, Long]
    [InlineData("table home t us --force", false)]
    [InlineData("table home t a=us --force", false)]
    [InlineData("site remove eu --lost", false)]
    [InlineData("site remove eu --lost", true)]
    public async Task Forced_takeover_waits_for_a_third_site_unless_that_is_lost(string takes, bool isThirdLost)
    {
        const string Taken = """{"sites":["eu","us","ap"],"conflicts":"home","home":{"":"us"}}""";
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await ShareAsync("""{"sites":["eu","us","ap"],"conflicts":"home","home":{"":"eu"}}""", eu, us, ap);
        await SeparateAsync(eu, us);
        await SeparateAsync(ap, us);
        await ap.SetAsync("a", "{}");
        await SeparateAsync(eu, ap);

        var early = await us.SendAsync("PUT", $"{Table}?force=true&wait=1s", Taken);

        Assert.Equal((503, "not-caught-up", "eu"), (early.Status, early.Code, await us.HomeAsync()));
        if (isThirdLost)
        {
            // On a slow machine, the command can time out before the node's refusal.
            await UntilAsync(async () =>
            {
                var prompt = new Prompt { Endpoints = us.Self.Url.ToString(), Clock = TimeProvider.System };
                await prompt.RunAsync(["table", "home", "t", "us", "--force", "--timeout", "2s"]);
                return prompt.Error.Contains("when that site's link has caught up", StringComparison.Ordinal);
            });
        }

        await (isThirdLost ? RunAsync(us, "site failover ap --force --yes") : LinkAsync(us, ap));
        await RunAsync(us, takes);
        Assert.Equal((isThirdLost ? 201 : 412, 201), (await ClaimAsync(us, "a"), await ClaimAsync(us, "ab")));
    }

    [Fact]
    public async Task New_homes_of_a_standby_that_is_away_wait_for_its_failback()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Homes, eu, us);
        await RunAsync(us, "site failover eu --yes");
        await SeparateAsync(eu, us);

        await us.WriteAsync("PUT", Table, Homes.Replace("\"us/\"", "\"de\":\"eu\",\"us/\"", StringComparison.Ordinal));
        await us.WriteAsync("PUT", "/v1/tables/new", Homes);

        await UntilAsync(async () => await ClaimAsync(us, "de1") == 201);
        await UntilAsync(async () => (await us.SendAsync("PUT", "/v1/tables/new/rows/a", "{}")).Status == 201);
        await LinkAsync(eu, us);
        await RunAsync(us, "site failback eu --no-check --yes");
        Assert.Equal((412, 201), (await ClaimAsync(eu, "de1"), await ClaimAsync(eu, "de2")));
        await eu.WriteAsync("PUT", "/v1/tables/new/rows/a", "{}", "Raft-Site: here", "If-Match: *");
    }

    [Fact]
    public async Task Homes_return_also_from_a_site_whose_failover_was_replaced()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await ShareAsync("""{"sites":["eu","us","ap"],"conflicts":"home","home":{"":"eu"}}""", eu, us, ap);
        await SeparateAsync(ap, eu);
        await SeparateAsync(ap, us);
        await RunAsync(us, "site failover eu --yes");
        await RunAsync(ap, "site failover eu --force --yes");
        await LinkAsync(eu, us, ap);
        await ap.HasHomeAsync("us");

        await RunAsync(ap, "site failback eu --yes");

        await eu.HasHomeAsync("eu");
    }

    [Fact]
    public async Task Site_is_unfit_while_it_lacks_an_old_write_of_a_reachable_one()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Newest, eu, us);
        await ServingSiteTests.ConfirmAllAsync(eu, us);
        await SeparateAsync(eu, us);
        await UntilAsync(async () => (await eu.GetAsync(Fit)).Status == 200);
        await us.SetAsync("a", "{}");
        us.Consensus.EntryTime = static () => NextTime() + (40 * TimeSpan.MicrosecondsPerSecond);
        await us.SetAsync("b", "{}");

        await using var proxy = PageProxy.OfHeads(us);
        await eu.WriteAsync("PUT", "/v1/sites/us", proxy.Urls);
        await SaysAsync(eu, us, "the connection broke");

        await UntilAsync(async () => (await eu.GetAsync(Fit)).Text.Contains("s behind us", StringComparison.Ordinal));
        Assert.InRange((await eu.LinkStateAsync()).GetProperty("lagMs").GetInt64(), 40_000, long.MaxValue);
        await LinkAsync(eu, us);
        await UntilAsync(async () => (await eu.GetAsync(Fit)).Status == 200);
        await eu.SeesAsync("b", "{}");
    }

    [Fact]
    public async Task Check_copies_what_it_can_and_a_failover_needs_it()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Columns, eu, us);
        Assert.Contains("the index by-n", await RunAsync(eu, "index create t by-n n"), StringComparison.Ordinal);
        await eu.WriteAsync("PUT", "/v1/subscriptions/mail", """{"table":"t","on":["insert"]}""");
        await eu.WriteAsync("PUT", "/v1/subscriptions/all", """{"origin":"any"}""");
        await eu.WriteAsync("PUT", "/v1/tables/local", "{}");
        await eu.WriteAsync("PUT", "/v1/tokens/app", """{"role":"write","on":["t"],"ttl":"1d"}""");
        await eu.WriteAsync("PUT", "/v1/tokens/ops", """{"role":"admin"}""");
        await us.WriteAsync("PUT", "/v1/tokens/ops", """{"role":"admin"}""");

        await RunAsync(us, "site failover eu --yes", ExitCodes.ReplicasDiffer);
        await RunAsync(us, "site failover eu --create");
        var lines = (await RunAsync(us, "site check eu --create", ExitCodes.ReplicasDiffer)).Split('\n');

        Assert.Equal(
            [
                "created  table/local",
                "created  index/t/by-n",
                "created  token/app",
                "differs  token/ops",
                "note     subscription/all",
                "created  subscription/mail",
            ],
            lines[..6].Select(static line => line.Split(':')[0])
        );
        await RunAsync(us, "site check eu --ignore token/ops");
        await RunAsync(us, "site failover eu --yes", ExitCodes.ReplicasDiffer);
        await RunAsync(us, "site failover eu --yes --ignore token/ops");
        await us.SetAsync("a", """{"n":1}""");
        await us.WriteAsync("GET", $"{Table}/rows?index=by-n");
        Assert.Single(
            (await us.SendAsync("POST", "/v1/subscriptions/mail/take?wait=60s"))
                .Json.GetProperty("events")
                .EnumerateArray()
        );
    }

    [Theory]
    [InlineData("home", "site remove eu --lost", "", "home")]
    [InlineData("prompt", "site remove eu --lost", "", "prompt")]
    [InlineData("merge", "site remove eu --lost", "", "merge")]
    [InlineData("record", "site remove eu --lost", " --conflicts newest", "newest")]
    [InlineData("record", "table unshare t --force", "", "newest")]
    public async Task Table_keeps_its_rule_for_the_successor_of_a_lost_site(
        string rule,
        string ends,
        string options,
        string expected
    )
    {
        await using var us = await StartAsync("us");
        await us.WriteAsync("PUT", "/v1/sites/eu", UrlsOf(us));
        await RunAsync(us, $"table share t --with eu --conflicts {rule}");
        await RunAsync(us, ends);
        await us.WriteAsync("PUT", Table, "{}");
        await us.WriteAsync("PUT", "/v1/sites/eu", UrlsOf(us));

        await RunAsync(us, $"table share t --with eu{options}");

        Assert.Equal(expected, (await us.GetAsync(Table)).Json.GetProperty("conflicts").GetString());
        await us.SetAsync("a", "{}");
    }

    [Fact]
    public async Task Empty_cluster_replaces_a_lost_site_by_a_failback()
    {
        await using var us = await StartAsync("us");
        await using (var lost = await StartAsync("eu"))
        {
            await ShareAsync(Homes, lost, us);
            await us.SetAsync("old", "{}");
            await us.WriteAsync("PUT", "/v1/subscriptions/mail", """{"table":"t"}""");
        }

        await RunAsync(us, "site failover eu --force --yes");
        await us.SetAsync("a", "{}");
        await using var eu = await StartAsync("eu");
        await RunAsync(us, "site remove eu");
        await LinkAsync(eu, us);

        await RunAsync(us, "site failback eu --create --yes");

        Assert.Equal((412, 201), (await ClaimAsync(eu, "a"), await ClaimAsync(eu, "b")));
        var events = (await eu.SendAsync("POST", "/v1/subscriptions/mail/take?wait=60s")).Json.GetProperty("events");
        Assert.Equal("b", Assert.Single(events.EnumerateArray()).GetProperty("key").GetString());
    }

    /// <summary>Cuts two sites, and waits until a request of each link has failed.</summary>
    internal static async Task SeparateAsync(TestNode one, TestNode other)
    {
        await CutAsync(one, other);
        await SaysAsync(one, other, "rejects the request");
        await SaysAsync(other, one, "rejects the request");
    }

    private static async Task<string> HomesAsync(TestNode site) =>
        (await site.GetAsync(Table)).Json.GetProperty("home").GetRawText();

    private static async Task<int> ClaimAsync(TestNode site, string key) =>
        (
            await site.SendAsync(
                "PUT",
                $"{Table}/rows/{key}",
                $$"""{"by":"{{OwnOf(site).Name}}"}""",
                "If-None-Match: *",
                "Raft-Site: here",
                "Raft-Wait: 60s"
            )
        ).Status;

    /// <returns>All that the command has printed.</returns>
    internal static async Task<string> RunAsync(TestNode site, string command, int expected = ExitCodes.Ok)
    {
        var prompt = new Prompt { Endpoints = site.Self.Url.ToString(), Clock = TimeProvider.System };
        var code = await prompt.RunAsync([.. command.Split(' '), "--timeout", "60s"]);
        Assert.True(code == expected, $"{command}: exit code {code}\n{prompt.Out}{prompt.Error}");
        return prompt.Out + prompt.Error;
    }
}
