using System.Net;
using System.Net.Sockets;
using RaftCluster.Cli;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Features.Sites;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Cli;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;
using DefinitionWriter = RaftCluster.Node.Core.Tables.DefinitionWriter;
using TableDefinition = RaftCluster.Node.Core.Tables.TableDefinition;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>A site leaves a table, or is taken out, only when somebody says so.</summary>
public sealed class DepartureTests
{
    private const string Three = """{"sites":["eu","us","ap"]}""";
    private const string Unshared = """{"sites":[]}""";
    private const string WithSum =
        """{"sites":["eu","us"],"conflicts":"merge","columns":[{"name":"n","type":"number","merge":"sum"}]}""";

    [Fact]
    public async Task Definition_without_sites_keeps_the_sharing_and_its_rules()
    {
        await using var eu = await StartAsync("eu");
        await eu.WriteAsync("PUT", Table, WithSum);
        await eu.WriteAsync("PUT", Table, """{"maxRows":5,"columns":[{"name":"n","type":"number"}]}""");
        var kept = (await eu.GetAsync(Table)).Json;
        Assert.Equal(
            ("eu us", "merge", "sum", 5),
            (
                await SitesAsync(eu),
                kept.GetProperty("conflicts").GetString(),
                kept.GetProperty("columns")[0].GetProperty("merge").GetString(),
                kept.GetProperty("maxRows").GetInt32()
            )
        );
        Assert.Equal(
            "table-conflict",
            (await eu.SendAsync("PUT", Table, """{"columns":[{"name":"n","type":"any"}]}""")).Code
        );

        await eu.WriteAsync("PUT", "/v1/tables/h", """{"sites":["eu","us"],"conflicts":"home","home":{"":"us"}}""");
        await eu.WriteAsync("PUT", "/v1/tables/h?force=true", "{}");
        Assert.Equal("""{"":"us"}""", (await eu.GetAsync("/v1/tables/h")).Json.GetProperty("home").GetRawText());
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task End_of_a_sharing_keeps_the_rules_where_devices_upload(int withDevice)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        var site = withDevice == 0 ? eu : us;
        await ShareAsync(WithSum, eu, us);
        await UploadAsync(1, "null");

        await eu.WriteAsync("PUT", Table, """{"sites":[],"columns":[{"name":"n","type":"number"}]}""");
        await HasSitesAsync(us, "");
        await UploadAsync(2, """{"n":0}""");

        Assert.Equal("""{"n":2}""", (await site.GetAsync($"{Table}/rows/1")).Text);

        async Task UploadAsync(int number, string seen)
        {
            var row = $$"""{"table":"t","key":"1","value":{"n":1},"base":{{seen}} }""";
            await site.WriteAsync(
                "POST",
                "/v1/uploads",
                $$"""{"device":"d","number":{{number}},"writes":[{"id":"a","rows":[{{row}}]}]}"""
            );
        }
    }

    [Theory]
    [InlineData("""{"columns":[{"name":"n","type":"number"}]}""")]
    [InlineData("""{"conflicts":"merge","columns":[{"name":"n","type":"number","merge":"sum"}]}""")]
    public async Task Conditional_definition_that_only_omits_sites_ends_the_sharing(string body)
    {
        await using var eu = await StartAsync("eu");
        var tag = (await eu.SendAsync("PUT", Table, WithSum))["ETag"];
        var response = await eu.SendAsync("PUT", Table, body, $"If-Match: {tag}");

        Assert.Equal((200, ""), (response.Status, await SitesAsync(eu)));
        Assert.Contains("no longer shared", response.Text, StringComparison.Ordinal);
        Assert.Equal(Severity.Warning, Assert.Single(await EndedSharingsAsync(eu)).Severity);

        // Only a definition that states the sites confirms the end.
        await eu.WriteAsync("PUT", Table, """{"maxRows":5,""" + body[1..]);
        Assert.Equal(Severity.Warning, Assert.Single(await EndedSharingsAsync(eu)).Severity);
        await eu.WriteAsync("PUT", Table, """{"sites":[],""" + body[1..]);
        Assert.Equal(Severity.Note, Assert.Single(await EndedSharingsAsync(eu)).Severity);
    }

    [Theory]
    [InlineData("""{"columns":[{"name":"n","type":"number"},{"name":"note","type":"string","nullable":true}]}""")]
    [InlineData("""{"columns":[{"name":"n","type":"number","default":0}]}""")]
    [InlineData("""{"maxRows":1,"columns":[{"name":"n","type":"number"}]}""")]
    [InlineData("""{"conflicts":"merge","columns":[{"name":"n","type":"number"}]}""")]
    public async Task Conditional_definition_that_changes_more_keeps_the_sharing(string body)
    {
        await using var eu = await StartAsync("eu");
        var tag = (await eu.SendAsync("PUT", Table, WithSum))["ETag"];
        var response = await eu.SendAsync("PUT", Table, body, $"If-Match: {tag}");

        Assert.Equal((200, "eu us"), (response.Status, await SitesAsync(eu)));
        Assert.Equal("""["sites"]""", response.Json.GetProperty("kept").GetRawText());
    }

