using System.Text;
using RaftCluster.Cli;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Features.Sites;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Sites have the current format and merge rules, and refuse a site that lacks them.</summary>
public sealed class SiteFormatTests
{
    private const string Two = """{"sites":["eu","us"]}""";
    private const string Homes = """{"sites":["eu","us"],"conflicts":"home","home":{"":"eu","us":"us"}}""";
    private const string Page = "/v1/sites/us/changes?from=1&wait=0s";
    private const string Remedy =
        "upgrade us to the current release, or run 'raftctl upgrade finish' there if it runs 0.8.0";

    [Theory, InlineData(true), InlineData(false)]
    public async Task New_site_starts_with_the_current_rules_and_format(bool isNamedByOption)
    {
        await using var eu = await (isNamedByOption ? StartAsync("eu") : TestNode.LeaderAsync());
        await (isNamedByOption ? Task.CompletedTask : eu.WriteAsync("PUT", "/v1/sites/eu", """{"own":true}"""));
        var own = Assert.Single(eu.RowsOf(SystemTables.Sites));
        await eu.WriteAsync("PUT", "/v1/sites/us", UrlsOf(eu));

        Assert.Equal(1, own.Version);
        Assert.Contains("\"format\":7,\"rules\":4", Encoding.UTF8.GetString(own.Value.Span), StringComparison.Ordinal);
        Assert.Equal(7, (await eu.LinkStateAsync()).GetProperty("format").GetInt32());
    }

    [Theory]
    [InlineData("")]
    [InlineData(""","format":3,"rules":3""")]
    [InlineData(""","format":7""")]
    public async Task Writes_and_pages_wait_for_the_migration_of_stored_data(string fields)
    {
        var mayCommit = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var eu = await StartOnStoredRowsAsync(
            fields,
            node =>
                node.Consensus.BeforeProposal = () => OwnOf(node).Origin is null ? Task.CompletedTask : mayCommit.Task
        );
        await eu.WhenRowsAsync("the spare origin comes first", () => OwnOf(eu).Origin is not null);
        var write = eu.WriteAsync("PUT", "/v1/kv/k", "1");
        var early = await eu.GetAsync(Page, AcceptOf(7));
        mayCommit.SetResult();
        await write;

        Assert.Equal((503, "not-caught-up"), (early.Status, early.Code));
        using var rows = eu.Store.Read();
        var written = Assert.Single(eu.RowsOf("kv")).Revision;
        var own = Encoding.UTF8.GetString(rows.Get(SystemTables.Sites, OwnSite.Key, written)!.Value.Span);
        Assert.Contains("\"format\":7,\"rules\":4", own, StringComparison.Ordinal);
        Assert.Equal(200, (await eu.GetAsync(Page, AcceptOf(7))).Status);
    }

    [Fact]
    public async Task Site_below_the_floor_migrates_once_its_version_is_raised()
    {
        await using var eu = await StartOnStoredRowsAsync(
            ""","format":6,"rules":4""",
            static node => node.Consensus.StateVersion = EntryFormats.Floor - 1
        );

        Assert.Equal(503, (await eu.GetAsync(Page, AcceptOf(7))).Status);
        Assert.Equal(0, eu.Consensus.Proposed);

        eu.Consensus.StateVersion = EntryFormats.Floor;
        await eu.WhenRowsAsync("the site is migrated", () => OwnOf(eu).Format == 7);
    }

    [Fact]
    public async Task Site_that_a_former_leader_has_named_without_rules_is_migrated()
    {
        await using var eu = await StartAsync("eu");
        await eu.WriteAsync("PUT", Table, Two);
        await ProposeAsync(eu, (OwnOf(eu) with { Format = 1, MergeRulesVersion = null }).ToPut());

        await eu.SetAsync("k?ttl=1h", "{}");

        // The first merge rules store no deadline.
        Assert.False(SharedRecord.Read(Assert.Single(eu.RowsOf(SystemTables.Versions)).Value).Expiries.IsEmpty);
    }

    [Fact]
    public async Task Follower_serves_pages_while_its_leader_has_not_adopted_the_rules()
    {
        var pair = await TestNode.PairAsync(static options => options with { Site = "eu" });
        await using var leader = pair.Leader;
        await using var follower = pair.Follower;
        await leader.WriteAsync("PUT", "/v1/sites/us", UrlsOf(leader));

        var withoutRules = OwnOf(follower) with { MergeRulesVersion = null };
        follower.Consensus.Apply(EntryCodec.EncodeTransaction(Transaction.Of(withoutRules.ToPut())));

        Assert.Equal(200, (await follower.GetAsync(Page, AcceptOf(7))).Status);
    }

    [Theory]
    [InlineData(Page)]
    [InlineData("/v1/sites/us/changes?copy=t")]
    [InlineData("/v1/sites/us/changes?copy=t&digest=true")]
    public async Task Request_in_a_lower_format_is_refused(string target)
    {
        await using var eu = await StartAsync("eu");
        await eu.WriteAsync("PUT", Table, Two);
        await eu.WriteAsync("PUT", "/v1/sites/us", UrlsOf(eu));

        Assert.All(
            [await eu.GetAsync(target), await eu.GetAsync(target, AcceptOf(6))],
            static refused =>
            {
                Assert.Equal(400, refused.Status);
                Assert.Contains(Remedy, refused.Json.GetProperty("detail").GetString(), StringComparison.Ordinal);
            }
        );
        Assert.Equal(200, (await eu.GetAsync(target, AcceptOf(7))).Status);
    }

