using RaftCluster.Node;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Consensus.Snapshots;

/// <summary>Nodes find their damage, and damage on several of them does not add up.</summary>
public sealed class HealingTests
{
    private const int Rows = 30;
    private const string Segment = "log/0000000000000001.log";

    private static readonly string[] _all = ["n1", "n2", "n3"];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Nodes_that_all_have_damaged_rows_rebuild_them_from_their_logs()
    {
        await using var cluster = await StartAsync();
        var before = cluster.Rows("n1").Applied;
        foreach (var id in _all)
        {
            cluster[id].Fail(new StorageException(id, StorageFault.Corrupt, "a bad block"));
            Assert.EndsWith("from its log", (await cluster.Stopped(id)).Why, StringComparison.Ordinal);
            await cluster.StopAsync(id);
            BitRot.FlipRows(Path.Combine(cluster.FolderOf(id), "store"), 0.1);
        }

        foreach (var id in _all)
        {
            await cluster.StartAsync(id);
            Assert.Equal(before.StateHash, cluster.Rows(id).Applied.StateHash);
            Assert.NotNull(cluster.Rows(id).Value("0"));
            Assert.Null(cluster[id].Status.RebuildReason);
            Assert.Empty(Directory.GetDirectories(cluster.FolderOf(id), "damaged.*"));
        }
    }

    [Theory, InlineData(Segment, 5000), InlineData("store/CURRENT", 3), Essential]
    public async Task One_sound_node_rebuilds_the_two_others(string file, int offset)
    {
        await using var cluster = await StartAsync();
        var before = cluster.Rows("n1").Applied;
        cluster.Tune = options => options;
        foreach (var id in _all[1..])
        {
            await cluster.StopAsync(id);
            BitRot.Flip(Path.Combine(cluster.FolderOf(id), file), offset);
        }

        // If the leader stopped first, the others could elect one of them, and so get an entry that n1 lacks.
        await cluster.StopAsync("n1");
        foreach (var id in _all[1..])
        {
            // The second start no longer sees the damaged files.
            await cluster.StartAsync(id);
            await cluster.StopAsync(id);
            await cluster.StartAsync(id);
            Assert.NotNull(cluster[id].Status.RebuildReason);
        }

        await cluster.StartAsync("n1");

        await Eventually.HoldsAsync("all are rebuilt", () => cluster.Nodes.All(node => !node.Leadership.IsRebuilding));
        Assert.All(_all[1..], id => Assert.Equal(before.StateHash, cluster.Rows(id).Applied.StateHash));
    }

    [Theory, InlineData("log.synced"), InlineData("log/vote"), InlineData("the end"), InlineData("--rebuild")]
    public async Task Node_that_may_have_forgotten_more_does_not_vote_by_its_old_log(string lost)
    {
        await using var cluster = await StartAsync();
        await cluster.StopAsync("n2");
        var data = cluster.FolderOf("n2");
        BitRot.Flip(Path.Combine(data, Segment), 5000);
        if (lost is "log/vote" or "--rebuild")
        {
            await using var first = await NodeStorage.OpenAsync(data, cluster.Members);
            Assert.NotNull(((ICoreStorage)first).LostLogEnd);
        }

        if (lost == "the end")
        {
            using var log = File.OpenWrite(Path.Combine(data, Segment));
            log.SetLength(6000);
        }
        else if (lost != "--rebuild")
        {
            File.Delete(Path.Combine(data, lost));
        }

        await using var storage = await NodeStorage.OpenAsync(data, cluster.Members, rebuild: lost == "--rebuild");
        Assert.NotNull(storage.RebuildReason);
        Assert.Null(((ICoreStorage)storage).LostLogEnd);
    }

