using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Leases;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Sites;
using RaftCluster.Tests.Node.Core.Leases;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>A time to live belongs to the version that was written with it, at every site.</summary>
public sealed class SharedExpiryTests
{
    [Theory]
    [InlineData("newest")]
    [InlineData("record")]
    [InlineData("merge")]
    public async Task Deadline_travels_stays_with_a_patch_and_ends_with_a_put(string rule)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync($$"""{"sites":["eu","us"],"conflicts":"{{rule}}"}""", eu, us);
        await eu.SetAsync("k?ttl=1h", """{"a":1}""");
        await eu.SetAsync("kept?ttl=1h", """{"a":1}""");
        await us.SeesAsync("kept", """{"a":1}""");
        var deadline = DeadlineOf(eu, "k");
        Assert.NotEqual(0, deadline);
        Assert.Equal(deadline, DeadlineOf(us, "k"));
        var left = (await us.GetAsync($"{Table}/rows/k"))["Raft-Ttl"];
        Assert.InRange(long.Parse(left!, System.Globalization.CultureInfo.InvariantCulture), 1, 3_600_000);
        Assert.InRange(
            (await us.GetAsync($"{Table}/rows")).Json.GetProperty("items")[0].GetProperty("ttlMs").GetInt64(),
            1,
            3_600_000
        );

        await us.WriteAsync("PATCH", $"{Table}/rows/k", """{"b":2}""", "Content-Type: application/merge-patch+json");
        await us.SetAsync("kept", """{"a":2}""");
        await eu.SeesAsync("kept", """{"a":2}""");
        Assert.Equal((deadline, deadline, 0), (DeadlineOf(eu, "k"), DeadlineOf(us, "k"), DeadlineOf(eu, "kept")));