    [Theory, InlineData(1), InlineData(6)]
    public async Task Link_to_an_outdated_site_stalls_and_resumes_without_loss(byte format)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        await using var proxy = PageProxy.InFormat(us, format);
        await StallAsync(eu, proxy);
        var before = RowOf(eu);

        await us.SetAsync("k", "{}");
        var failures = eu.Services.Get<SiteService>().LinkOf("us")!.Failures;
        await Eventually.HoldsAsync(
            "a page with the row is refused",
            () => eu.Services.Get<SiteService>().LinkOf("us")!.Failures > failures + 1
        );

        Assert.Equal((format, before.Position), (RowOf(eu).Format, RowOf(eu).Position));
        Assert.Empty(eu.RowsOf());
        Assert.Single(eu.Logged.Lines, static line => line.Contains(Remedy, StringComparison.Ordinal));

        proxy.Format = 7;
        await eu.SeesAsync("k", "{}");
        Assert.Equal(7, RowOf(eu).Format);
        // Pages of the first two formats had no leases, which a comparison fetches.
        Assert.Equal(format < 3, RowOf(eu).Round > before.Round);
    }

    [Fact]
    public async Task Outdated_site_gets_and_forwards_no_write_and_takes_part_in_nothing()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Homes, eu, us);
        await us.SetAsync("first", "{}");
        await eu.SetAsync("us-first", "{}");
        await using var proxy = PageProxy.InFormat(us, format: 6);
        await StallAsync(eu, proxy);

        Answer[] refused =
        [
            await eu.SendAsync("PUT", $"{Table}/rows/us-row", "{}"),
            await us.SendAsync("PUT", $"{Table}/rows/eu-row", "{}"),
            await eu.SendAsync("POST", "/v1/sites/us/failover"),
            await eu.SendAsync("POST", "/v1/sites/us/compare"),
        ];

        Assert.Equal(["not-home", "not-home", "conflict", "conflict"], refused.Select(static one => one.Code));
        Assert.All(
            refused,
            static one => Assert.Contains(Remedy, one.Json.GetProperty("detail").GetString(), StringComparison.Ordinal)
        );
        Assert.Equal((2, 2), (eu.RowsOf().Count, us.RowsOf().Count));
    }

    [Fact]
    public async Task Forced_failover_at_an_outdated_site_still_fences_this_one()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Homes, eu, us);
        await PartAsync(eu, us);
        await SiteFailoverTests.RunAsync(us, "site failover eu --force --yes", ExitCodes.Ok);
        await using var proxy = PageProxy.InFormat(us, format: 6);

        await StallAsync(eu, proxy);

        Assert.Equal("not-home", (await eu.SendAsync("PUT", $"{Table}/rows/k", "{}")).Code);
    }

    [Fact]
    public async Task New_site_that_turns_out_outdated_does_not_count_as_reported()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await eu.WriteAsync("PUT", Table, Two);
        await CutAsync(eu, us);
        Assert.False(IsReported());

        await using var proxy = PageProxy.InFormat(us, format: 6);
        await StallAsync(eu, proxy);
        Assert.False(IsReported());

        proxy.Format = 7;
        await eu.WhenRowsAsync("the site has reported the current format", IsReported);

        bool IsReported()
        {
            using var rows = eu.Store.Read();
            return SiteFormat.IsReportedByAll(rows, ["eu", "us"]);
        }
    }

    private static async Task StallAsync(TestNode site, PageProxy outdated)
    {
        await site.WriteAsync("PUT", "/v1/sites/us", outdated.Urls);
        await site.WaitsAsync("version", Remedy);
    }

    private static SiteRow RowOf(TestNode site)
    {
        using var rows = site.Store.Read();
        return SiteRow.Read(rows, "us")!;
    }

    /// <summary>Starts eu on a stored identity with these further fields, and with a link that never works.</summary>
    private static Task<TestNode> StartOnStoredRowsAsync(string fields, Action<TestNode> prepare) =>
        TestNode.LeaderAsync(prepare: node =>
        {
            var (id, cluster) = (SiteIds.Text(SiteIds.New("eu")), SiteIds.Text(TestNode.ClusterId));
            var own = $$"""{"name":"eu","id":"{{id}}","lineage":"{{id}}","cluster":"{{cluster}}"{{fields}}}""";
            var rows = Transaction.Of(
                new Operation.Put(
                    SystemTables.Sites,
                    OwnSite.Key.ToArray(),
                    Encoding.UTF8.GetBytes(own),
                    SystemTables.ContentType
                ),
                new SiteRow([node.Self.Url], Position: 0, Copied: []) { Name = "us" }.ToPut()
            );
            node.Consensus.Apply(EntryCodec.EncodeTransaction(rows));
            node.Consensus.EntryTime = NextTime;
            prepare(node);
        });
}
