using RaftCluster.Cli;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Sites;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;
using Answer = RaftCluster.Tests.Node.Http.Answer;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>The site us starts on a copy of its disks, with timelines, in place of the original or beside it.</summary>
public sealed class DiskCopyTests
{
    private const string Ada = $"{Table}/rows/ada";
    private const string Value = """{"n":1}""";

    [Fact, Long]
    public async Task Copy_beside_its_site_writes_to_no_home_until_it_is_added()
    {
        await using var eu = await StartOnAsync("eu", []);
        await using var us = await StartOnAsync("us", []);
        await ShareHomeAsync("eu", eu, us);
        await using var copy = await StartOnAsync("us", us.Consensus.CopyLog());

        var rejected = await copy.SendAsync("PUT", Ada, Value);

        Assert.Equal(("not-home", 404), (rejected.Code, (await eu.GetAsync(Ada)).Status));
        await SaysAsync(copy, eu, "two clusters claim to be the site us");
        Assert.StartsWith("two clusters", Assert.Single(await eu.WarningsAsync()), StringComparison.Ordinal);
        await us.SetAsync("ada", Value);

        await eu.WriteAsync("PUT", "/v1/sites/us", UrlsOf(copy));
        await UntilAsync(async () => (await copy.SendAsync("PUT", $"{Table}/rows/bob", Value)).Status is 200 or 201);
    }

    [Fact, Long]
    public async Task Home_accepts_only_the_cluster_at_the_sites_address()
    {
        await using var eu = await StartOnAsync("eu", []);
        var disk = await StopAfterAsync(eu, "eu", static _ => Task.CompletedTask);
        await using var copy = await StartOnAsync("us", disk);
        await copy.WriteAsync("PUT", "/v1/kv/started", "1");

        var rejected = await copy.SendAsync("PUT", Ada, Value);

        Assert.Equal(("not-home", 404), (rejected.Code, (await eu.GetAsync(Ada)).Status));
        await eu.WriteAsync("PUT", "/v1/sites/us", UrlsOf(copy));
        await UntilAsync(async () => (await copy.SendAsync("PUT", Ada, Value)).Status is 200 or 201);
    }

    [Fact, Long]
    public async Task Unreachable_site_writes_after_an_election_but_its_copy_does_not()
    {
        await using var eu = await StartOnAsync("eu", []);
        await using var us = await StartOnAsync("us", []);
        await us.WhenRowsAsync("the site has a run", () => OwnOf(us)?.Run is not null);
        await ShareHomeAsync("eu", eu, us);
        await eu.WriteAsync("PUT", "/v1/sites/us", UrlsOf(eu));

        us.Consensus.Lead();
        await us.WhenRowsAsync("the new leader has written", () => OwnOf(us).RunTerm == us.Consensus.LedTerm);

        await us.SetAsync("bob", Value);
        await using var copy = await StartOnAsync("us", us.Consensus.CopyLog());
        await copy.WriteAsync("PUT", "/v1/kv/started", "1");
        var rejected = await copy.SendAsync("PUT", Ada, Value);
        Assert.Equal(("not-home", 404), (rejected.Code, (await eu.GetAsync(Ada)).Status));
    }

    [Fact, Long]
    public async Task Copy_without_a_leader_forwards_no_write()
    {
        await using var eu = await StartOnAsync("eu", []);
        var disk = await StopAfterAsync(eu, "eu", static _ => Task.CompletedTask);
        var member = TestNode.Members(1)[0];
        await using var copy = await TestNode.StartAsync(
            member,
            [member],
            static options => options with { Site = "us" },
            beforeListening: consensus => consensus.StartOn(disk)
        );

        var rejected = await copy.SendAsync("PUT", Ada, Value, "Raft-Wait: 3s");

        Assert.Equal((503, 404), (rejected.Status, (await eu.GetAsync(Ada)).Status));
    }

