using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Hosting;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Consensus.Snapshots;

/// <summary>
/// Followers whose entries are not in the leader's log any more, over real logs, rows and connections.
/// </summary>
public sealed class SnapshotTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Follower_behind_the_leaders_log_gets_a_snapshot_and_then_the_log()
    {
        await using var cluster = await StartAsync(3, Often);
        var leader = await cluster.LeaderAsync(Cancellation);
        var late = Other(cluster, leader);
        await cluster.StopAsync(late);
        var revision = await WriteUntilCutAsync(leader, 1);
        await cluster.StartAsync(late);
        revision = await WriteAsync(leader, 20, revision);
        await cluster[late].WaitForRevisionAsync(revision, Cancellation);

        Assert.True(cluster[late].Status.FirstIndex > 1, "its log begins behind the snapshot");
        await AssertEqualAsync(cluster, revision);
    }

    [Fact]
    public async Task Leader_keeps_no_copy_that_a_follower_has_no_room_for()
    {
        Needs.UnlinkOfOpenFiles();
        var measures = new ConsensusMeasures();
        await using var cluster = await StartAsync(3, one => Often(one) with { Measures = measures });
        var leader = await cluster.LeaderAsync(Cancellation);
        var late = Other(cluster, leader);
        await cluster.StopAsync(late);
        await WriteUntilCutAsync(leader, 1);

        await cluster.StartAsync(
            late,
            with: one => one with { DiskSpace = () => new DiskSpace(1 << 30, 0, 0, 0, IsLow: false) }
        );

        await Eventually.HoldsAsync(
            "the follower waits for a snapshot",
            () => SnapshotOf(cluster[late], late) is { Sent: 0 }
        );
        var broken = measures.SnapshotsInterrupted.Count;
        await Eventually.HoldsAsync(
            "it is refused",
            () => measures.SnapshotsInterrupted.Count > broken || Copies().Length == 0
        );
        Assert.Empty(Copies());

        string[] Copies() => Directory.GetDirectories(cluster.FolderOf(leader.Status.Self.Id), "copy.*");
    }

    [Fact]
    public async Task Empty_follower_joins_by_a_snapshot_and_keeps_it_over_a_restart()
    {
        await using var cluster = await StartAsync(3, Often);
        var leader = await cluster.LeaderAsync(Cancellation);
        var late = Other(cluster, leader);
        await cluster.StopAsync(late);
        var revision = await WriteUntilCutAsync(leader, 1);
        Directory.Delete(cluster.FolderOf(late), recursive: true);
        await cluster.StartAsync(late);
        await cluster[late].WaitForRevisionAsync(revision, Cancellation);
        await cluster.StopAsync(late);
        await cluster.StartAsync(late);
        Assert.Equal(revision, cluster.Rows(late).Applied.Revision);
        Assert.NotEqual(0, cluster.FirstWriteTime(late));
        Assert.Equal(cluster.FirstWriteTime(leader.Status.Self.Id), cluster.FirstWriteTime(late));
        revision = await WriteAsync(leader, 5, revision);
        await cluster[late].WaitForRevisionAsync(revision, Cancellation);
        await AssertEqualAsync(cluster, revision);
    }

    [Fact]
    public async Task Two_followers_are_sent_the_rows_at_once_while_writes_go_on()
    {
        await using var cluster = await StartAsync(5, Often);
        var leader = await cluster.LeaderAsync(Cancellation);
        var late = cluster
            .Members.Where(member => member != leader.Status.Self)
            .Take(2)
            .Select(member => member.Id)
            .ToArray();
        await cluster.StopAsync(late[0]);
        await cluster.StopAsync(late[1]);
        var revision = await WriteUntilCutAsync(leader, 1);
        await cluster.StartAsync(late[0]);
        await cluster.StartAsync(late[1]);
        for (var round = 0; round < 10; round++)
        {
            revision = await WriteAsync(leader, 10, revision);
        }

        await cluster[late[0]].WaitForRevisionAsync(revision, Cancellation);
        await cluster[late[1]].WaitForRevisionAsync(revision, Cancellation);
        await AssertEqualAsync(cluster, revision);
    }

    [Fact]
    public async Task A_snapshot_on_its_way_acknowledges_nothing_though_two_of_five_are_dead()
    {
        // So slow that the snapshot is certainly still on its way when the writes are judged.
        await using var cluster = await StartAsync(
            5,
            options => Often(options) with { SnapshotBytesPerSecond = 64 << 10, SnapshotBurstBytes = 0 }
        );
        var leader = await cluster.LeaderAsync(Cancellation);
        var others = cluster
            .Members.Where(member => member != leader.Status.Self)
            .Select(member => member.Id)
            .ToArray();
        await cluster.StopAsync(others[0]);
        var revision = await WriteUntilCutAsync(leader, 1);
        await cluster.StartAsync(others[0]);
        await Eventually.HoldsAsync("the snapshot is on its way", () => SnapshotOf(leader, others[0]) is { Sent: > 0 });
        await cluster.StopAsync(others[1]);
        await cluster.StopAsync(others[2]);

        // Two nodes of five have it on disk, and a third answers, but has only part of a snapshot.
        using var expiry = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var last = leader.Status.LastIndex;
        var write = leader.ProposeAsync(TestCluster.Put("undecided", "1"), Durability.Quorum, expiry.Token).AsTask();
        await Eventually.HoldsAsync(
            "the remaining follower has the entry",
            () =>
                write.IsCompleted
                || leader.Status.Members.Single(member => member.Member.Id == others[3]).MatchIndex > last
        );

        // The limit starts only now, so that a stall can't end the write before it is in the log.
        expiry.CancelAfter(TimeSpan.FromSeconds(2));
        Assert.IsType<Proposal.Unknown>(await write);
        Assert.NotNull(SnapshotOf(leader, others[0]));
        Assert.Equal(revision, cluster.Rows(leader.Status.Self.Id).Applied.Revision);
        Assert.Equal(Role.Leader, leader.Status.Role);

        await cluster.StartAsync(others[1]);
        await leader.WaitForRevisionAsync(revision + 1, Cancellation);
    }

    [Fact, Long]
    public async Task Slow_transfer_holds_the_log_only_while_the_disk_has_room()
    {
        var space = new DiskSpace(1L << 40, 1L << 40, Reserve: 0, Working: 0, IsLow: false);
        var measures = new Dictionary<Member, ConsensusMeasures>();
        await using var cluster = await StartAsync(
            3,
            options =>
                Often(options) with
                {
                    SnapshotBytesPerSecond = 16 << 10,
                    SnapshotBurstBytes = 0,
                    DiskSpace = () => space,
                    Measures = measures[options.Self] = new(),
                }
        );
        var leader = await cluster.LeaderAsync(Cancellation);
        var (late, seen) = (Other(cluster, leader), measures[leader.Status.Self]);
        await cluster.StopAsync(late);
        await WriteUntilCutAsync(leader, 1);
        await cluster.StartAsync(late);
        await Eventually.HoldsAsync("the snapshot is on its way", () => SnapshotOf(leader, late) is { Sent: > 0 });
        Assert.Equal(1, (await leader.Core.ReadIndexAsync(asker: null, Cancellation))?.VotersCatchingUp);
        var (needed, taken) = (leader.Status.LastIndex + 1, seen.SnapshotsTaken.Count);

        await WriteAsync(leader, 32, 100, 256 << 10);
        await Eventually.HoldsAsync("the rows are flushed", () => seen.SnapshotsTaken.Count > taken);
        Assert.InRange(leader.Status.FirstIndex, 2, needed);
        Assert.Empty(seen.TooSlowMembers);

        space = space with { Free = 1 << 20 };
        await Eventually.HoldsAsync("the log is freed", () => leader.Status.FirstIndex > needed);
        await Eventually.HoldsAsync("the transfer ends", () => seen.SnapshotsInterrupted.Count > 0);
        Assert.Equal([late], seen.TooSlowMembers);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Copy_with_a_damaged_block_fails_its_check(bool followsSoundCopy)
    {
        await using var cluster = await StartAsync(1);
        var leader = await cluster.LeaderAsync(Cancellation);
        await WriteAsync(leader, 4, 0, 256 << 10);
        cluster.Rows("n1").Flush();
        if (followsSoundCopy)
        {
            using var sound = await leader.TakeCopyAsync(Cancellation);
            await sound.Verified;
        }

        BitRot.FlipRows(Path.Combine(cluster.FolderOf("n1"), "store"), share: 0.5);

        using var copy = await leader.TakeCopyAsync(Cancellation);

        Assert.Equal(StorageFault.Corrupt, (await Assert.ThrowsAsync<StorageException>(() => copy.Verified)).Fault);
    }

    [Fact]
    public async Task Backup_holds_no_log_and_ends_when_its_space_is_needed()
    {
        var space = new DiskSpace(1L << 40, 1L << 40, Reserve: 0, Working: 0, IsLow: false);
        await using var cluster = await StartAsync(1, options => Often(options) with { DiskSpace = () => space });
        var leader = await cluster.LeaderAsync(Cancellation);
        await WriteAsync(leader, 4, 0, 256 << 10);
        using var backup = await leader.TakeCopyAsync(Cancellation);

        await WriteUntilCutAsync(leader, backup.Position.Index + 1);
        Assert.False(backup.Revoked.IsCancellationRequested);

        // Each copy flushes the rows, and after a few flushes the store merges its files.
        while (backup.Files.All(file => File.Exists(Path.Combine(cluster.FolderOf("n1"), "store", file.Name))))
        {
            await WriteAsync(leader, 1, 0);
            (await leader.TakeCopyAsync(Cancellation)).Dispose();
        }

        space = space with { Free = 0 };
        await Eventually.HoldsAsync("the backup is ended", () => backup.Revoked.IsCancellationRequested);
    }

    [Fact]
    public async Task View_is_revoked_when_the_store_grows_on_a_full_disk()
    {
        var space = new DiskSpace(1L << 40, Free: 0, Reserve: 0, Working: 0, IsLow: false);
        await using var cluster = await StartAsync(1, options => Often(options) with { DiskSpace = () => space });
        var leader = await cluster.LeaderAsync(Cancellation);
        using var hold = leader.HoldView();

        await Eventually.HoldsAsync(
            "the view is revoked",
            async () =>
            {
                await WriteAsync(leader, 1, 0);
                cluster.Rows("n1").Flush();
                return hold.Revoked.IsCancellationRequested;
            }
        );
    }

    [Fact, Long]
    public async Task A_transfer_that_broke_off_goes_on_where_it_was()
    {
        await using var cluster = await StartAsync(
            3,
            options => Often(options) with { SnapshotBytesPerSecond = 512 << 10, SnapshotBurstBytes = 0 }
        );
        var leader = await cluster.LeaderAsync(Cancellation);
        var late = Other(cluster, leader);
        await cluster.StopAsync(late);

        // Each cut leaves a file of rows, so another long one follows the first.
        await WriteUntilCutAsync(leader, 1);
        var revision = await WriteUntilCutAsync(leader, leader.Status.FirstIndex);
        await cluster.StartAsync(late);
        await Eventually.HoldsAsync("a whole file of the snapshot is there", () => Files(cluster, late) > 0);
        await cluster.StopAsync(late);
        var whole = Files(cluster, late);
        await cluster.StartAsync(late);
        await Eventually.HoldsAsync(
            "the snapshot is on its way again",
            () => SnapshotOf(leader, late) is { Sent: > 0 }
        );
        Assert.True(Files(cluster, late) >= whole, "what was whole before the break is kept");
        await cluster[late].WaitForRevisionAsync(revision, Cancellation);
        await AssertEqualAsync(cluster, revision);
    }

    [Fact]
    public async Task Log_damaged_before_its_end_is_set_aside_and_the_node_is_rebuilt()
    {
        await using var cluster = await StartAsync(3);
        var (leader, hurt, revision) = await StopOneThatHasAllAsync(cluster);
        FlipByte(Path.Combine(cluster.FolderOf(hurt), "log", "0000000000000001.log"), 5000);
        await cluster.StartAsync(hurt);
        Assert.Contains(
            "0000000000000001.log is corrupt at offset",
            cluster[hurt].Status.RebuildReason,
            StringComparison.Ordinal
        );
        Assert.True(cluster[hurt].Leadership.IsRebuilding);
        await Eventually.HoldsAsync("it is rebuilt", () => !cluster[hurt].Leadership.IsRebuilding);
        await AssertEqualAsync(cluster, revision);
        Assert.Single(Directory.GetDirectories(cluster.FolderOf(hurt), "damaged.*"));

        // And it counts again: with it alone, the leader has its majority.
        var third = cluster.Members.Single(member => member != leader.Status.Self && member.Id != hurt).Id;
        await cluster.StopAsync(third);
        await WriteAsync(leader, 1, revision);
    }

    [Fact]
    public async Task Damaged_rows_are_rebuilt_from_the_others()
    {
        await using var cluster = await StartAsync(3);
        var (_, hurt, revision) = await StopOneThatHasAllAsync(cluster);
        FlipByte(Directory.GetFiles(Path.Combine(cluster.FolderOf(hurt), "store"), "MANIFEST-*").Single(), 20);
        await cluster.StartAsync(hurt);
        await Eventually.HoldsAsync("it is rebuilt", () => !cluster[hurt].Leadership.IsRebuilding);
        await AssertEqualAsync(cluster, revision);
    }

    [Fact, Long]
    public async Task Node_being_rebuilt_elects_nobody_who_lacks_its_lost_entries()
    {
        await using var cluster = await StartAsync(3);
        var leader = await cluster.LeaderAsync(Cancellation);
        var leaderId = leader.Status.Self.Id;
        var others = cluster.Members.Where(member => member.Id != leaderId).Select(member => member.Id).ToArray();

        // Only the leader and one follower have this write; then that follower's log is lost, and the leader is down.
        await cluster.StopAsync(others[1]);
        var revision = await WriteAsync(leader, 5, 0);
        await cluster.StopAsync(others[0]);
        await cluster.StopAsync(leaderId);
        FlipByte(Path.Combine(cluster.FolderOf(others[0]), "log", "0000000000000001.log"), 5000);

        // From here on the nodes stand for election by timeout.
        cluster.Tune = options => options;
        await cluster.StartAsync(others[0]);
        await cluster.StartAsync(others[1]);

        // With its vote the other one, which lacks the writes, would lead.
        using var expiry = new CancellationTokenSource(TimeSpan.FromSeconds(3));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () =>
            await cluster[others[1]].WaitForLeaderAsync(expiry.Token)
        );
        await cluster.StartAsync(leaderId);
        var next = await cluster.LeaderAsync(Cancellation);
        await next.WaitForRevisionAsync(revision, Cancellation);
        await Eventually.HoldsAsync("it is rebuilt", () => !cluster[others[0]].Leadership.IsRebuilding);
        await AssertEqualAsync(cluster, revision);
    }

    [Fact]
    public async Task A_damaged_node_that_is_the_whole_cluster_stops_and_says_where()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        await WriteAsync(await cluster.LeaderAsync(Cancellation), 20, 0);
        await cluster.StopAsync("n1");
        FlipByte(Path.Combine(cluster.FolderOf("n1"), "log", "0000000000000001.log"), 5000);
        await Assert.ThrowsAsync<RaftCluster.Node.Consensus.Log.LogFailedException>(() => cluster.StartAsync("n1"));
    }

    /// <summary>
    /// Starts a cluster that keeps its first leader, even if the machine stands still. The tests write to that node,
    /// and watch the snapshots that it sends.
    /// </summary>
    private static async Task<TestCluster> StartAsync(int nodes, Func<ConsensusOptions, ConsensusOptions>? tune = null)
    {
        var cluster = await TestCluster.StartAsync(
            nodes,
            options => (tune?.Invoke(options) ?? options) with { ElectionTimeout = TimeSpan.FromMinutes(30) }
        );
        await cluster.ElectFirstAsync("n1", Cancellation);
        return cluster;
    }

    /// <summary>Writes, and stops a follower that has everything.</summary>
    private static async Task<(ConsensusNode Leader, string Stopped, long Revision)> StopOneThatHasAllAsync(
        TestCluster cluster
    )
    {
        var leader = await cluster.LeaderAsync(Cancellation);
        var stopped = Other(cluster, leader);
        var revision = await WriteAsync(leader, 50, 0);
        await cluster[stopped].WaitForRevisionAsync(revision, Cancellation);
        await cluster.StopAsync(stopped);
        return (leader, stopped, revision);
    }

    /// <summary>A snapshot every mebibyte of log, and nothing of the log kept behind it.</summary>
    private static ConsensusOptions Often(ConsensusOptions options) =>
        options with
        {
            SnapshotBytes = 1 << 20,
            RetainedLogBytes = 0,
            MaximumBatchesInFlight = 4,
        };

    private static string Other(TestCluster cluster, ConsensusNode leader) =>
        cluster.Members.First(member => member != leader.Status.Self).Id;

    private static SnapshotProgressSeen? SnapshotOf(ConsensusNode leader, string id) =>
        leader.Status.Members.Single(member => member.Member.Id == id).Snapshot is { } snapshot
            ? new SnapshotProgressSeen(snapshot.Sent)
            : null;

    private static int Files(TestCluster cluster, string id) =>
        Directory
            .GetDirectories(cluster.FolderOf(id), "store.*")
            .SelectMany(Directory.GetFiles)
            .Count(name => !name.EndsWith(".part", StringComparison.Ordinal));

    private static async Task<long> WriteUntilCutAsync(ConsensusNode leader, long first)
    {
        // Four segments, however fast the machine is: the size of a snapshot decides how long its transfer takes.
        var revision = await WriteAsync(leader, 16, 0, 256 << 10);
        await Eventually.HoldsAsync("the log is cut", () => leader.Status.FirstIndex > first);
        return revision;
    }

    private static async Task<long> WriteAsync(ConsensusNode leader, int count, long revision, int length = 100)
    {
        var value = new byte[length];
        for (var at = 0; at < count; at++)
        {
            new Random((int)revision).NextBytes(value);
            var put = EntryCodec.EncodeTransaction(
                new Command.Put("kv", BitConverter.GetBytes(revision), value, null, Precondition.None)
            );
            var done = Assert.IsType<Proposal.Done>(await leader.ProposeAsync(put, Durability.Quorum, Cancellation));
            revision = Assert.IsType<Outcome.Written>(done.Outcome).Revision;
        }

        return revision;
    }

    private static async Task AssertEqualAsync(TestCluster cluster, long revision)
    {
        foreach (var node in cluster.Nodes)
        {
            await node.WaitForRevisionAsync(revision, Cancellation);
        }

        Assert.Single(cluster.Nodes.Select(node => cluster.Rows(node.Status.Self.Id).Applied.StateHash).Distinct());
    }

    private static void FlipByte(string path, int offset)
    {
        var bytes = File.ReadAllBytes(path);
        bytes[offset] ^= 0x10;
        File.WriteAllBytes(path, bytes);
    }

    private sealed record SnapshotProgressSeen(long Sent);
}