    [Theory, InlineData("rows"), InlineData("log"), Essential]
    public async Task Scrubbing_ends_a_damaged_node_only_when_the_others_can_do_without(string what)
    {
        await using var cluster = await StartAsync();
        var measures = await ScrubOftenAsync(cluster, "n2");
        await cluster.StopAsync("n3");
        var file = Segment;
        if (what == "log")
        {
            BitRot.Flip(Path.Combine(cluster.FolderOf("n2"), file), 5000);
        }
        else
        {
            file = BitRot.FlipRows(Path.Combine(cluster.FolderOf("n2"), "store"), 0.1);
        }

        await Eventually.HoldsAsync("a pass finds it", () => measures.Damage is not null);
        measures.Damage = null;
        await Eventually.HoldsAsync("the next pass finds it too", () => measures.Damage is not null);
        Assert.False(cluster.Stopped("n2").IsCompleted);

        await cluster.StartAsync("n3");
        var (code, why) = await cluster.Stopped("n2").WaitAsync(Cancellation);
        Assert.Equal(ExitCode.Corrupt, code);
        Assert.Contains(file, why, StringComparison.Ordinal);

        await ScrubOftenAsync(cluster, "n2");
        await cluster["n2"].WaitForRevisionAsync(Rows, Cancellation);
    }

    [Theory, InlineData("store/CURRENT", 3), InlineData(Segment, 5000)]
    public async Task Node_that_gives_up_its_log_keeps_the_committed_members(string what, int offset)
    {
        await using var cluster = await StartAsync();
        var initial = cluster.Members;
        var changed = await cluster.ChangeAsync(new MemberChange.Remove("n3"), Cancellation);
        await cluster["n2"].WaitForAppliedAsync(changed.Index, Cancellation);
        await cluster.StopAsync("n2");
        var data = cluster.FolderOf("n2");
        BitRot.Flip(Path.Combine(data, what), offset);

        await using var storage = await NodeStorage.OpenAsync(data, initial);

        Assert.NotNull(storage.RebuildReason);
        Assert.Equal(changed, storage.Newest);
    }

    [Fact]
    public async Task Requested_rebuild_is_not_bound_to_the_members_of_its_history()
    {
        await using var cluster = await StartAsync();
        var initial = cluster.Members;
        var changed = await cluster.ChangeAsync(new MemberChange.Remove("n3"), Cancellation);
        await cluster["n2"].WaitForAppliedAsync(changed.Index, Cancellation);
        await cluster.StopAsync("n2");

        await using var storage = await NodeStorage.OpenAsync(cluster.FolderOf("n2"), initial, rebuild: true);

        Assert.Equal(ConfigurationAt.Initial(initial), storage.Newest);
    }

    [Fact]
    public async Task Entry_does_not_revive_the_members_of_another_history()
    {
        await using var cluster = await StartAsync();
        var applied = cluster.Rows("n2").Applied;
        await cluster.StopAsync("n2");
        await using (var storage = await NodeStorage.OpenAsync(cluster.FolderOf("n2"), cluster.Members, rebuild: true))
        {
            // The other history has a change of the members where the cluster has a write.
            var foreign = ClusterConfiguration.Initial([.. cluster.Members.Take(2)]);
            storage.Configurations.StorePending(new(applied.Index, applied.Term, foreign));
        }

        await cluster.StartAsync("n2");

        await cluster["n2"].WaitForAppliedAsync(applied.Index, Cancellation);
        Assert.Equal(cluster["n1"].Core.Callers.Newest, cluster["n2"].Core.Callers.Newest);
    }

    [Theory, InlineData("store/CURRENT"), InlineData(Segment)]
    public async Task Rebuild_that_no_leader_has_served_ends_when_the_file_is_back(string file)
    {
        await using var cluster = await StartAsync();
        var before = cluster.Rows("n2").Applied;
        await cluster.StopAsync("n2");
        var data = cluster.FolderOf("n2");
        File.Move(Path.Combine(data, file), data + ".away");
        for (var start = 0; start < 2; start++)
        {
            await using var waiting = await NodeStorage.OpenAsync(data, cluster.Members);
            Assert.NotNull(waiting.RebuildReason);
        }

        File.Move(data + ".away", Path.Combine(data, file), overwrite: true);
        await using var storage = await NodeStorage.OpenAsync(data, cluster.Members);

        Assert.Null(storage.RebuildReason);
        Assert.Equal(before, storage.Rows.Applied);
        Assert.Equal(["log", "store"], Directory.GetDirectories(data).Select(Path.GetFileName).Order());
    }

