using RaftCluster.Node.Features.Sites;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>The sweep frees the tombstones of <c>merge</c> tables too, and a metric counts the rest.</summary>
public sealed class MergedTombstoneTests
{
    private const string Counters = """
        {"sites":["eu","us"],"conflicts":"merge","columns":[{"name":"n","type":"number","merge":"sum","default":0}]}
        """;

    [Fact, Long]
    public async Task Tombstones_are_counted_during_a_partition_and_freed_after_it()
    {
        await using var eu = await StartAsync("eu", SweepOften);
        await using var us = await StartAsync("us", SweepOften);
        await ShareAsync(Counters, eu, us);
        await PartAsync(eu, us);
        await eu.SetAsync("expired?ttl=1h", """{"n":1}""");
        await eu.WriteAsync("DELETE", $"/v1/leases/{eu.RowsOf()[0].Lease}");
        await eu.SetAsync("deleted", """{"n":2}""");
        await eu.SetAsync("deleted", null);
        await eu.SetAsync("stays", """{"n":3}""");
        await CountsAsync(eu, 2);

        await LinkAsync(eu, us);
        await us.SeesAsync("stays", """{"n":3}""");
        await us.SetAsync("stays", """{"n":4}""");

        await CountsAsync(eu, 0);
        await TestNode.WhenRowsAsync("one record is left", [eu, us], () => (RecordsOf(eu), RecordsOf(us)) == (1, 1));
    }

    [Fact, Long]
    public async Task New_counter_under_a_new_origin_replaces_the_other_sites_tombstone()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us", SweepOften);
        await ShareAsync(Counters, eu, us);
        await eu.SetAsync("k", """{"n":5}""");
        await us.SeesAsync("k", """{"n":5}""");
        await us.SetAsync("k", null);
        await us.WhenRowsAsync("the tombstone is forgotten", () => RecordsOf(us) == 0);

        var own = OwnOf(us);
        await ProposeAsync(us, (own with { Origin = own.Id + 1, UsualOrigin = own.Id + 1 }).ToPut());
        await us.SetAsync("k", """{"n":2}""");
        await eu.SeesAsync("k", """{"n":2}""");
        await eu.SetAsync("k", """{"n":3}""");

        await us.SeesAsync("k", """{"n":3}""");
        Assert.Empty(await eu.ConflictsAsync());
    }

    [Fact]
    public async Task Count_rests_nine_times_as_long_as_it_has_read()
    {
        await using var eu = await StartAsync("eu");
        await eu.WriteAsync("PUT", Table, """{"sites":["eu","us"],"conflicts":"merge"}""");
        await eu.SetAsync("large", $$"""{"text":"{{new string('x', 400_000)}}"}""");
        await eu.SetAsync("k", "{}");
        var count = new TombstoneCount(eu.Store);
        count.Step();
        await eu.SetAsync("k", null);

        var steps = 0;
        for (; count.Value == 0 && steps < 100; steps++)
        {
            count.Step();
        }

        Assert.Equal((4, 1), (steps, count.Value));
    }

    private static NodeOptions SweepOften(NodeOptions options) =>
        options with
        {
            SiteBacklog = TimeSpan.FromMinutes(2),
        };

    private static Task CountsAsync(TestNode site, int count) =>
        UntilAsync(async () =>
            (await site.GetAsync("/metrics")).Text.Contains(
                $"raftcluster_site_tombstones {count}\n",
                StringComparison.Ordinal
            )
        );

    private static SharedRecord RecordOf(TestNode site)
    {
        using var rows = site.Store.Read();
        return SharedRows.Read(rows, "t", "k"u8.ToArray(), rows.Position.Revision, baseOrigin: 1);
    }

    private static int RecordsOf(TestNode site)
    {
        using var rows = site.Store.Read();
        return rows.Range(SystemTables.Versions, SharedRows.KeysOf("t"), rows.Position.Revision).Count();
    }
}