        // Each site ends the row by itself, as it must when the other one is lost.
        await CutAsync(eu, us);
        await ExpireAsync(eu, "k");
        await ExpireAsync(us, "k");
        await LinkAsync(eu, us);
        await MeetAsync(eu, us);
        foreach (var site in new[] { eu, us })
        {
            await site.SeesAsync("k", null);
            Assert.Empty(await site.ConflictsAsync());
            Assert.Empty(site.RowsOf(SystemTables.Leases));
        }
    }

    [Theory, Long]
    [InlineData("prompt", true, true)]
    [InlineData("prompt", true, false)]
    [InlineData("record", false, true)]
    [InlineData("record", false, false)]
    [InlineData("newest", false, false)]
    [InlineData("merge", true, false)]
    public async Task Expiry_ends_its_own_version_and_no_other(string rule, bool isLater, bool hasMet)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync($$"""{"sites":["eu","us"],"conflicts":"{{rule}}"}""", eu, us);
        await CutAsync(eu, us);
        await (isLater ? us.SetAsync("k", """{"us":1}""") : Task.CompletedTask);
        await eu.SetAsync("k?ttl=1h", """{"eu":1}""");
        await (isLater ? Task.CompletedTask : us.SetAsync("k", """{"us":1}"""));
        if (hasMet)
        {
            await LinkAsync(eu, us);
            await MeetAsync(eu, us);
            Assert.Equal(2, (await us.ConflictsAsync()).Length);
        }

        var site = hasMet ? us : eu;
        await site.WriteAsync(
            "DELETE",
            $"/v1/leases/{LeaseRecord.IdOf(Assert.Single(site.RowsOf(SystemTables.Leases)).Key.Span)}"
        );
        await LinkAsync(eu, us);
        await MeetAsync(eu, us);
        foreach (var each in new[] { eu, us })
        {
            Assert.Contains("\"us\":1", (await each.GetAsync($"{Table}/rows/k")).Text, StringComparison.Ordinal);
            Assert.Equal(0, DeadlineOf(each, "k"));
            Assert.DoesNotContain(
                await each.ConflictsAsync(),
                version => !version.StartsWith("lost eu {", StringComparison.Ordinal)
            );
        }
    }

    [Theory, Long]
    [InlineData("prompt")]
    [InlineData("record")]
    [InlineData("newest")]
    [InlineData("merge")]
    public async Task Resolution_keeps_the_chosen_versions_deadline_or_the_latest(string rule)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await eu.WriteAsync("PUT", Table, "{}");
        await eu.SetAsync("older?ttl=1h", "{}");
        await ShareAsync($$"""{"sites":["eu","us"],"conflicts":"{{rule}}"}""", eu, us);
        await CutAsync(eu, us);
        await eu.SetAsync("taken?ttl=1h", """{"n":1}""");
        await eu.SetAsync("mixed?ttl=1h", """{"n":1}""");
        await eu.SetAsync("lasting?ttl=1h", """{"n":1}""");
        await us.SetAsync("taken?ttl=2h", """{"n":2}""");
        await us.SetAsync("mixed?ttl=2h", """{"n":2}""");
        await us.SetAsync("lasting", """{"n":2}""");
        (string Key, int Value, long Deadline)[] resolutions =
        [
            ("taken", 1, DeadlineOf(rule is "prompt" or "record" ? eu : us, "taken")),
            ("mixed", 3, DeadlineOf(us, "mixed")),
            ("lasting", 3, 0),
            ("older", 3, DeadlineOf(eu, "older")),
        ];
        await LinkAsync(eu, us);
        await MeetAsync(eu, us);
        foreach (var (key, number, deadline) in resolutions)
        {
            var (row, value) = ($"{Table}/rows/{key}", $$"""{"n":{{number}}}""");
            var context = (await eu.GetAsync($"{row}?conflicts=true")).Json.GetProperty("context").GetString();
            await eu.WriteAsync("PUT", row, value, $"Raft-Resolve: {context}");
            // Two deciders may resolve one conflict.
            await eu.WriteAsync("PUT", row, value, $"Raft-Resolve: {context}");
            await us.SeesAsync(key, value);
            Assert.Equal((key, deadline, deadline), (key, DeadlineOf(eu, key), DeadlineOf(us, key)));
        }
    }

    [Fact]
    public async Task Merged_row_leaves_its_lease_when_a_lasting_write_joins_it()
    {
        const string Merged = """{"sites":["eu","us"],"conflicts":"merge"}""";
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        foreach (var (site, own, other) in new[] { (eu, "a", "b"), (us, "b", "a") })
        {
            await site.WriteAsync("PUT", Table, "{}");
            await site.SetAsync($"{own}?ttl=1h", """{"short":1}""");
            await site.SetAsync(other, """{"lasting":1}""");
            await site.SetAsync("both?ttl=1h", "{}");
            await site.WriteAsync("PUT", Table, Merged);
        }

        var latest = Math.Max(DeadlineOf(eu, "both"), DeadlineOf(us, "both"));
        await eu.SetAsync("leased", """{"lasting":1}""");
        var lease = (await us.SendAsync("POST", "/v1/leases", """{"ttl":"1h"}""")).Json.GetProperty("id");
        await us.SetAsync($"leased?lease={lease}", """{"short":1}""");
        await ShareAsync(Merged, eu, us);
        await MeetAsync(eu, us);
        foreach (var site in new[] { eu, us })
        {
            Assert.Equal((0L, 0L, 0L), (Find(site, "a")!.Lease, Find(site, "b")!.Lease, Find(site, "leased")!.Lease));
            Assert.Equal(latest, DeadlineOf(site, "both"));
        }
    }

    [Fact]
    public async Task Row_expires_at_a_site_whose_writer_is_gone()
    {
        await using var us = await StartAsync("us");
        await using (var eu = await StartAsync("eu"))
        {
            await eu.WriteAsync("PUT", Table, "{}");
            await eu.SetAsync("older?ttl=1h", "{}");
            await ShareAsync("""{"sites":["eu","us"]}""", eu, us);
            Assert.Equal(DeadlineOf(eu, "older"), DeadlineOf(us, "older"));
            await eu.SetAsync("k?ttl=1s", "{}");
            await eu.SetAsync("behind", "{}");
            await us.SeesAsync("behind", "{}");
        }

        await us.SeesAsync("k", null);
    }

    [Theory]
    [InlineData("record", 600, 600)]
    [InlineData("merge", 600, 600)]
    [InlineData("newest", -600, 30)]
    public async Task New_leader_counts_to_the_deadline(string rule, int secondsToDeadline, int secondsLeft)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync($$"""{"sites":["eu","us"],"conflicts":"{{rule}}"}""", eu, us);
        await eu.WriteAsync("PUT", "/v1/kv/own?ttl=1h", "1");
        await eu.SetAsync("k?ttl=1h", "{}");
        await us.SeesAsync("k", "{}");
        foreach (var site in new[] { eu, us })
        {
            var (time, lease) = (new ManualTime(), Find(site, "k")!.Lease);
            time.Advance(TimeSpan.FromMicroseconds(DeadlineOf(site, "k")) - TimeSpan.FromSeconds(secondsToDeadline));

            // The cluster's clock counts. This machine's says 1970.
            var machine = new ManualTime();
            var leader = ReadOnlyConsensus(site, machine, clock: time);
            await using var keeper = new LeaseService(leader, site.Store, machine);
            leader.Lead();
            keeper.Start();
            await UntilAsync(() => Task.FromResult(keeper.Peek(lease) == TimeSpan.FromSeconds(secondsLeft)));

            // The cluster's time is set forward.
            time.Advance(TimeSpan.FromSeconds(secondsLeft - 30));
            keeper.RecountDeadlines();
            await UntilAsync(() => Task.FromResult(keeper.Peek(lease) == TimeSpan.FromSeconds(30)));
        }

        // Keep-alives of these rows are not in the log, so they get a full term.
        Assert.DoesNotContain(Assert.Single(eu.RowsOf("kv")).Lease, ReplicatedLeases(eu));
        await eu.WriteAsync("PUT", Table, """{"sites":[]}""");
        Assert.Empty(ReplicatedLeases(eu));
    }

    [Fact]
    public async Task Leader_that_still_applies_its_log_counts_to_the_deadline()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        var time = new ManualTime();
        var replaying = ReadOnlyConsensus(eu, time, clock: time);
        replaying.IsCutOff = true;
        await using var keeper = new LeaseService(replaying, eu.Store, time);
        keeper.Start();
        replaying.Lead();

        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        await eu.SetAsync("k?ttl=1h", "{}");
        var lease = Find(eu, "k")!.Lease;
        time.Advance(TimeSpan.FromMicroseconds(DeadlineOf(eu, "k")) - TimeSpan.FromMinutes(10));
        keeper.Granted(lease, created: lease, ttlMs: 3_600_000);
        replaying.Reconnect();
        replaying.Leadership = replaying.Leadership;

        await UntilAsync(() => Task.FromResult(keeper.Peek(lease) == TimeSpan.FromMinutes(10)));
    }

    [Fact]
    public async Task Lease_that_ends_in_steps_ends_rows_of_another_home()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"],"conflicts":"home","home":{"":"eu"}}""", eu, us);
        var puts = "abc".Select(key => $$"""{"op":"put","table":"t","key":"{{key}}","value":{},"ttl":"1h"}""");
        await UntilAsync(async () =>
            (await eu.SendAsync("POST", "/v1/txn", $$"""{"then":[{{string.Join(',', puts)}}]}""")).Status == 200
        );
        await us.SeesAsync("c", "{}");
        us.Services.WriteMemoryLimits.MaxKeyBytes = RemovalMemory.OfLeasedRow(1);

        await ExpireAsync(us, "a");

        Assert.Empty(us.RowsOf());
        await eu.WhenRowsAsync("the rows have expired", () => eu.RowsOf().Count == 0);
    }

    [Fact]
    public async Task Former_home_does_not_end_the_row_that_the_new_one_wrote()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"],"conflicts":"home","home":{"":"eu"}}""", eu, us);
        await UntilAsync(async () =>
            (await eu.SendAsync("PUT", $"{Table}/rows/k?ttl=1h", """{"n":1}""")).Status == 201
        );
        await eu.WriteAsync("PUT", Table, """{"sites":["eu","us"],"conflicts":"home","home":{"":"us"}}""");
        await UntilAsync(async () => (await us.SendAsync("PUT", $"{Table}/rows/other", "{}")).Status is 200 or 201);
        await CutAsync(eu, us);
        await us.SetAsync("k", """{"n":2}""");
        await ExpireAsync(eu, "k");
        await LinkAsync(eu, us);
        await eu.SeesAsync("k", """{"n":2}""");
        Assert.Empty(await eu.ConflictsAsync());
        Assert.Equal("""{"n":2}""", (await us.GetAsync($"{Table}/rows/k")).Text);
    }

    [Theory]
    [InlineData("newest", false)]
    [InlineData("merge", false)]
    [InlineData("newest", true)]
    public async Task Keep_alive_moves_the_deadline_also_where_the_row_has_expired(string rule, bool byEtcd)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync($$"""{"sites":["eu","us"],"conflicts":"{{rule}}"}""", eu, us);
        await eu.SetAsync("k?ttl=1h", """{"n":1}""");
        await us.SeesAsync("k", """{"n":1}""");
        await CutAsync(eu, us);
        var (first, row) = (DeadlineOf(eu, "k"), Assert.Single(eu.RowsOf()));
        await ExpireAsync(us, "k");
        await (
            byEtcd
                ? eu.WriteAsync("POST", "/v3/lease/keepalive", $$"""{"ID":"{{row.Lease}}"}""")
                : eu.WriteAsync("PUT", $"/v1/leases/{row.Lease}")
        );
        Assert.Equal(row.Revision, Assert.Single(eu.RowsOf()).Revision);
        await LinkAsync(eu, us);
        await MeetAsync(eu, us);
        Assert.True(DeadlineOf(us, "k") > first);
        Assert.Equal((row.Lease, DeadlineOf(us, "k")), (Assert.Single(eu.RowsOf()).Lease, DeadlineOf(eu, "k")));
    }

    private static Row? Find(TestNode site, string key) =>
        site.RowsOf().Find(row => System.Text.Encoding.UTF8.GetString(row.Key.Span) == key);

    private static List<long> ReplicatedLeases(TestNode site)
    {
        using var rows = site.Store.Read();
        return [.. ExpiryLeases.WithReplicatedDeadline(rows).Select(lease => lease.Id)];
    }

    private static Task ExpireAsync(TestNode site, string key) =>
        site.WriteAsync("DELETE", $"/v1/leases/{Find(site, key)!.Lease}");

    private static long DeadlineOf(TestNode site, string key) =>
        site.RowsOf(SystemTables.Leases).Find(lease => LeaseRecord.IdOf(lease.Key.Span) == Find(site, key)?.Lease)
            is { } found
            ? ExpiryLeases.StoredExpiry(0, LeaseRecord.Read(found.Value.Span)).Deadline
            : 0;

    /// <summary>A second consensus over a site's store, which must not apply a keeper's checkpoints to it.</summary>
    private static TestConsensus ReadOnlyConsensus(TestNode site, TimeProvider machine, TimeProvider clock) =>
        new(site.Self, [site.Self], site.Store, machine)
        {
            Clock = clock,
            ShowsCheckpoints = true,
            Answer = static _ => new Proposal.NotLeader(),
        };
}