    [Fact, Long]
    public async Task Home_that_is_cut_off_grants_no_key_twice()
    {
        await using var eu = await StartOnAsync("eu", []);
        var disk = await StopAfterAsync(
            eu,
            "us",
            async first =>
            {
                await first.SetAsync("ada", Value);
                await eu.SeesAsync("ada", Value);
            }
        );
        await eu.WriteAsync("DELETE", "/v1/sites/us");
        await using var us = await StartOnAsync("us", disk);

        var cutOff = await us.SendAsync("PUT", Ada, "{}", ["If-None-Match: *"]);
        await LinkAsync(eu, us);
        await UntilAsync(async () => (await us.SendAsync("PUT", $"{Table}/rows/bob", Value)).Status == 201);
        var linked = await us.SendAsync("PUT", Ada, "{}", ["If-None-Match: *"]);

        Assert.Equal(("not-home", 412), (cutOff.Code, linked.Status));
    }

    [Fact, Long]
    public async Task Resume_releases_all_tables_and_takes_no_home()
    {
        const string Other = "/v1/tables/u";
        const string Homes = """{"":"us","eu/":"eu"}""";
        await using var eu = await StartOnAsync("eu", []);
        (long, byte[])[] disk;
        await using (var first = await StartOnAsync("us", []))
        {
            await first.WriteAsync("PUT", Other, $$"""{"sites":["us","eu"],"conflicts":"home","home":{{Homes}} }""");
            await ShareHomeAsync("us", eu, first);
            await PartAsync(eu, first);
            disk = first.Consensus.CopyLog();
        }

        await using var us = await StartOnAsync("us", disk);
        var listed = await SiteFailoverTests.RunAsync(us, "site list", ExitCodes.Unavailable);
        Answer[] waiting =
        [
            await us.SendAsync("PUT", Ada, Value),
            await us.SendAsync("DELETE", $"{Table}/rows?all=true"),
        ];

        await SiteFailoverTests.RunAsync(us, "site resume");

        Assert.Contains("its own rows of t, u until", listed, StringComparison.Ordinal);
        Assert.All(waiting, static one => Assert.Equal((503, "not-home"), (one.Status, one.Code)));
        Assert.All(waiting, static one => Assert.Contains("raftctl site resume", one.Text, StringComparison.Ordinal));
        await us.SetAsync("ada", Value);
        await us.WriteAsync("PUT", $"{Other}/rows/ada", Value);
        Assert.Equal(Homes, (await us.GetAsync(Other)).Json.GetProperty("home").GetRawText());
        Assert.Equal("not-home", (await us.SendAsync("PUT", $"{Other}/rows/eu%2F1", Value, "Raft-Site: here")).Code);

        // An election does not bring the wait back.
        us.Consensus.Lead();
        await us.WhenRowsAsync("the new leader has written", () => OwnOf(us).RunTerm == us.Consensus.LedTerm);
        Assert.Empty((await us.GetAsync("/v1/sites")).Json.GetProperty("held").EnumerateArray());
    }

    [Fact, Long]
    public async Task Home_returns_to_its_origin_after_a_restart()
    {
        await using var eu = await StartOnAsync("eu", []);
        var disk = await StopAfterAsync(eu, "us", static _ => Task.CompletedTask);
        await using var us = await StartOnAsync("us", disk);

        await UntilAsync(async () => (await us.SendAsync("PUT", Ada, Value)).Status == 201);

        await us.WhenRowsAsync("the spare origin is released", () => OwnOf(us).SpareSince is null);
        Assert.Null(OwnOf(us).Origin);
    }

    [Theory, Long]
    [InlineData(true, 201)]
    [InlineData(false, 503)]
    public async Task Idle_home_waits_after_a_failover_unless_the_leader_had_decided(bool decided, int status)
    {
        await using var eu = await StartOnAsync("eu", []);
        await using var leader = await StartOnAsync("us", []);
        await ShareHomeAsync("us", eu, leader);
        await PartAsync(eu, leader);
        var disk = leader.Consensus.CopyLog();
        if (!decided)
        {
            // A leader of a later term, as after a restart of all nodes, which writes nothing before it dies.
            leader.Consensus.Answer = static _ => new Proposal.NotLeader();
            leader.Consensus.Lead();
        }

        var member = TestNode.Members(1)[0];
        await using var restarted = await TestNode.StartAsync(
            member,
            [member],
            static options => options with { Site = "us" },
            beforeListening: consensus =>
            {
                consensus.EntryTime = NextTime;
                consensus.StartOn(disk);
                consensus.Follow(leader.Consensus, leader.Self);
            }
        );
        leader.Consensus.LoseLeader();
        leader.Consensus.IsCutOff = true;
        restarted.Consensus.Lead();

        Assert.Equal(status, (await restarted.SendAsync("PUT", Ada, Value)).Status);
    }