    [Fact]
    public async Task Doctor_warns_of_an_implied_end_at_each_site_until_confirmed()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);

        await us.SendAsync("PUT", Table, "{}", $"If-Match: {(await us.GetAsync(Table))["ETag"]}");
        await HasSitesAsync(eu, "");

        foreach (var site in (Http.TestNode[])[us, eu])
        {
            Assert.Equal(Severity.Warning, Assert.Single(await EndedSharingsAsync(site)).Severity);
            var prompt = new Prompt { Endpoints = site.Self.Url.ToString() };
            Assert.Equal(0, await prompt.RunAsync("--timeout", "2m", "table", "unshare", "t"));
            Assert.Equal(Severity.Note, Assert.Single(await EndedSharingsAsync(site)).Severity);
        }
    }

    [Fact]
    public async Task Doctor_shows_an_ended_sharing_at_both_sites_for_a_day()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);

        await eu.WriteAsync("PUT", Table, """{"sites":[]}""");
        await HasSitesAsync(us, "");

        Assert.Equal(Severity.Note, Assert.Single(await EndedSharingsAsync(eu)).Severity);
        Assert.Equal(Severity.Note, Assert.Single(await EndedSharingsAsync(us)).Severity);

        var yesterday = SitePageBuilder.Now(eu.Time) - TimeSpan.MicrosecondsPerDay;
        var earlier = DefinitionWriter.Stored(TableDefinition.Free with { SharingEnd = new(yesterday, false) });
        await ProposeAsync(
            eu,
            new Operation.Put(SystemTables.Tables, "t"u8.ToArray(), earlier, SystemTables.ContentType)
        );
        Assert.Empty(await EndedSharingsAsync(eu));
    }

    [Theory]
    [InlineData]
    [InlineData("If-Match: *")]
    public async Task Definition_that_keeps_the_sharing_says_so(params string[] headers)
    {
        await using var eu = await StartAsync("eu");
        await eu.WriteAsync("PUT", Table, """{"sites":["eu","us"]}""");
        var response = await eu.SendAsync("PUT", Table, "{}", headers);

        Assert.Equal("eu us", await SitesAsync(eu));
        Assert.Equal("""["sites"]""", response.Json.GetProperty("kept").GetRawText());
    }

    [Fact]
    public async Task Site_that_is_taken_out_does_not_put_the_owner_out()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await ShareAsync(Three, eu, us, ap);
        await CutAsync(eu, ap);
        await ap.WaitsAsync("other-site", "");
        await eu.WriteAsync("PUT", Table, """{"sites":["eu","ap"]}""");
        await HasSitesAsync(us, "");
        await HasSitesAsync(ap, "eu ap");

        await LinkAsync(eu, ap);
        await eu.SetAsync("1", "{}");
        await ap.SeesAsync("1", "{}");
        Assert.Equal(("eu ap", "eu ap"), (await SitesAsync(eu), await SitesAsync(ap)));
        Assert.Empty(us.RowsOf());
    }

    [Theory]
    [InlineData("PUT", Unshared)]
    [InlineData("DELETE", null)]
    public async Task Site_that_leaves_before_it_was_copied_is_taken_out(string verb, string? body)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await eu.WriteAsync("PUT", Table, """{"sites":["eu","us"]}""");
        await eu.SetAsync("1", "{}");
        await CutAsync(eu, us);
        await us.WriteAsync("PUT", "/v1/sites/eu", UrlsOf(eu));
        await us.SeesAsync("1", "{}");
        await us.WhenRowsAsync(
            "us has copied from eu",
            () =>
            {
                using var rows = us.Store.Read();
                return SiteRow.Read(rows, "eu") is { Copied.IsEmpty: false };
            }
        );
        await us.WriteAsync("PUT", Table, Unshared);
        await us.WriteAsync(verb, Table, body);

        await LinkAsync(eu, us);
        await HasSitesAsync(eu, "");
        Assert.Equal("{}", (await eu.GetAsync($"{Table}/rows/1")).Text);
    }

    [Fact, Long]
    public async Task Changes_of_the_definition_do_not_bring_a_site_back()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await eu.WriteAsync("PUT", Table, """{"sites":["eu","us"]}""");
        await CutAsync(eu, us);
        await us.WriteAsync("PUT", "/v1/sites/eu", UrlsOf(eu));
        await us.WhenRowsAsync(
            "us has copied from eu",
            () =>
            {
                using var rows = us.Store.Read();
                return SiteRow.Read(rows, "eu") is { Copied.IsEmpty: false };
            }
        );
        await us.WriteAsync("PUT", Table, Unshared);
        await us.WriteAsync("DELETE", Table);

        // Two editions, and no copy at eu, as after a removal and a return. The table u shows that us has seen them.
        await eu.WriteAsync("PUT", Table, """{"maxRows":5}""");
        await eu.WriteAsync("PUT", Table, """{"maxRows":6}""");
        await eu.WriteAsync("PUT", "/v1/tables/u", """{"sites":["eu","us"]}""");
        await us.HasTableAsync("u");

        Assert.Equal(404, (await us.GetAsync(Table)).Status);
    }

    [Fact]
    public async Task Site_does_not_leave_before_its_initial_copy()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await eu.WriteAsync("PUT", Table, """{"sites":["eu","us"]}""");
        await eu.SetAsync("first-row", "{}");
        await CutAsync(eu, us);
        us.Consensus.Answer = static entry =>
            entry.Span.IndexOf("first-row"u8) < 0 ? null : new RaftCluster.Node.Consensus.Proposal.NotLeader();
        await us.WriteAsync("PUT", "/v1/sites/eu", UrlsOf(eu));
        await us.HasTableAsync("t");

        Assert.Equal("table-conflict", (await us.SendAsync("PUT", Table, Unshared)).Code);

        us.Consensus.Answer = null;
        await us.SeesAsync("first-row", "{}");
        await us.WriteAsync("PUT", Table, Unshared);
        await LinkAsync(eu, us);
        await HasSitesAsync(eu, "");
    }

    [Fact]
    public async Task Neither_site_leaves_while_one_has_not_finished_its_copy()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await eu.WriteAsync("PUT", Table, """{"sites":["eu","us"]}""");
        await eu.SetAsync("first-row", "{}");
        us.Consensus.Answer = static entry =>
            entry.Span.IndexOf("first-row"u8) < 0 ? null : new RaftCluster.Node.Consensus.Proposal.NotLeader();
        await LinkAsync(eu, us);
        await eu.WhenRowsAsync(
            "eu has copied the empty table back",
            () =>
            {
                using var rows = eu.Store.Read();
                return !SiteRow.Read(rows, "us")!.Copied.IsEmpty;
            }
        );

        var refusal = await SiteFailoverTests.RunAsync(eu, "table unshare t", ExitCodes.Rejected);

        Assert.Contains("before us has finished its initial copy", refusal, StringComparison.Ordinal);
        refusal = await SiteFailoverTests.RunAsync(us, "table unshare t", ExitCodes.Rejected);
        Assert.Contains("this site may lack rows", refusal, StringComparison.Ordinal);
        us.Consensus.Answer = null;
        await UntilAsync(async () => (await eu.SendAsync("PUT", Table, Unshared)).Status == 200);
        await HasSitesAsync(us, "");
        Assert.Single(us.RowsOf());
    }

    [Fact, Long]
    public async Task New_leader_does_not_leave_before_it_has_heard_of_a_copy()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        await eu.SetAsync("1", "{}");
        await PartAsync(eu, us);
        eu.Consensus.Lead();
        var service = eu.Services.Get<SiteService>();
        await Eventually.HoldsAsync(
            "the link has started anew",
            () => service.LinkOf("us") is { LastResponseAt: null }
        );

        var refusal = await SiteFailoverTests.RunAsync(eu, "table unshare t", ExitCodes.Rejected);

        Assert.Contains("before us has responded", refusal, StringComparison.Ordinal);
        await LinkAsync(eu, us);
        await UntilAsync(async () => (await eu.SendAsync("PUT", Table, Unshared)).Status == 200);
    }

    [Theory, Long]
    [InlineData(Unshared)]
    [InlineData("{}")]
    public async Task Third_site_does_not_leave_in_a_partition_that_it_has_not_noticed(string body)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await ShareAsync(Three, eu, us, ap);
        using var silent = new TcpListener(IPAddress.Loopback, port: 0);
        silent.Start();
        await ap.WriteAsync("PUT", "/v1/sites/eu", $$"""{"urls":["http://{{silent.LocalEndpoint}}"]}""");
        using var waiting = await silent.AcceptTcpClientAsync(TestContext.Current.CancellationToken);

        var unchanged = $"If-Match: {(await ap.GetAsync(Table))["ETag"]}";
        var rejected = await ap.SendAsync("PUT", Table, body, unchanged, "Raft-Wait: 1s");

        // On a slow machine, the link has failed by now.
        Assert.True(rejected.Code is "not-caught-up" or "table-conflict", rejected.Text);
        Assert.Equal("eu us ap", await SitesAsync(ap));
    }

    [Fact]
    public async Task Third_site_leaves_only_by_force_while_it_cannot_reach_the_owner()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await ShareAsync(Three, eu, us, ap);
        await SiteFailoverTests.SeparateAsync(eu, ap);

        var refusal = await SiteFailoverTests.RunAsync(ap, "table unshare t", ExitCodes.Rejected);

        Assert.Contains("the link to eu is stalled", refusal, StringComparison.Ordinal);
        await SiteFailoverTests.RunAsync(ap, "table unshare t --force");
        await LinkAsync(eu, ap);
        await HasSitesAsync(eu, "eu us");
    }

    [Fact]
    public async Task Owner_that_leaves_hands_the_table_to_the_next_site()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await ShareAsync(Three, eu, us, ap);
        await CutAsync(eu, ap);
        await eu.WriteAsync("PUT", Table, Unshared);
        await HasSitesAsync(us, "us ap");
        await HasSitesAsync(ap, "us ap");
    }

    [Fact]
    public async Task Silence_of_a_site_ends_the_sharing_only_when_all_are_silent()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await ShareAsync(Three, eu, us, ap);
        await CutAsync(eu, us, ap);
        Assert.Contains("for an unknown reason", (await HearNothingAsync("eu"))?.Message, StringComparison.Ordinal);
        Assert.Equal("eu us ap", await SitesAsync(us));
        _ = await HearNothingAsync("ap");
        Assert.Equal("", await SitesAsync(us));

        async Task<LinkException?> HearNothingAsync(string name)
        {
            var local = new LocalSite(us.Consensus, us.Store, new(), us.Time, (_, _) => null);
            using var before = us.Store.Read();
            var site = SiteRow.Read(before, name)!;
            var head = new PageHead(new OwnSite(name, site.Id), "", 0, 0, site.Position, 0, [])
            {
                // It still shares the table, in an edition that does not explain why it omits this site.
                SharedWithOthersOnly = [new(site.Copied[0].RemoteBase, Edition: 1)],
            };
            Assert.True(
                await new Departures(local).HandleAsync(
                    OwnSite.Read(before)!,
                    site,
                    head,
                    TestContext.Current.CancellationToken
                )
            );
            using var after = us.Store.Read();
            return Departures.FindSilentTableError(SiteRow.Read(after, name)!, head);
        }
    }

    [Fact, Long]
    public async Task Home_leaves_only_by_force_and_then_the_owner_takes_its_rows()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await ShareAsync("""{"sites":["eu","us","ap"],"conflicts":"home","home":{"":"us"}}""", eu, us, ap);
        Assert.Equal("table-conflict", (await us.SendAsync("PUT", Table, Unshared)).Code);

        await PartAsync(eu, ap);
        var prompt = new Prompt { Endpoints = us.Self.Url.ToString() };
        Assert.Equal(0, await prompt.RunAsync("table", "unshare", "t", "--force"));
        await HasSitesAsync(ap, "eu ap");
        Assert.Contains(
            "home, no longer shares t",
            (await ap.SendAsync("PUT", $"{Table}/rows/1", "{}")).Text,
            StringComparison.Ordinal
        );
        Assert.Equal("us", await eu.HomeAsync());

        await LinkAsync(eu, ap);
        await ap.HasHomeAsync("eu");
        await ap.SetAsync("1", "{}");
        Assert.Equal((1, 0), (eu.RowsOf().Count, us.RowsOf().Count));
    }

    [Fact]
    public async Task Home_on_its_way_from_a_lost_site_arrives()
    {
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await using (var eu = await StartAsync("eu"))
        {
            await ShareAsync("""{"sites":["eu","us","ap"],"conflicts":"home","home":{"":"eu"}}""", eu, us, ap);
            await CutAsync(eu, us);
            await eu.SetAsync("1", "{}");
            await eu.WriteAsync("PUT", Table, """{"sites":["eu","us","ap"],"conflicts":"home","home":{"":"us"}}""");
            await ap.HasHomeAsync("us");
        }

        await ap.WriteAsync(
            "PUT",
            $"{Table}?force=true",
            """{"sites":["us","ap"],"conflicts":"home","home":{"":"us"}}"""
        );
        await us.HasHomeAsync("us");
        Assert.Equal(
            412,
            (await us.SendAsync("PUT", $"{Table}/rows/1", "{}", "If-None-Match: *", "Raft-Wait: 60s")).Status
        );
        await ap.SetAsync("2", "{}");
    }

    private static async Task<IEnumerable<Finding>> EndedSharingsAsync(Http.TestNode site)
    {
        using var client = new RaftCluster.Client.RaftClusterClient(site.Self.Url);
        var sites = await client.Sites.ListAsync(TestContext.Current.CancellationToken);
        return SiteChecks
            .Of(sites)
            .Where(static one => one.What.StartsWith("the sharing of t", StringComparison.Ordinal));
    }
}
