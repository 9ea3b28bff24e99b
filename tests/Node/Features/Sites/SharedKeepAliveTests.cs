using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Leases;
using RaftCluster.Node.Features.Sites;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Sites;
using RaftCluster.Tests.Node.Features.Leaderless;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Each site has one lease for the shared rows of a put. A keep-alive at any site renews them all.</summary>
public sealed class SharedKeepAliveTests
{
    private const long Second = 1_000_000;

    [Theory]
    [InlineData("newest")]
    [InlineData("record")]
    [InlineData("merge")]
    public async Task Keep_alive_at_any_site_grants_the_written_ttl_and_keeps_ids(string rule)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync($$"""{"sites":["eu","us"],"conflicts":"{{rule}}"}""", eu, us);
        await CutAsync(eu, us);
        await eu.SetAsync("k?ttl=1h", "{}");
        Advance(us, 40 * Second);
        await LinkAsync(eu, us);
        await us.SeesAsync("k", "{}");
        var (atEu, atUs) = (LeaseOf(eu), LeaseOf(us));
        Assert.True(us.Services.Leases.Peek(atUs.Id) < TimeSpan.FromSeconds(3600 - 39));

        var kept = await us.SendAsync("PUT", $"/v1/leases/{atUs.Id}");
        await MeetAsync(eu, us);

