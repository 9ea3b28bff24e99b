using System.Text;
using RaftCluster.Node.Features.Leaderless;

namespace RaftCluster.Tests.Node.Features.Leaderless;

public sealed class StandInTests
{
    private static readonly RowOptions _sloppy = new(W: 2, R: 2, Sloppy: true);

    [Fact]
    public async Task Stand_ins_count_for_sloppy_requests_and_hand_rows_back()
    {
        await using var cluster = await TestPlacement.StartAsync(5, 5);
        var key = cluster.KeyApartFrom(1);
        var holders = cluster.HoldersOf(key);
        var other = cluster.Members.Except(holders).Last();
        Array.ForEach(holders, node => node.IsAway = true);

        Assert.IsType<RowOutcome.TooFewReplicas>(await cluster[1].GetAsync(key, _sloppy));
        Assert.IsType<RowOutcome.TooFewReplicas>(await cluster[1].PutAsync(key, "0"));
        var written = Assert.IsType<RowOutcome.Written>(await cluster[1].PutAsync(key, "1", _sloppy));
        Assert.Equal((new ReplicaCount(2, 3) { StandIns = 2 }, false), (written.Replicas, written.HadFullQuorums));
        Assert.Equal("1", await other.ValueAsync(key, _sloppy));
        Assert.IsType<RowOutcome.TooFewReplicas>(await other.GetAsync(key, new RowOptions(R: 1)));

        // A restart loses the hints, and not the rows.
        await cluster[1].StopAsync();
        await other.StopAsync();
        cluster[1].Begin();
        other.Begin();
        holders[0].IsAway = false;
        await holders[0].HasAsync(key, "1");
        Assert.Contains(other, cluster.Having(key));
        Array.ForEach(holders, node => node.IsAway = false);
        await Eventually.HoldsAsync(
            "only the holders have it",
            () => cluster.Having(key).ToHashSet().SetEquals(holders)
        );
    }

    [Fact]
    public async Task A_stray_keeps_a_tombstone_from_being_forgotten()
    {
        await using var cluster = await TestPlacement.StartAsync(4, 4);
        var (key, all) = (cluster.KeyApartFrom(4), new RowOptions(W: RowOptions.All));
        await cluster[1].PutAsync(key, "1", all);
        var old = cluster[1]
            .Node.Local.Open()
            .Find(Partitions.StorageKeyOf(cluster[1].Table, Encoding.UTF8.GetBytes(key)));
        await cluster[1].DeleteAsync(key, terms: all);
        await cluster.SweepAsync(1);
        await cluster.PlantAsync(cluster[4], key, old);
        await cluster.SweepAsync(1);

        Assert.Subset(cluster.Having(key).ToHashSet(), cluster.HoldersOf(key).ToHashSet());
        await cluster[1]
            .SweepUntilAsync(
                () => cluster.SweepAsync(1),
                async () =>
                {
                    Assert.Null(await cluster[2].ValueAsync(key));
                    return cluster.Having(key).Length == 0;
                }
            );
    }

    [Fact]
    public async Task A_node_that_has_handed_a_row_over_replaces_no_version_unread()
    {
        await using var cluster = await TestPlacement.StartAsync(4, 4, conflicts: "record");
        var key = cluster.KeyApartFrom(4);
        await cluster[4].PutAsync(key, "1", new RowOptions(W: RowOptions.All));
        await cluster.SettleAsync();
        cluster[4].IsAway = true;
        Assert.IsType<RowOutcome.Written>(await cluster[4].PutAsync(key, "2", _sloppy));
        cluster[4].IsAway = false;
        await cluster.SettleAsync();

        var found = Assert.IsType<RowOutcome.Found>(await cluster[1].GetAsync(key));
        Assert.Equal(["2", "1"], found.Versions.Select(version => Encoding.UTF8.GetString(version.Value.Span)));
        var open = await cluster[4]
            .Node.Admin.FindConflictsAsync(
                cluster[4].Table,
                default,
                10,
                1 << 20,
                TestContext.Current.CancellationToken
            );
        Assert.Equal(key, Encoding.UTF8.GetString(Assert.Single(open).Key));
    }
}
