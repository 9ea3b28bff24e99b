using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>The background jobs skip tables that are at rest, and still notice every reason to work.</summary>
public sealed class ManyTablesTests
{
    private const int Tables = 20;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact, Long]
    public async Task The_leaders_poll_of_an_idle_member_names_one_table()
    {
        await using var cluster = await TestPlacement.StartAsync(3, 3);
        cluster.AddTables(Tables);

        await WaitForIdlePollsAsync(cluster[2]);
    }

    [Fact, Long]
    public async Task A_table_at_rest_is_compared_again_after_the_interval()
    {
        await using var cluster = await TestPlacement.StartAsync(3, 3);
        cluster.AddTables(Tables);
        await WaitForIdlePollsAsync(cluster[2]);

        var key = await PlantAsync(cluster, cluster[2], cluster[2].Node.Tables.Placed[^1]);

        // The clock moves in each attempt, because a first comparison may still be running.
        await Eventually.HoldsAsync(
            "all owners have the row",
            () =>
            {
                cluster[2].Time.Passed += TimeSpan.FromHours(1);
                return Task.FromResult(cluster.Members.All(node => Has(node, key)));
            }
        );
    }

    [Fact, Long]
    public async Task A_hinted_row_in_a_table_at_rest_is_delivered()
    {
        await using var cluster = await TestPlacement.StartAsync(4, 4);
        cluster.AddTables(Tables);
        await WaitForIdlePollsAsync(cluster[4]);

        var key = await PlantAsync(cluster, cluster[4], cluster[4].Node.Tables.Placed[^1], cluster.KeyApartFrom(4));
        await Eventually.HoldsAsync("the hinted row is gone", () => !Has(cluster[4], key));

        Assert.Equal([true, true, true, false], cluster.Members.Select(node => Has(node, key)));
    }

    [Fact, Long]
    public async Task Moves_that_wait_for_an_absent_owner_start_when_it_returns()
    {
        await using var cluster = await TestPlacement.StartAsync(4, 3);
        cluster.AddTables(Tables);
        var keys = await Task.WhenAll(
            cluster[2].Node.Tables.Placed.Select(table => PlantAsync(cluster, cluster[2], table))
        );
        cluster[3].IsAway = true;
        await cluster[1].Node.Placement.PollMembersAsync(TimeSpan.MaxValue, Cancellation);
        cluster.SetMembers(1, 2, 3, 4);
        await cluster[1].Node.Placement.SetAsync("n2", zone: null, weight: 0, Cancellation);
        await WaitForIdlePollsAsync(cluster[4]);

        cluster[3].IsAway = false;
        await cluster.DrainAsync("n2");

        Assert.All(keys, key => Assert.Equal((false, true), (Has(cluster[2], key), Has(cluster[4], key))));
    }

    [Theory, Long]
    [InlineData(2_500, 1)]
    [InlineData(60, 70_000)]
    public async Task A_move_misses_no_row_where_a_page_ends_within_a_partition(int rows, int length)
    {
        await using var cluster = await TestPlacement.StartAsync(4, 3);
        var table = cluster[3].Table;
        await cluster[3].PutAsync("model", $"\"{new string('x', length)}\"", new RowOptions(W: RowOptions.All));
        var record = cluster[3].Node.Local.Open().Find(Partitions.StorageKeyOf(table, "model"u8));
        string[] keys = [.. Enumerable.Range(0, rows).Select(at => $"k{at}")];

        // Without repairs, only the move can bring the rows that one owner has to the new one.
        (cluster[1].SendsRepairs, cluster[2].SendsRepairs, cluster[3].SendsRepairs) = (false, false, false);
        await Task.WhenAll(keys.Select(key => cluster.PlantAsync(cluster[3], key, record)));
        await cluster.BeginMovesAsync(members: 4, from: [3]);
        await cluster.EndMovesAsync();

        Assert.All(keys, key => Assert.Contains(cluster[4], cluster.Having(key)));
    }

    /// <summary>Waits until a node gets three polls in a row, each for its disk and one layout.</summary>
    private static async Task WaitForIdlePollsAsync(TestHolder node)
    {
        var inRow = 0;
        node.Arriving = (channel, frame) =>
        {
            if (channel == PeerChannel.CopyReads)
            {
                var (_, requests) = ReplicaFrames.DecodeRequests(frame);
                var isIdlePoll = requests is [{ Kind: ReplicaRequestKind.Disk }, { Kind: ReplicaRequestKind.Layout }];
                Volatile.Write(ref inRow, isIdlePoll ? inRow + 1 : 0);
            }

            return Task.CompletedTask;
        };
        await Eventually.HoldsAsync("the polls name one table each", () => Volatile.Read(ref inRow) >= 3);
    }

    /// <summary>Puts a row of a table on one disk, and returns its storage key.</summary>
    private static async Task<byte[]> PlantAsync(TestPlacement cluster, TestHolder node, Table table, string key = "k")
    {
        var owner = cluster.HoldersOf("model")[0];
        await Eventually.HoldsAsync(
            "a record is written",
            async () => await owner.PutAsync("model", "1", new RowOptions(W: RowOptions.All)) is RowOutcome.Written
        );
        var record = owner.Node.Local.Open().Find(Partitions.StorageKeyOf(owner.Table, "model"u8));
        var storageKey = Partitions.StorageKeyOf(table, Encoding.UTF8.GetBytes(key));
        var replica = await node.Node.Local.OpenAsync(table.Created);
        await replica.ApplyAsync([new ReplicaWrite(storageKey, kept => ReplicaRecord.Merge(kept, record))]);
        return storageKey;
    }

    private static bool Has(TestHolder node, byte[] storageKey) => !node.Node.Local.Open().Find(storageKey).IsEmpty;
}