    [Fact]
    public async Task Each_leader_of_a_site_shows_its_decision()
    {
        await using var us = await StartOnAsync("us", []);

        us.Consensus.Lead();

        await us.WhenRowsAsync(
            "the site's row is of the new term",
            () =>
                us.Store.Timelines.Last is var last
                && last.Term == us.Consensus.LedTerm
                && us.RowsOf(SystemTables.Sites)[0].Revision >= last.First
        );
    }

    [Fact, Long]
    public async Task Home_that_has_moved_since_the_snapshot_grants_no_key_twice()
    {
        await using var eu = await StartOnAsync("eu", []);
        var disk = await StopAfterAsync(
            eu,
            "us",
            async first =>
            {
                await first.WriteAsync("PUT", Table, Definition(home: "eu"));
                await eu.HasHomeAsync("eu");
                await UntilAsync(async () => (await eu.SendAsync("PUT", Ada, Value)).Status == 201);
            }
        );
        await using var us = await StartOnAsync("us", disk);

        var second = await us.SendAsync("PUT", Ada, "{}", ["If-None-Match: *"]);

        Assert.True(second.Status is 412 or 503, second.Text);
        await us.HasHomeAsync("eu");
    }

    [Theory, Long]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Newer_disk_that_returns_after_a_snapshot_keeps_its_rows_until_named(int starts)
    {
        await using var eu = await StartOnAsync("eu", []);
        var (snapshot, newer) = await StopCutOffAsync(eu, "paid");
        await RunOnAsync(eu, snapshot, starts);

        await using var us = await StartOnAsync("us", newer);
        await LinkAsync(eu, us);
        await SaysAsync(us, eu, "has run on an older copy of its disks");
        await LinkAsync(eu, us);
        await SaysAsync(eu, us, "has run on an older copy of its disks");

        Assert.Contains("raftctl export", Assert.Single(await us.WarningsAsync()), StringComparison.Ordinal);
        Assert.Equal(Value, (await us.GetAsync($"{Table}/rows/paid")).Text);
        Assert.Equal(404, (await us.GetAsync($"{Table}/rows/kept")).Status);

        await us.WriteAsync("PUT", "/v1/sites/us", """{"own":true}""");
        await us.SeesAsync("kept", Value);
        await us.SetAsync("paid", Value);
        await eu.SeesAsync("paid", Value);
        Assert.Empty(await us.WarningsAsync());
    }

    [Fact, Long]
    public async Task Newer_disk_without_unsent_writes_needs_no_operator()
    {
        await using var eu = await StartOnAsync("eu", []);
        var (snapshot, newer) = await StopCutOffAsync(eu, unsent: null);
        await RunOnAsync(eu, snapshot, starts: 1);

        await using var us = await StartOnAsync("us", newer);
        await LinkAsync(eu, us);

        await us.SeesAsync("kept", Value);
    }

    [Fact, Long]
    public async Task Snapshot_with_unsent_writes_needs_no_operator_if_the_site_ran_on_it()
    {
        await using var eu = await StartOnAsync("eu", []);
        var (_, snapshot) = await StopCutOffAsync(eu, "paid");
        await RunOnAsync(eu, snapshot, starts: 2);

        await using var us = await StartOnAsync("us", snapshot);
        await us.SetAsync("early", Value);
        await LinkAsync(eu, us);

        await us.SeesAsync("kept", Value);
        await eu.SeesAsync("early", Value);
        Assert.Equal(Value, (await us.GetAsync($"{Table}/rows/paid")).Text);
    }

