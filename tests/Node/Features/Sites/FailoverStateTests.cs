using RaftCluster.Cli;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Sites;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.Tests.Node.Features.Etcd;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.SiteFailoverTests;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Guards, fences, leases, expiry events and revocations through a failover and its failback.</summary>
public sealed class FailoverStateTests
{
    private const string Homes = """{"sites":["eu","us"],"conflicts":"home","home":{"":"eu","us":"us"}}""";
    private const string Newest = """{"sites":["eu","us"]}""";
    private const string Merged =
        """{"sites":["eu","us"],"conflicts":"merge","columns":[{"name":"n","type":"number","nullable":true}]}""";
    private const string FailOver = "site failover eu --yes";
    private const string FailBack = "site failback eu --yes";

    [Fact]
    public void Manual_says_how_each_system_table_fails_over()
    {
        var rows = File.ReadLines(Path.Combine(Repository.Root, "docs/replicate/regions.md"))
            .Select(static line => line.Split('|', StringSplitOptions.TrimEntries))
            .Where(static cells => cells is [_, _, _, "moves" or "reported" or "rejected", _, _])
            .SelectMany(static cells => cells[2].Split('`'));

        var tables = typeof(SystemTables).GetFields().Select(static one => one.GetValue(null)).OfType<string>();

        Assert.Empty(tables.Where(SystemTables.IsSystem).Except(rows));
    }

    [Theory]
    [InlineData(Homes, false)]
    [InlineData(Newest, true)]
    public async Task Guards_move_and_earlier_fences_are_rejected(string table, bool isForced)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(table, eu, us);
        var (first, bare) = (await LockAsync(eu, "pay"), await LockAsync(eu, "bare", guards: false));
        var own = await LockAsync(us, "us");
        await LockAsync(eu, "old");
        Assert.Equal(201, await PutAsync(eu, "pay", first));
        await us.SeesAsync("pay", "{}");
        await (isForced ? SeparateAsync(eu, us) : Task.CompletedTask);
        await LockAsync(eu, "late");

        await RunAsync(us, isForced ? $"{FailOver} --force" : FailOver);

        await us.Logged.WhenLoggedAsync("taken over from eu. Any leases");
        var second = await LockAsync(us, "pay");
        Assert.Equal(
            (412, 412, 200),
            (await PutAsync(us, "pay"), await PutAsync(us, "pay", first), await PutAsync(us, "pay", second))
        );
        Assert.Equal(table == Homes ? 201 : 412, await PutAsync(us, "us", own));
        await us.WriteAsync("DELETE", "/v1/locks/old?force=true&guard=drop");
        await LockAsync(us, "new");
        await LinkAsync(eu, us);
        await UntilAsync(async () => (await eu.SendAsync("PUT", $"/v1/leases/{first}")).Status == 404);
        Assert.Equal("not-home", (await eu.SendAsync("PUT", "/v1/locks/pay")).Code);

        await RunAsync(us, FailBack);