    [Theory, InlineData(0), InlineData(100), InlineData(5000)]
    public async Task Segment_that_is_being_copied_back_is_neither_taken_nor_changed(int copied)
    {
        await using var cluster = await StartAsync();
        var before = cluster.Rows("n2").Applied;
        await cluster.StopAsync("n2");
        var data = cluster.FolderOf("n2");
        var file = Path.Combine(data, Segment);
        var bytes = File.ReadAllBytes(file);
        File.Delete(file);
        await using (var waiting = await NodeStorage.OpenAsync(data, cluster.Members))
        {
            // As cp does, this writes into a file that has the name already.
            File.WriteAllBytes(file, bytes[..copied]);
        }

        await using (var restarted = await NodeStorage.OpenAsync(data, cluster.Members))
        {
            Assert.NotNull(restarted.RebuildReason);
            File.AppendAllBytes(file, bytes[copied..]);
        }

        Assert.Equal(bytes, File.ReadAllBytes(file));
        Assert.Equal(
            (before.Term, before.Index),
            LogRemains.Read(LocalDisk.Instance, Path.GetDirectoryName(file)!).Last
        );
        await using var storage = await NodeStorage.OpenAsync(data, cluster.Members);
        Assert.Equal((null, before), (storage.RebuildReason, storage.Rows.Applied));
    }

    [Fact]
    public async Task Segment_that_comes_back_after_the_rebuild_is_ignored()
    {
        await using var cluster = await StartAsync();
        await cluster.StopAsync("n2");
        var data = cluster.FolderOf("n2");
        File.Move(Path.Combine(data, Segment), data + ".away");
        await cluster.StartAsync("n2");
        await Eventually.HoldsAsync("n2 is rebuilt", () => cluster["n2"].Status.RebuildReason is null);

        File.Copy(data + ".away", Path.Combine(data, Segment), overwrite: true);

        Assert.Null((await ScrubOftenAsync(cluster, "n2")).Damage);
        Assert.Null(cluster["n2"].Status.RebuildReason);
    }

    [Theory, InlineData("an entry"), InlineData("log/vote"), InlineData("--rebuild")]
    public async Task Returned_file_is_not_used_if_the_node_would_forget_something(string what)
    {
        await using var cluster = await StartAsync();
        await cluster.StopAsync("n2");
        var data = cluster.FolderOf("n2");
        var file = Path.Combine(data, "store/CURRENT");
        File.Move(file, data + ".away");
        await using (var waiting = await NodeStorage.OpenAsync(data, cluster.Members))
        {
            if (what == "an entry")
            {
                Assert.True(await waiting.Log.SyncAsync(waiting.Log.Append(1, LogEntryKind.Command, "1"u8.ToArray())));
            }
        }

        if (what == "log/vote")
        {
            File.Delete(Path.Combine(data, what));
        }

        await (await NodeStorage.OpenAsync(data, cluster.Members, rebuild: what == "--rebuild")).DisposeAsync();
        File.Move(data + ".away", file);
        await using var storage = await NodeStorage.OpenAsync(data, cluster.Members);

        Assert.NotNull(storage.RebuildReason);
    }

    /// <summary>Restarts a node, and waits for a pass that finds nothing.</summary>
    private static async Task<ConsensusMeasures> ScrubOftenAsync(TestCluster cluster, string id)
    {
        var (measures, often) = (new ConsensusMeasures(), TimeSpan.FromMilliseconds(100));
        await cluster.StopAsync(id);
        await cluster.StartAsync(id, with: options => options with { ScrubInterval = often, Measures = measures });
        await Eventually.HoldsAsync("a pass is complete", () => measures.ScrubbedAt > 0);
        return measures;
    }

    /// <summary>Starts a cluster that n1 keeps leading, in which all nodes have applied some rows.</summary>
    private static async Task<TestCluster> StartAsync()
    {
        var cluster = await TestCluster.StartAsync(
            3,
            options => options with { ElectionTimeout = TimeSpan.FromMinutes(30), SnapshotBytes = 1 << 20 }
        );
        await cluster.ElectFirstAsync("n1", Cancellation);
        await cluster.CountAsync();
        var random = new Random(1);
        for (var row = 0; row < Rows; row++)
        {
            var put = TestCluster.Put($"{row}", random.GetHexString(500));
            Assert.IsType<Proposal.Done>(await cluster["n1"].ProposeAsync(put, Durability.Quorum, Cancellation));
        }

        await Task.WhenAll(cluster.Nodes.Select(node => node.WaitForRevisionAsync(Rows, Cancellation).AsTask()));
        return cluster;
    }
}
