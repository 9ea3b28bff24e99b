using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Sites;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.SiteFailoverTests;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Neither lag nor a site that was forced out leaves a load balancer without a region.</summary>
public sealed class ServingSiteTests
{
    private const string Fit = "/readyz?sites=true&exclude=store";
    private const string Two = """{"sites":["eu","us"]}""";
    private const string Three = """{"sites":["eu","us","ap"]}""";
    private const string Homes =
        """{"sites":["eu","us","ap"],"conflicts":"home","home":{"":"eu","us":"us","ap":"ap"}}""";

    [Fact, Long]
    public async Task Both_sites_serve_while_they_catch_up_after_a_partition()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        await SeparateAsync(eu, us);
        await WriteBacklogAsync(eu, us);
        await PassAsync(eu, us);

        await using var toUs = await LagAsync(eu, us);
        Assert.Equal(200, (await eu.GetAsync(Fit)).Status);
        await using var toEu = await LagAsync(us, eu);

        Assert.Equal((200, 200), ((await eu.GetAsync(Fit)).Status, (await us.GetAsync(Fit)).Status));
        await ReportAsync(SiteStanding.LaggingInService, eu, us);
        Assert.Contains(eu.RowsOf(SystemTables.Sites), IsStanding);
    }

    [Fact, Long]
    public async Task New_leaders_serve_during_a_catch_up_until_one_site_is_current()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        await SeparateAsync(eu, us);
        await WriteBacklogAsync(eu, us);
        await PassAsync(eu, us);
        await using var toUs = await LagAsync(eu, us);
        await using var toEu = await LagAsync(us, eu);
        await ReportAsync(SiteStanding.LaggingInService, eu, us);

        eu.Consensus.Lead();
        us.Consensus.Lead();

        await UntilAsync(async () => (await eu.GetAsync(Fit)).Status == 200 || (await us.GetAsync(Fit)).Status == 200);
        await us.WriteAsync("PUT", "/v1/sites/eu", UrlsOf(eu));
        await FailsAsync(eu, "s behind us");
        await PassAsync(us);
        await CutAsync(eu, us);
        await PassAsync(eu);
    }

    [Fact, Long]
    public async Task Returning_site_stays_out_while_one_that_lags_too_serves()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        await SeparateAsync(eu, us);
        await WriteBacklogAsync(eu, us);
        await PassAsync(eu, us);
        await using var toUs = await LagAsync(eu, us);
        await using var toEu = await LagAsync(us, eu);
        await ReportAsync(SiteStanding.LaggingInService, eu, us);

        eu.Consensus.Lead();

        await ReportAsync(SiteStanding.Lagging, eu);
        await FailsAsync(eu, "s behind us");
        Assert.Equal(200, (await us.GetAsync(Fit)).Status);
        await eu.WriteAsync("PUT", "/v1/sites/us", UrlsOf(us));
        await PassAsync(eu);
    }

    [Fact, Long]
    public async Task Both_sites_serve_while_both_copy_after_a_compaction()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        await MeetAsync(eu, us);
        await SeparateAsync(eu, us);
        await PassAsync(eu, us);
        foreach (var site in new[] { eu, us })
        {
            await site.SetAsync($"missed-at-{OwnOf(site).Name}", "{}");
            await site.WriteAsync("PUT", "/v1/kv/later", "1");
            await ProposeAsync(site, new Operation.Compact(site.Store.Applied.Revision));

            // Neither the copy nor a report gets through.
            site.Consensus.Answer = static entry =>
                entry.Span.IndexOf("missed-at"u8) < 0 && entry.Span.IndexOf("$standing"u8) < 0
                    ? null
                    : new Proposal.NotLeader();
        }

        await LinkAsync(eu, us);
        await UntilAsync(() => Task.FromResult(IsCopying(eu, "us") && IsCopying(us, "eu")));

        Assert.Equal((200, 200), ((await eu.GetAsync(Fit)).Status, (await us.GetAsync(Fit)).Status));
        us.Consensus.Answer = null;
        await FailsAsync(eu, "still copying");
        await PassAsync(us);

        static bool IsCopying(TestNode site, string source) =>
            site.Services.Get<SiteService>().LinkOf(source) is { Copying: not null, IsFarBehind: true };
    }

    [Fact, Long]
    public async Task Homes_that_all_restart_while_they_lag_keep_serving()
    {
        var logs = new List<(long Term, byte[] Entry)[]>();
        await using (var first = await StartAsync("eu"))
        {
            await using var second = await StartAsync("us");
            await ShareAsync("""{"sites":["eu","us"],"conflicts":"home","home":{"":"eu","us":"us"}}""", first, second);
            await WritesAsync(second, $"{Table}/rows/us");
            await SeparateAsync(first, second);
            await WriteBacklogAsync(first, second);
            logs.AddRange(first.Consensus.CopyLog(), second.Consensus.CopyLog());
        }

        await using var eu = await RestartAsync(logs[0], "eu");
        await using var us = await RestartAsync(logs[1]);
        await FailsAsync(eu, "for which it is the home site");
        await FailsAsync(us, "for which it is the home site");

        await using var toUs = await LagAsync(eu, us);
        await using var toEu = await LagAsync(us, eu);

        await ReportAsync(SiteStanding.Held, eu, us);
        await PassAsync(eu, us);
        await us.WriteAsync("PUT", "/v1/sites/eu", UrlsOf(eu));
        await FailsAsync(eu, "for which it is the home site");
        await PassAsync(us);
    }

    [Fact, Long]
    public async Task Three_sites_serve_while_each_lags_behind_the_next()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await ShareAsync(Three, eu, us, ap);
        await SeparateAsync(eu, us);
        await SeparateAsync(eu, ap);
        await SeparateAsync(us, ap);
        await WriteBacklogAsync(eu, us, ap);
        await PassAsync(eu, us, ap);
        await using var toUs = await LagAsync(eu, us);
        await using var toAp = await LagAsync(us, ap);
        await using var toEu = await LagAsync(ap, eu);
        await ReportAsync(SiteStanding.LaggingInService, eu, us, ap);

        // Each site's writes are now confirmed by the one behind which it lags.
        foreach (var (site, source) in new[] { (us, eu), (ap, us), (eu, ap) })
        {
            await site.WriteAsync("PUT", $"/v1/sites/{OwnOf(source).Name}", UrlsOf(source));
            await ConfirmAllAsync(source, site);
        }

        await ReportAsync(SiteStanding.LaggingInService, eu, us, ap);
        await PassAsync(eu, us, ap);
    }

    [Fact, Long]
    public async Task Site_that_lags_serves_while_the_other_one_is_blocked()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us","ap"],"conflicts":"home","home":{"":"us"}}""", eu, us);
        await eu.WriteAsync("PUT", "/v1/tables/free", Two);
        await us.HasTableAsync("free");
        await us.WriteAsync("PUT", "/v1/tables/free/rows/first", "{}");
        await eu.WhenResponseAsync("the row is here", "/v1/tables/free/rows/first", static row => row.Status == 200);
        await eu.WriteAsync("PUT", "/v1/sites/us", UrlsOf(eu));
        await SaysAsync(eu, us, "rejects the request");
        await WriteBacklogAsync("/v1/tables/free", us);
        await ConfirmAllAsync(eu, us);
        await ReportAsync(SiteStanding.Waiting, us);

        await using var toUs = await LagAsync(eu, us);

        await PassAsync(eu);
        await RunAsync(us, "table home t us --force");
        await FailsAsync(eu, "s behind us");
    }

    [Fact, Long]
    public async Task New_table_waits_for_a_lost_site_only_until_it_is_forced_out()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using (var ap = await StartAsync("ap"))
        {
            await ShareAsync(Homes, eu, us, ap);
        }

        await eu.WriteAsync("PUT", "/v1/tables/early", Homes);
        await FailsAsync(us, "for which it is the home site");

        await RunAsync(eu, "site failover ap --force --yes");
        await eu.WriteAsync("PUT", "/v1/tables/late", Homes);

        await us.HasTableAsync("late");
        await WritesAsync(us, "/v1/tables/early/rows/us1");
        await WritesAsync(us, "/v1/tables/late/rows/us1");
        await PassAsync(eu, us);
    }

    [Fact, Long]
    public async Task Sites_that_all_wait_for_a_lost_one_keep_serving()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using (var ap = await StartAsync("ap"))
        {
            await ShareAsync(Homes, eu, us, ap);
        }

        await eu.WriteAsync("PUT", "/v1/tables/first", Homes);
        await FailsAsync(us, "for which it is the home site");

        await us.WriteAsync(
            "PUT",
            "/v1/tables/second",
            """{"sites":["us","eu","ap"],"conflicts":"home","home":{"":"eu"}}"""
        );

        await ReportAsync(SiteStanding.Waiting, eu, us);
        await PassAsync(eu, us);
    }

    [Fact, Long]
    public async Task Home_restarts_without_the_site_that_was_forced_out()
    {
        (long Term, byte[] Entry)[] log;
        await using (var stopped = await StartAsync("us"))
        {
            await using (var eu = await StartAsync("eu"))
            {
                await ShareAsync("""{"sites":["eu","us"],"conflicts":"home","home":{"":"eu"}}""", eu, stopped);
            }

            await RunAsync(stopped, "site failover eu --force --yes");
            log = stopped.Consensus.CopyLog();
        }

        await using var us = await RestartAsync(log);

        await WritesAsync(us, $"{Table}/rows/a");
        await PassAsync(us);
    }

    [Fact, Long]
    public async Task Home_that_lost_writes_waits_for_a_forced_out_site_that_responds()
    {
        await using var eu = await StartAsync("eu");
        await using var proxy = PageProxy.OfHeads(eu);
        (long Term, byte[] Entry)[] log;
        await using (var stopped = await StartAsync("us"))
        {
            await ShareAsync("""{"sites":["eu","us"],"conflicts":"home","home":{"":"eu"}}""", eu, stopped);
            await RunAsync(stopped, "site failover eu --force --yes");
            await stopped.WriteAsync("PUT", "/v1/sites/eu", proxy.Urls);
            log = stopped.Consensus.CopyLog();
            await stopped.SetAsync("claimed", "{}");
            await eu.SeesAsync("claimed", "{}");
        }

        await using var us = await RestartAsync(log);

        await us.WhenRowsAsync("the link has run for a while", () => us.RowsOf(SystemTables.Sites).Exists(IsStanding));
        Assert.Equal(503, (await us.SendAsync("PUT", $"{Table}/rows/claimed", "{}", "Raft-Site: here")).Status);
        await LinkAsync(eu, us);
        await PassAsync(us);
        Assert.Equal(412, (await us.SendAsync("PUT", $"{Table}/rows/claimed", "{}", "If-None-Match: *")).Status);
    }

    [Theory, Long]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Session_waits_for_a_lost_site_only_where_it_may_have_written(bool isRelayed)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await ShareAsync(Three, eu, us, ap);
        await (isRelayed ? SeparateAsync(us, ap) : Task.CompletedTask);
        var arrived = await WriteInSessionAsync(ap, "arrived");
        await us.WriteAsync("GET", $"{Table}/rows/arrived", null, arrived);
        await eu.WriteAsync("GET", $"{Table}/rows/arrived", null, arrived);
        await SeparateAsync(us, ap);
        await SeparateAsync(eu, ap);
        var lost = await WriteInSessionAsync(ap, "lost");
        await RunAsync(us, "site failover ap --force --yes");

        await eu.WriteAsync("PUT", "/v1/tables/new", Three);
        await eu.WriteAsync("PUT", "/v1/tables/others", Two);
        await us.HasTableAsync("others");
        await MeetAsync(eu, us);

        await us.WriteAsync("GET", "/v1/tables/new/rows", null, arrived);
        await us.WriteAsync("GET", "/v1/tables/others/rows", null, lost);
        var stuck = await us.GetAsync($"{Table}/rows", lost, "Raft-Wait: 20ms");
        Assert.Equal((503, "not-caught-up"), (stuck.Status, stuck.Code));
        Assert.Contains("forced failover", stuck.Text, StringComparison.Ordinal);
        Assert.Contains("without Raft-Session", stuck.Text, StringComparison.Ordinal);
    }

    /// <summary>Waits until another site has stored that it has all shared changes of a site.</summary>
    internal static Task ConfirmAllAsync(TestNode site, TestNode other) =>
        UntilAsync(() =>
        {
            using var rows = other.Store.Read();
            return Task.FromResult(SiteRow.Read(rows, OwnOf(site).Name)!.Position >= site.Store.SiteRevisions.Shared);
        });

    private static bool IsStanding(Row row) => row.Key.Span.SequenceEqual("$standing"u8);

    private static Task<TestNode> RestartAsync((long Term, byte[] Entry)[] log, string name = "us") =>
        TestNode.LeaderAsync(
            options => options with { Site = name },
            prepare: node =>
            {
                node.Consensus.EntryTime = NextTime;
                node.Consensus.StartOn(log);
            }
        );

    private static async Task<string> WriteInSessionAsync(TestNode site, string key) =>
        $"Raft-Session: {(await site.SendAsync("PUT", $"{Table}/rows/{key}", "{}"))["Raft-Session"]}";

    private static Task WriteBacklogAsync(params TestNode[] sites) => WriteBacklogAsync(Table, sites);

    /// <summary>Writes a row, and lets 40 s pass in the site's log.</summary>
    private static async Task WriteBacklogAsync(string table, params TestNode[] sites)
    {
        foreach (var site in sites)
        {
            await site.WriteAsync("PUT", $"{table}/rows/{OwnOf(site).Name}-old", "{}");
            site.Consensus.EntryTime = static () => NextTime() + (40 * TimeSpan.MicrosecondsPerSecond);
            await site.WriteAsync("PUT", $"{table}/rows/{OwnOf(site).Name}-new", "{}");
        }
    }

    /// <summary>Lets a site see the backlog of another one, and never receive it.</summary>
    private static async Task<PageProxy> LagAsync(TestNode site, TestNode source)
    {
        var proxy = PageProxy.OfHeads(source);
        await site.WriteAsync("PUT", $"/v1/sites/{OwnOf(source).Name}", proxy.Urls);
        await SaysAsync(site, source, "the connection broke");
        return proxy;
    }

    private static Task ReportAsync(SiteStanding standing, params TestNode[] sites) =>
        TestNode.WhenRowsAsync(
            $"the sites report {standing}",
            sites,
            () =>
                sites.All(site =>
                {
                    using var rows = site.Store.Read();
                    return StandingRow.Read(rows) == standing;
                })
        );

    private static Task PassAsync(params TestNode[] sites) =>
        UntilAsync(async () =>
            (await Task.WhenAll(sites.Select(static site => site.GetAsync(Fit)))).All(static one => one.Status == 200)
        );

    private static Task FailsAsync(TestNode site, string words) =>
        UntilAsync(async () => (await site.GetAsync(Fit)).Text.Contains(words, StringComparison.Ordinal));

    private static Task WritesAsync(TestNode site, string row) =>
        UntilAsync(async () => (await site.SendAsync("PUT", row, "{}", "Raft-Site: here")).Status is 200 or 201);
}