        Assert.Equal(("late new pay", "us"), (await GuardsAsync(eu), await GuardsAsync(us)));
        var third = await LockAsync(eu, "pay");
        Assert.InRange(second, first + 1, third - 1);
        Assert.Equal(
            (412, 412, 200),
            (await PutAsync(eu, "pay", first), await PutAsync(us, "pay", second), await PutAsync(eu, "pay", third))
        );
        await eu.WriteAsync("PUT", "/v1/kv/local", "1", $"Raft-Fence: bare;{bare}");
        Assert.Equal(412, await PutAsync(eu, "bare", bare));
        Assert.Equal(201, await PutAsync(eu, "bare", await LockAsync(eu, "bare", guards: false)));
    }

    [Fact]
    public Task Active_site_alone_changes_and_delivers_expiries() => CheckExpiriesAsync(Homes);

    [Fact]
    [Long]
    public Task Active_site_delivers_the_expiries_of_merged_rows() => CheckExpiriesAsync(Merged);

    [Fact]
    public async Task Check_and_failback_undo_no_revocation()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Newest, eu, us);
        await eu.WriteAsync("PUT", "/v1/tokens/web", """{"role":"write"}""");
        await eu.WriteAsync("PUT", "/v1/tokens/app", """{"role":"write"}""");
        await RunAsync(us, $"{FailOver} --create");
        await RevokeWithoutNoticeAsync(us, "web");
        await RevokeWithoutNoticeAsync(us, "app", replaces: true);
        var rotated = Assert.Single(us.RowsOf(SystemTables.Tokens)).Value.ToArray();

        var copy = await us.SendAsync("PUT", "/v1/tokens/web", (await eu.GetAsync("/v1/tables/$tokens/rows/web")).Text);
        Assert.Equal((400, "sha256"), (copy.Status, copy.Field));
        await RunAsync(us, "site check eu --create", ExitCodes.ReplicasDiffer);
        var report = await RunAsync(us, FailBack, ExitCodes.ReplicasDiffer);
        await RunAsync(us, $"{FailBack} --create");

        Assert.Contains("missing  revocation/token/web", report, StringComparison.Ordinal);
        Assert.All(
            [eu, us],
            site => Assert.Equal(rotated, Assert.Single(site.RowsOf(SystemTables.Tokens)).Value.ToArray())
        );
        await RunAsync(us, "site check eu");
    }

    [Theory]
    [Long]
    [InlineData("eu", "us")]
    [InlineData("us", "eu")]
    public async Task Tables_that_two_sites_ensure_at_once_are_united(string first, string second)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await eu.WriteAsync(
            "POST",
            $"{Table}/ensure",
            """{"sites":["eu","us"],"columns":[{"name":"a","type":"number","nullable":true}]}"""
        );
        await us.WriteAsync(
            "POST",
            $"{Table}/ensure",
            $$"""{"sites":["{{first}}","{{second}}"],"columns":[{"name":"b","type":"number","default":7}]}"""
        );
        await eu.SetAsync("e", """{"a":1}""");
        await us.SetAsync("u", """{"b":2}""");

        await LinkAsync(eu, us);

        await us.SeesAsync("e", """{"a":1,"b":7}""");
        await eu.SeesAsync("u", """{"a":null,"b":2}""");
    }

    [Fact]
    [Long]
    public async Task Site_is_unfit_while_its_homes_wait_for_a_lost_site()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us","ap"],"conflicts":"home","home":{"":"us"}}""", eu, us);

        await UntilAsync(async () =>
            (await us.GetAsync("/readyz?sites=true&exclude=store")).Text.Contains(
                "for which it is the home site",
                StringComparison.Ordinal
            )
        );

        Assert.Equal(503, (await us.SendAsync("PUT", $"{Table}/rows/a", "{}", "Raft-Site: here")).Status);
    }

    [Theory, Long]
    [InlineData("b", """{"a":1,"c":null,"b":null}""")]
    [InlineData("dropped", """{"a":1,"c":null}""")]
    public async Task Later_edition_gains_ensured_columns_unless_it_dropped_them(string extra, string expected)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await eu.WriteAsync("POST", $"{Table}/ensure", Definition("dropped"));
        await RunAsync(eu, "table drop-column t dropped");
        await eu.WriteAsync("POST", $"{Table}/ensure", Definition("c"));
        await us.WriteAsync("POST", $"{Table}/ensure", Definition(extra));
        await us.SetAsync("u", """{"a":1}""");

        await LinkAsync(eu, us);

        await eu.SeesAsync("u", expected);
        await us.SeesAsync("u", expected);

        static string Definition(string column) =>
            $$"""
                {"sites":["eu","us"],
                 "columns":[{"name":"a","type":"number"},{"name":"{{column}}","type":"number","nullable":true}]}
                """;
    }

    [Fact, Long]
    public async Task Feed_of_locks_starts_at_a_fence_from_before_any_switch()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Homes, eu, us);
        var fences = new List<long>();
        for (var round = 0; round < 3; round++)
        {
            fences.Add(await LockAsync(eu, $"l{round}"));
            await RunAsync(us, FailOver);
            await RunAsync(us, FailBack);
        }

        foreach (var (round, fence) in fences.Index())
        {
            using var feed = await FeedReader.OpenAsync(eu.Http, $"?table=$locks&from={fence + 1}");
            Assert.Contains($"update $locks/l{round}", (await feed.TakeAsync(1))[0], StringComparison.Ordinal);
        }

        // The node knows the offset of neither of these.
        using var earlier = await FeedReader.OpenAsync(eu.Http, $"?table=$locks&from={fences[1] / 2}");
        using var later = await FeedReader.OpenAsync(eu.Http, $"?table=$locks&from={fences[1] * 2}");
        await LockAsync(eu, "last");
        Assert.Contains("insert $locks/l0", (await earlier.TakeAsync(1))[0], StringComparison.Ordinal);
        Assert.Contains("insert $locks/last", (await later.TakeAsync(1))[0], StringComparison.Ordinal);
    }

    [Theory, Long]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Drill_leaves_a_guard_of_two_homes_where_it_was(bool isAtEu)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Homes, eu, us);
        await LockAsync(isAtEu ? eu : us, "u");

        await RunAsync(us, FailOver);
        Assert.Equal("u", await GuardsAsync(us));
        await RunAsync(us, FailBack);

        Assert.Equal(isAtEu ? ("u", "") : ("", "u"), (await GuardsAsync(eu), await GuardsAsync(us)));
    }

    [Fact, Long]
    public async Task Third_site_brings_the_guards_of_a_lost_site()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await ShareAsync("""{"sites":["eu","us","ap"],"conflicts":"home","home":{"":"eu"}}""", eu, us, ap);
        await SeparateAsync(eu, us);
        Assert.Equal(201, await PutAsync(eu, "pay", await LockAsync(eu, "pay")));
        await ap.SeesAsync("pay", "{}");
        await SeparateAsync(eu, ap);

        await RunAsync(us, $"{FailOver} --force");

        Assert.Equal(412, await PutAsync(us, "pay"));
    }

    [Fact, Long]
    public async Task Relayed_guards_apply_once_their_site_is_forced_out()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await using var sa = await StartAsync("sa");
        await ShareAsync("""{"sites":["eu","us","ap","sa"]}""", eu, us, ap, sa);
        await SeparateAsync(eu, us);
        Assert.Equal(201, await PutAsync(sa, "healthy", await LockAsync(sa, "healthy")));
        await ap.SeesAsync("healthy", "{}");
        await SeparateAsync(sa, us);
        Assert.Equal(201, await PutAsync(eu, "pay", await LockAsync(eu, "pay")));
        await us.SeesAsync("pay", "{}");
        await SeparateAsync(ap, us);
        Assert.Empty(await GuardsAsync(us));

        await RunAsync(us, $"{FailOver} --force");

        Assert.Equal(("pay", 412), (await GuardsAsync(us), await PutAsync(us, "pay")));
    }

    [Fact, Long]
    public async Task Guards_and_their_drops_follow_the_rows_over_two_relays()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await using var sa = await StartAsync("sa");
        await ShareAsync("""{"sites":["eu","us","ap","sa"]}""", eu, us, ap, sa);
        await LockAsync(eu, "old");
        await us.WhenRowsAsync(
            "us has the offer of eu",
            () => us.RowsOf(SystemTables.Sites).Any(static row => row.Key.Span.SequenceEqual("$offer/eu"u8))
        );
        await SeparateAsync(eu, us);
        await SeparateAsync(eu, sa);
        await SeparateAsync(ap, us);
        await eu.WriteAsync("DELETE", "/v1/locks/old?force=true&guard=drop");
        Assert.Equal(201, await PutAsync(eu, "pay", await LockAsync(eu, "pay")));
        await us.SeesAsync("pay", "{}");

        await RunAsync(us, $"{FailOver} --force");

        Assert.Equal((201, 412), (await PutAsync(us, "old"), await PutAsync(us, "pay")));
    }

    [Fact, Long]
    public async Task Guard_is_dropped_if_that_news_arrives_during_the_failover()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Newest, eu, us);
        await LockAsync(us, "both");
        await LockAsync(eu, "both");
        Assert.Equal(201, await PutAsync(eu, "old", await LockAsync(eu, "old")));
        await us.SeesAsync("old", "{}");
        await SeparateAsync(eu, us);
        await eu.WriteAsync("DELETE", "/v1/locks/old?force=true&guard=drop");
        await eu.WriteAsync("DELETE", "/v1/locks/both?force=true&guard=drop");
        var moving = new KnownFailovers([new("eu", "us", Turn: 1, FailoverPhase.Stopping, IsForced: false)], []);
        await ProposeAsync(us, moving.ToConditionalWrite().Then[0]);
        Assert.Equal("both old", await GuardsAsync(us));

        await LinkAsync(eu, us);

        await UntilAsync(async () => await GuardsAsync(us) == "both");
    }

    [Fact, Long]
    public async Task Commands_name_the_leases_and_guards_that_do_not_move()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Homes, eu, us);
        await eu.SetAsync("job?ttl=1h", "{}");
        Assert.DoesNotContain("lease", await RunAsync(us, "site check eu"), StringComparison.Ordinal);
        await eu.SetAsync($"worker?lease={await LockAsync(eu, "pay")}", "{}");
        await eu.SendAsync("POST", "/v3/lease/grant", """{"ID":7000,"TTL":3600}""");
        await us.SendAsync("POST", "/v3/lease/grant", """{"ID":7000,"TTL":3600}""");

        var report = await RunAsync(us, "site check eu");

        Assert.Contains("note     leases/t", report, StringComparison.Ordinal);
        Assert.Contains("note     lease/7000", report, StringComparison.Ordinal);
        var move = await RunAsync(eu, "table home t p=us", ExitCodes.Rejected);
        Assert.Contains("the lock pay does not guard", move, StringComparison.Ordinal);

        Assert.DoesNotContain("too many to check", report, StringComparison.Ordinal);
        await Parallel.ForAsync(
            0,
            1000,
            async (index, _) => await eu.WriteAsync("PUT", $"/v1/kv/{index}?lease=7000", "1")
        );
        await eu.SetAsync("unlisted?lease=7000", "{}");
        Assert.Contains("too many to check", await RunAsync(us, "site check eu"), StringComparison.Ordinal);
    }

    [Theory, Long]
    [InlineData("--no-check")]
    [InlineData("--force")]
    public async Task Failover_ignores_outdated_relayed_guards(string option)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await ShareAsync("""{"sites":["eu","us","ap"]}""", eu, us, ap);
        Assert.Equal(201, await PutAsync(eu, "old", await LockAsync(eu, "old")));
        await ap.SeesAsync("old", "{}");
        await SeparateAsync(eu, ap);
        await eu.WriteAsync("DELETE", "/v1/locks/old?force=true&guard=drop");
        await eu.SetAsync("e", "{}");
        await ap.SetAsync("a", "{}");
        await us.SeesAsync("e", "{}");
        await us.SeesAsync("a", "{}");

        await RunAsync(us, $"{FailOver} {option}");

        Assert.Empty(await GuardsAsync(us));
    }

    [Fact, Long]
    public async Task Forced_failover_ignores_relayed_guards_of_a_replaced_cluster()
    {
        await using var lost = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var ap = await StartAsync("ap");
        await ShareAsync("""{"sites":["eu","us","ap"]}""", lost, us, ap);
        await LockAsync(lost, "old");
        await MeetAsync(lost, ap);
        await MeetAsync(ap, us);
        await SeparateAsync(lost, us);
        await SeparateAsync(lost, ap);
        await using var eu = await StartAsync("eu");
        await eu.WriteAsync("PUT", Table, """{"sites":["eu","us","ap"]}""");
        await LockAsync(eu, "new");
        await RunAsync(us, "site remove eu");
        await LinkAsync(eu, us);
        await us.WhenRowsAsync(
            "us has the new offer",
            () => us.RowsOf(SystemTables.Sites).Any(static row => row.Value.Span.IndexOf("\"new\""u8) >= 0)
        );
        await SeparateAsync(eu, us);

        await RunAsync(us, $"{FailOver} --force");

        Assert.Equal("new", await GuardsAsync(us));
    }

    [Fact, Long]
    public async Task Check_names_the_guards_that_stay_and_the_longest_offer_moves()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Newest, eu, us);
        await eu.WriteAsync("PUT", "/v1/locks/local?ttl=1h&guard=a");

        // Each guard counts as 1 KiB, and takes six in JSON.
        var prefix = Uri.EscapeDataString(new string('\u0001', 1021));
        for (var index = 0; index <= 64; index++)
        {
            await eu.WriteAsync("PUT", $"/v1/locks/e{index:00}?ttl=1h&guard-table=t&guard={prefix}");
            await us.WriteAsync("PUT", $"/v1/locks/u{index:00}?ttl=1h&guard-table=t&guard={prefix}");
        }

        var report = await RunAsync(us, "site check eu", ExitCodes.ReplicasDiffer);
        await RunAsync(us, $"{FailOver} --ignore lock/e64");

        Assert.Contains("note     lock/local", report, StringComparison.Ordinal);
        Assert.Equal(65 + 64, us.RowsOf(SystemTables.Locks).Count);
        await RunAsync(us, $"{FailBack} --no-check");
        await MeetAsync(eu, us);
    }

    [Fact, Long]
    public async Task Standby_changes_no_row_through_etcd_or_a_release()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Newest, eu, us);
        var held = await LockAsync(eu, "bare", guards: false);
        await eu.SetAsync("job?ttl=1h", "{}");
        await eu.SetAsync($"worker?lease={held}", "{}");
        await RunAsync(us, FailOver);
        var etcd = new EtcdClient(eu);

        var release = await eu.SendAsync("DELETE", $"/v1/locks/bare?fence={held}");
        var revocation = await etcd.FailAsync("Lease/LeaseRevoke", new LeaseRevokeRequest { ID = held });
        await using var renewals = await etcd.OpenAsync("Lease/LeaseKeepAlive");
        await renewals.SendAsync(new LeaseKeepAliveRequest { ID = eu.RowsOf()[0].Lease });

        Assert.Equal("not-home", release.Code);
        Assert.Equal(409, (await eu.SendAsync("DELETE", "/v1/locks/bare?owner=another")).Status);
        Assert.Contains("is a standby", revocation.Text, StringComparison.Ordinal);
        Assert.Equal(revocation, await renewals.EndAsync());
        Assert.Equal(2, eu.RowsOf().Count);
    }

    [Fact, Long]
    public async Task Site_stays_unfit_after_an_election_during_its_first_copy()
    {
        const string Fit = "/readyz?sites=true&exclude=store";
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var proxy = PageProxy.OfHeads(eu);
        await eu.WriteAsync("PUT", Table, Newest);
        var value = $$"""{"text":"{{new string('x', 1_000_000)}}"}""";
        for (var index = 0; index < 40; index++)
        {
            await eu.SetAsync($"{index}", value);
        }

        // Only the first chunk of the copy gets through.
        us.Consensus.Answer = entry =>
            entry.Length > value.Length && us.RowsOf().Count > 0 ? new Proposal.Overloaded() : null;
        await LinkAsync(eu, us);
        await us.WhenRowsAsync("the copy has begun", () => us.RowsOf().Count > 0);
        await SeparateAsync(eu, us);

        us.Consensus.Lead();
        await us.WriteAsync("PUT", "/v1/sites/eu", proxy.Urls);
        await SaysAsync(us, eu, "the connection broke");

        await UntilAsync(async () =>
            (await us.GetAsync(Fit)).Text.Contains("copying tables", StringComparison.Ordinal)
        );
        us.Consensus.Answer = null;
        await LinkAsync(eu, us);
        await UntilAsync(async () => us.RowsOf().Count == 40 && (await us.GetAsync(Fit)).Status == 200);
    }

    private static async Task CheckExpiriesAsync(string table)
    {
        const string Deletes = """{"table":"t","on":["delete"],"order":"total"}""";
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(table, eu, us);
        await eu.WriteAsync("PUT", "/v1/subscriptions/due", Deletes);
        await eu.WriteAsync("PUT", "/v1/subscriptions/local", Deletes);
        await eu.SetAsync("job?ttl=1h", "{}");
        await RunAsync(us, $"{FailOver} --create --ignore subscription/local");

        var lease = $"/v1/leases/{eu.RowsOf()[0].Lease}";
        Assert.Equal("not-home", (await eu.SendAsync("PUT", lease)).Code);
        Assert.Equal("not-home", (await eu.SendAsync("DELETE", lease)).Code);
        await us.WriteAsync("DELETE", $"/v1/leases/{us.RowsOf()[0].Lease}");
        await eu.SeesAsync("job", null);
        await RunAsync(us, FailBack);
        await eu.SetAsync("later", "{}");
        await eu.SetAsync("later", null);

        Assert.Equal(
            ("job", "later", "job"),
            (await TakeAsync(us, "due"), await TakeAsync(eu, "due"), await TakeAsync(eu, "local"))
        );
    }

    private static async Task<string?> TakeAsync(TestNode site, string subscription) =>
        (await site.SendAsync("POST", $"/v1/subscriptions/{subscription}/take?wait=60s"))
            .Json.GetProperty("events")[0]
            .GetProperty("key")
            .GetString();

    /// <summary>Acquires the lock for the row of its name, and returns its fence, which is its lease too.</summary>
    private static async Task<long> LockAsync(TestNode site, string name, bool guards = true)
    {
        var grant = await site.SendAsync(
            "PUT",
            $"/v1/locks/{name}?ttl=1h{(guards ? $"&guard-table=t&guard={name}" : "")}"
        );
        Assert.True(grant.Status == 200, grant.Text);
        return grant.Json.GetProperty("fence").GetInt64();
    }

    private static async Task<int> PutAsync(TestNode site, string name, long? fence = null) =>
        (
            await site.SendAsync(
                "PUT",
                $"{Table}/rows/{name}",
                "{}",
                fence is null ? ["Raft-Wait: 60s"] : ["Raft-Wait: 60s", $"Raft-Fence: {name};{fence}"]
            )
        ).Status;

    private static async Task<string> GuardsAsync(TestNode site) =>
        string.Join(
            ' ',
            (await site.GetAsync("/v1/locks"))
                .Json.GetProperty("items")
                .EnumerateArray()
                .SelectMany(static one => one.GetProperty("guard").EnumerateArray())
                .Select(static guard => guard.GetProperty("prefix").GetString())
        );
}