        Assert.Equal("1h", kept.Json.GetProperty("ttl").GetString());
        var renewed = LeaseOf(us).Expiry;
        Assert.Equal(atEu.Expiry with { Deadline = renewed.Deadline }, renewed);
        Assert.True(renewed.Deadline >= atEu.Expiry.Deadline + (39 * Second));
        Assert.Equal(((atEu.Id, renewed), atUs.Id), (LeaseOf(eu), LeaseOf(us).Id));
        await eu.WriteAsync("PUT", $"/v1/leases/{atEu.Id}");
    }

    [Theory, Long]
    [InlineData("newest", false)]
    [InlineData("newest", true)]
    [InlineData("prompt", false)]
    [InlineData("merge", false)]
    [InlineData("merge", true)]
    public async Task Keep_alive_counts_for_a_concurrent_patch(string rule, bool hasExpired)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync($$"""{"sites":["eu","us"],"conflicts":"{{rule}}"}""", eu, us);
        await eu.SetAsync("k?ttl=1h", "{}");
        await us.SeesAsync("k", "{}");
        await CutAsync(eu, us);
        await us.WriteAsync("PATCH", $"{Table}/rows/k", """{"n":1}""", "Content-Type: application/merge-patch+json");
        await (hasExpired ? us.WriteAsync("DELETE", $"/v1/leases/{LeaseOf(us).Id}") : Task.CompletedTask);
        await eu.WriteAsync("PUT", $"/v1/leases/{LeaseOf(eu).Id}");
        var renewed = LeaseOf(eu);

        await LinkAsync(eu, us);
        await MeetAsync(eu, us);

        Assert.Equal((renewed, renewed.Expiry), (LeaseOf(eu), LeaseOf(us).Expiry));
        await eu.SeesAsync("k", """{"n":1}""");
        await us.SeesAsync("k", """{"n":1}""");
    }

    [Fact]
    public async Task Keep_alive_renews_an_open_version_of_the_same_lease()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"],"conflicts":"record"}""", eu, us);
        await eu.SetAsync("k?ttl=1h", "{}");
        await us.SeesAsync("k", "{}");
        await CutAsync(eu, us);
        await eu.WriteAsync("PATCH", $"{Table}/rows/k", """{"n":1}""", "Content-Type: application/merge-patch+json");
        await us.WriteAsync("PATCH", $"{Table}/rows/k", """{"n":2}""", "Content-Type: application/merge-patch+json");
        await LinkAsync(eu, us);
        await MeetAsync(eu, us);

        await eu.WriteAsync("PUT", $"/v1/leases/{LeaseOf(eu).Id}");

        Assert.Equal(2, (await eu.ConflictsAsync()).Length);
        Assert.All(
            eu.RowsOf(SystemTables.Leases),
            lease => Assert.Equal(LeaseOf(eu).Expiry, ExpiryLeases.StoredExpiry(0, LeaseRecord.Read(lease.Value.Span)))
        );
    }

    [Fact]
    public async Task Puts_of_one_moment_keep_their_own_leases_at_another_site()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        var (clock, moment) = (eu.Consensus.EntryTime!, eu.Consensus.EntryTime!() + 1000);
        eu.Consensus.EntryTime = () => moment;
        await eu.SetAsync("k?ttl=1h", "{}");
        await eu.SetAsync("other?ttl=1h", "{}");
        eu.Consensus.EntryTime = clock;
        await us.SeesAsync("other", "{}");
        Assert.Equal(LeaseOf(us).Expiry.Deadline, LeaseOf(us, "other").Expiry.Deadline);

        await us.WriteAsync("DELETE", $"/v1/leases/{LeaseOf(us).Id}");

        await eu.SeesAsync("k", null);
        Assert.Equal((1, 1), (eu.RowsOf().Count, us.RowsOf().Count));
    }

    [Fact]
    public async Task End_that_was_proposed_before_a_renewal_came_ends_nothing()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        await eu.SetAsync("k?ttl=1h", "{}");
        await us.SeesAsync("k", "{}");
        var due = new DueLease(LeaseOf(eu).Id, Assert.Single(eu.RowsOf(SystemTables.Leases)).Created);
        await us.WriteAsync("PUT", $"/v1/leases/{LeaseOf(us).Id}");
        await MeetAsync(eu, us);

        var end = EntryCodec.EncodeTransaction(Transaction.Of(DueLease.End([due], eu.Consensus.LedTerm)));
        await eu.Consensus.ProposeAsync(end, Durability.Quorum, TestContext.Current.CancellationToken);

        Assert.Equal(due.Id, LeaseOf(eu).Id);
    }

    [Fact]
    public async Task Write_tells_no_past_deadline_of_a_lease_kept_outside_the_log()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        await eu.WriteAsync("PUT", "/v1/kv/own?ttl=1h", "1");
        Advance(eu, 7200 * Second);
        await eu.SetAsync($"k?lease={Assert.Single(eu.RowsOf("kv")).Lease}", "{}");

        Assert.True(SharedRecord.Read(Assert.Single(eu.RowsOf(SystemTables.Versions)).Value).Expiries.IsEmpty);
    }

    [Theory]
    [InlineData("newest")]
    [InlineData("merge")]
    public async Task Patch_between_a_deadline_and_the_end_of_its_lease_keeps_it(string rule)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync($$"""{"sites":["eu","us"],"conflicts":"{{rule}}"}""", eu, us);
        await eu.SetAsync("k?ttl=1h", """{"n":1}""");
        await us.SeesAsync("k", """{"n":1}""");
        await CutAsync(eu, us);
        var expiry = ExpiryOfRow();

        Advance(eu, 7200 * Second);
        await eu.WriteAsync("PATCH", $"{Table}/rows/k", """{"n":2}""", "Content-Type: application/merge-patch+json");

        Assert.Equal((false, expiry), (expiry.IsNever, ExpiryOfRow()));

        Expiry ExpiryOfRow()
        {
            var record = SharedRecord.Read(Assert.Single(eu.RowsOf(SystemTables.Versions)).Value);
            return record.Expiries.OfRow(record.Versions);
        }
    }

    [Theory]
    [InlineData("newest", true)]
    [InlineData("merge", true)]
    [InlineData("newest", false)]
    public async Task Row_kept_alive_outside_the_log_outlives_its_first_deadline(string rule, bool isDue)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await eu.WriteAsync("PUT", Table, "{}");
        await eu.SetAsync("k?ttl=1h", """{"n":1}""");
        await ShareAsync($$"""{"sites":["eu","us"],"conflicts":"{{rule}}"}""", eu, us);
        // This keep-alive is not in the log, as those from before the sharing.
        await eu.Leases.KeepAliveAsync(LeaseOf(eu).Id, TestContext.Current.CancellationToken);
        await CutAsync(eu, us);
        await us.WriteAsync("DELETE", $"/v1/leases/{LeaseOf(us).Id}");
        await us.SetAsync("behind", "{}");

        eu.Consensus.Clock = new ShiftedTime { Ahead = TimeSpan.FromHours(isDue ? 1 : 0) };
        await LinkAsync(eu, us);
        await eu.SeesAsync("behind", "{}");
        eu.Consensus.Clock = eu.Time;
        await MeetAsync(eu, us);

        await eu.SeesAsync("k", isDue ? """{"n":1}""" : null);
        await us.SeesAsync("k", isDue ? """{"n":1}""" : null);
    }

    [Theory]
    [InlineData("newest", 0)]
    [InlineData("merge", 4)]
    public async Task Keep_alive_counts_the_merged_rows_that_it_writes_against_the_disk(string rule, int times)
    {
        const int Length = 100_000;
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync($$"""{"sites":["eu","us"],"conflicts":"{{rule}}"}""", eu, us);
        await eu.SetAsync("k?ttl=1h", $$"""{"text":"{{new string('x', Length)}}"}""");
        var renewal = SharedLeases.RenewalOf(eu.Store, eu.Services.Definitions, LeaseOf(eu).Id);
        using var rows = eu.Store.Read();
        var cost = new EntryCost(rows, long.MaxValue);
        cost.Add(EntryReader.ReadStandalone(renewal));

        Assert.Equal(times, cost.Bytes / Length);
    }

    [Theory]
    [InlineData(true, 1)]
    [InlineData(false, 0)]
    public async Task Clearing_counts_against_the_disk_only_in_a_shared_table(bool isShared, int times)
    {
        const int Length = 100_000;
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        await eu.SetAsync("k", $$"""{"text":"{{new string('x', Length)}}"}""");
        await eu.PutAsync("k", new string('x', Length));
        var clearing = new Clearing(Transaction.Of(), isShared ? "t" : "kv", KeyRange.All, default);
        using var rows = eu.Store.Read();
        var cost = new EntryCost(rows, long.MaxValue);

        cost.Add(EntryReader.ReadStandalone(EntryCodec.EncodeTransaction(clearing)));

        Assert.Equal(times, cost.Bytes / Length);
    }

    [Theory]
    [InlineData("newest")]
    [InlineData("merge")]
    public async Task Keep_alive_before_the_sharing_moves_the_deadline_at_other_sites(string rule)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await eu.WriteAsync("PUT", Table, "{}");
        await eu.SetAsync("k?ttl=1h", """{"n":1}""");
        var (id, first) = LeaseOf(eu);
        Advance(eu, 1_000_000);
        await eu.WriteAsync("PUT", $"/v1/leases/{id}");

        await ShareAsync($$"""{"sites":["eu","us"],"conflicts":"{{rule}}"}""", eu, us);
        await MeetAsync(eu, us);

        Assert.True(LeaseOf(us).Expiry.Deadline >= first.Deadline + 1_000_000);
    }

    [Theory, Long]
    [InlineData(true, 0, true)]
    [InlineData(false, 0, false)]
    [InlineData(true, 2, false)] // The other sites would have ended the row long ago.
    public async Task Sharing_renews_a_row_that_an_earlier_leader_may_have_kept_alive(
        bool elects,
        int hoursLater,
        bool isRenewed
    )
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await eu.WriteAsync("PUT", "/v1/tables/other", """{"sites":["eu","us"]}""");
        await LinkAsync(eu, us);
        await PartAsync(eu, us);
        await eu.WriteAsync("PUT", Table, "{}");
        await eu.SetAsync("k?ttl=1h", "{}");
        var first = LeaseOf(eu).Expiry.Deadline;
        if (elects)
        {
            eu.Consensus.Lead();
        }

        await eu.WriteAsync("PUT", Table, """{"sites":["eu","us"]}""");
        eu.Consensus.Clock = new ShiftedTime { Ahead = TimeSpan.FromHours(hoursLater) };
        us.Consensus.Clock = eu.Consensus.Clock;
        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);

        Assert.Equal(isRenewed, LeaseOf(eu).Expiry.Deadline > first);
    }

    /// <summary>Gives a site's entries later times. Its timers do not notice.</summary>
    private static void Advance(TestNode site, long microseconds)
    {
        var clock = site.Consensus.EntryTime!;
        site.Consensus.EntryTime = () => clock() + microseconds;
    }

    private static (long Id, Expiry Expiry) LeaseOf(TestNode site, string key = "k")
    {
        using var rows = site.Store.Read();
        var id = rows.Get("t", System.Text.Encoding.UTF8.GetBytes(key), rows.Position.Revision)!.Lease;
        var lease = rows.Get(SystemTables.Leases, LeaseRecord.KeyOf(id), rows.Position.Revision)!;
        return (id, ExpiryLeases.StoredExpiry(id, LeaseRecord.Read(lease.Value.Span)));
    }
}
