using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Features.Leaderless;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>
/// The worst order of events for each rule of a move. Repairs are held back, since they would hide a broken rule.
/// </summary>
public sealed class MoveSafetyTests
{
    private static readonly RowOptions _all = new(W: RowOptions.All, R: RowOptions.All);
    private static readonly string[] _keys = [.. Enumerable.Range(0, 24).Select(at => $"k{at:00}")];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_new_holder_gets_the_writes_that_one_old_holder_alone_has()
    {
        await using var cluster = await TestPlacement.StartAsync(4, 3);
        await PlantOnlyOnAsync(cluster, 3);

        await cluster.BeginMovesAsync(members: 4, from: [3]);
        await cluster.EndMovesAsync();

        Assert.All(_keys, key => Assert.Contains(cluster[4], cluster.Having(key)));
    }

    [Fact]
    public async Task The_holder_that_stays_when_n_falls_gets_what_a_majority_had()
    {
        await using var cluster = await TestPlacement.StartAsync(3, 3);
        await PlantOnlyOnAsync(cluster, 2, 3);

        await cluster.BeginMovesAsync(members: 3, from: [2, 3], n: 1);
        cluster[1].SendsRepairs = true;
        await cluster.EndMovesAsync();

        Assert.All(_keys, key => Assert.Contains(cluster[1], cluster.Having(key)));
    }

    [Fact]
    public async Task Former_holders_that_restart_show_a_stale_node_no_old_row()
    {
        await using var cluster = await TestPlacement.StartAsync(6, 3);
        await cluster[1].PutAsync("k", "1", _all);

        // The second and third hear of the move only from its fence, and the sixth hears nothing.
        cluster.Lagging = [cluster[2], cluster[3], cluster[6]];
        (cluster[1].SendsRepairs, cluster[2].SendsRepairs, cluster[3].SendsRepairs) = (false, false, false);
        await cluster.BeginMovesAsync(members: 5, from: [2, 3]);
        await cluster.EndMovesAsync();
        Assert.IsType<RowOutcome.Written>(await cluster[1].PutAsync("k", "2"));
        (cluster[1].IsAway, cluster[4].IsAway, cluster[5].IsAway) = (true, true, true);
        foreach (var former in new[] { cluster[2], cluster[3] })
        {
            await former.StopAsync();
            former.Begin();
        }

        Assert.IsType<RowOutcome.TooFewReplicas>(await cluster[6].GetAsync("k"));
        (cluster[1].IsAway, cluster[4].IsAway, cluster[5].IsAway) = (false, false, false);
        Assert.Equal("2", await cluster[6].ValueAsync("k"));
    }

    [Fact]
    public async Task An_answer_names_a_move_that_began_while_its_write_waited()
    {
        await using var cluster = await TestPlacement.StartAsync(4, 4);
        var (source, before) = (cluster[3].Node, cluster.Report.Layout.Version);
        var key = Encoding.UTF8.GetBytes(cluster.KeyApartFrom(4));
        var (place, record) = (Partitions.StorageKeyOf(cluster[1].Table, key), await RecordAsync(cluster));
        ReplicaRequest[] requests =
        [
            ReplicaRequest.Write(place, record, readAt: default),
            new(ReplicaRequestKind.Layout, place, (ulong)before, default),
        ];
        var disk = new TaskCompletionSource();
        var slowSync = source
            .Local.Open()
            .ApplyAsync([
                new ReplicaWrite(
                    place,
                    kept =>
                    {
                        disk.Task.Wait(Cancellation);
                        return kept;
                    }
                ),
            ]);

        var sender = new FrameSender("n1", cluster[3].HistoryId, default, default, Ancestry: null);
        var frame = ReplicaFrames
            .EncodeRequests(sender.EncodeAfter(new GossipState(cluster[3].Current).Encode()), requests)
            .AsMemory(Frame.HeadLength);
        var answering = source.RespondAsync(PeerChannel.CopyWrites, frame, Cancellation);
        try
        {
            await cluster.BeginMovesAsync(members: 4, from: [3]);
        }
        finally
        {
            disk.SetResult();
        }

        await slowSync;
        var (_, answers) = ReplicaFrames.DecodeResponses((await answering).AsMemory(Frame.HeadLength), requests.Length);
        var named = answers[1].Record[sizeof(ulong)..];
        Assert.True(answers[0].IsAccepted);
        Assert.True(!named.IsEmpty && TableLayout.VersionOf(named.Span) > before, "the answer names no newer layout");
    }

    [Fact]
    public async Task A_write_that_is_not_sloppy_counts_no_stand_in()
    {
        await using var cluster = await TestPlacement.StartAsync(4, 4);
        var key = cluster.KeyApartFrom(1);
        cluster.HoldersOf(key)[0].IsAway = true;

        Assert.IsNotType<RowOutcome.Written>(await cluster[1].PutAsync(key, "1", _all));
        Assert.IsType<RowOutcome.Written>(await cluster[1].PutAsync(key, "2", _all with { Sloppy = true }));
    }

    [Fact]
    public async Task A_stray_goes_only_when_all_holders_have_it()
    {
        await using var cluster = await TestPlacement.StartAsync(4, 4);
        var key = cluster.KeyApartFrom(4);

        await cluster.PlantAsync(cluster[4], key, await RecordAsync(cluster));
        await Eventually.HoldsAsync("the stray is gone", () => !cluster.Having(key).Contains(cluster[4]));

        Assert.Equal(cluster.HoldersOf(key).ToHashSet(), cluster.Having(key).ToHashSet());
    }

    [Fact]
    public async Task A_stray_that_is_delivered_late_brings_no_deleted_row_back()
    {
        await using var cluster = await TestPlacement.StartAsync(4, 4);
        var key = cluster.KeyApartFrom(4);
        var old = await RecordAsync(cluster, key);
        cluster[4].SendsRepairs = false;
        await cluster.PlantAsync(cluster[4], key, old);
        await cluster[1].DeleteAsync(key, _all);

        // A repair may put a removed tombstone back and so hide the removal. So this looks after each sweep.
        for (var sweeps = 0; sweeps < 6; sweeps++)
        {
            await cluster.SweepAsync(1);
            Assert.Equal(4, cluster.Having(key).Length);
        }

        cluster[4].SendsRepairs = true;
        await cluster.SettleAsync();

        Assert.Null(await cluster[1].ValueAsync(key, _all));
    }

    /// <summary>Writes a row to all its holders, and returns what their disks have.</summary>
    private static async Task<ReadOnlyMemory<byte>> RecordAsync(TestPlacement cluster, string key = "model")
    {
        Assert.IsType<RowOutcome.Written>(await cluster[1].PutAsync(key, "1", _all));
        var place = Partitions.StorageKeyOf(cluster[1].Table, Encoding.UTF8.GetBytes(key));
        return cluster.HoldersOf(key)[0].Node.Local.Open().Find(place);
    }

    /// <summary>Leaves the rows on some of the holders, as writes do that reached no others.</summary>
    private static async Task PlantOnlyOnAsync(TestPlacement cluster, params int[] nodes)
    {
        var record = await RecordAsync(cluster);
        (cluster[1].SendsRepairs, cluster[2].SendsRepairs, cluster[3].SendsRepairs) = (false, false, false);
        await Task.WhenAll(nodes.SelectMany(_ => _keys, (node, key) => cluster.PlantAsync(cluster[node], key, record)));
    }
}