    [Fact]
    public async Task Site_takes_a_spare_origin_although_a_job_of_its_leader_wrote_first()
    {
        await using var first = await StartOnAsync("us", []);
        await first.WriteAsync("PUT", "/v1/sites/eu", UrlsOf(first));
        await using var us = await StartOnAsync("us", first.Consensus.CopyLog());
        us.Consensus.EntryTime = () => SitePageBuilder.Now(us.Consensus.Clock) + 1;

        await ProposeAsync(us, new Operation.Put("kv", "job"u8.ToArray(), "1"u8.ToArray(), null));
        await us.WriteAsync("PUT", "/v1/kv/k", "1");

        Assert.NotNull(OwnOf(us).Origin);
    }

    [Fact]
    public async Task Position_on_another_timeline_is_lost_whatever_its_time()
    {
        await using var us = await StartOnAsync("us", []);
        await us.WriteAsync("PUT", "/v1/kv/k", "1");
        using var rows = us.Store.Read();
        var own = LinkPosition.Of(rows, rows.Position.Revision)!;
        var (other, ofOlderSite) = (own with { Timeline = own.Timeline ^ 2 }, own with { Timeline = null });

        LinkPosition[] positions = [own, ofOlderSite, other, ofOlderSite with { Time = own.Time + 1 }];

        Assert.Equal([false, false, true, true], positions.Select(position => position.IsLostIn(rows)));
        Assert.Equal([false, false, true, true], positions.Select(position => LinkPosition.Differ(own, position)));
    }

    private static string Definition(string home) =>
        $$$"""{"sites":["us","eu"],"conflicts":"home","home":{"":"{{{home}}}"}}""";

    private static async Task ShareHomeAsync(string home, TestNode eu, TestNode us)
    {
        await ShareAsync(Definition(home), us, eu);
        await UntilAsync(async () => (await us.SendAsync("PUT", $"{Table}/rows/first", Value)).Status is 200 or 201);
        await MeetAsync(eu, us);
    }

    /// <returns>The disk of us from before the last steps.</returns>
    private static async Task<(long, byte[])[]> StopAfterAsync(TestNode eu, string home, Func<TestNode, Task> lost)
    {
        await using var us = await StartOnAsync("us", []);
        await ShareHomeAsync(home, eu, us);
        var disk = us.Consensus.CopyLog();
        await lost(us);
        return disk;
    }

    /// <returns>Two disks of us while it is cut off: from before and after its last writes.</returns>
    private static async Task<((long, byte[])[] Older, (long, byte[])[] Newer)> StopCutOffAsync(
        TestNode eu,
        string? unsent
    )
    {
        await using var us = await StartOnAsync("us", []);
        await ShareAsync("""{"sites":["us","eu"]}""", us, eu);
        await MeetAsync(eu, us);
        await us.WhenRowsAsync("the origin is the usual one", () => OwnOf(us).SpareSince is null);
        await PartAsync(eu, us);
        var older = us.Consensus.CopyLog();
        await us.WriteAsync("PUT", unsent is null ? "/v1/kv/k" : $"{Table}/rows/{unsent}", Value);
        return (older, us.Consensus.CopyLog());
    }

    /// <summary>Runs us from a disk on. After each start it meets eu, and writes under its usual origin.</summary>
    private static async Task RunOnAsync(TestNode eu, (long, byte[])[] disk, int starts)
    {
        for (var start = 0; start < starts; start++)
        {
            await using var us = await StartOnAsync("us", disk);
            await LinkAsync(eu, us);
            await us.WhenRowsAsync("the origin is the usual one", () => OwnOf(us).SpareSince is null);
            await us.SetAsync("kept", Value);
            await MeetAsync(eu, us);
            await PartAsync(eu, us);
            disk = us.Consensus.CopyLog();
        }
    }

    private static async Task<TestNode> StartOnAsync(string name, (long, byte[])[] disk)
    {
        var site = await TestNode.LeaderAsync(
            options => options with { Site = name },
            prepare: node =>
            {
                node.Consensus.EntryTime = NextTime;
                node.Consensus.StartOn(disk);
            }
        );
        if (disk.Length == 0)
        {
            // The request has the site name itself at once.
            await site.GetAsync("/v1/sites");
        }

        return site;
    }
}
