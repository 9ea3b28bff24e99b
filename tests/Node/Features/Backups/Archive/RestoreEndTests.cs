using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Node.Features.Subscriptions;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.Node.Features.Backups.Archive.ArchivingNode;
using ExitCode = RaftCluster.Node.ExitCode;

namespace RaftCluster.Tests.Node.Features.Backups.Archive;

/// <summary>A restore from a folder ends neither before its target nor after it.</summary>
public sealed class RestoreEndTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    private string Backups => _folder.Sub("backups");

    private string[] Restore => ["restore", Backups, "--data", _folder.Sub("data"), "--node", "r1", "--json"];

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Events_that_were_settled_after_the_time_are_open()
    {
        using var store = new FolderStore(Backups);
        await using var node = await CreateAsync();
        await node.Node.SubscribeAsync();
        node.Start(store);
        await node.CatchUpAsync();
        var written = await node.ArchiveAsync("a");
        await node.Node.DrainAsync(1);
        var settledAt = TimeProvider.System.GetTimestamp();
        await node.UntilAsync(report => report.Segments!.CaughtUpAt > settledAt);
        await node.StopAsync();

        // A whole millisecond would include its microseconds.
        var time = UnixTime.FromMicroseconds(written.Time % 1000 == 0 ? written.Time + 1 : written.Time);
        (await RunAsync([.. Restore, "--to-time", RestorableRange.Format(time)])).Reaches(written);
        using var restored = RowStore.Open(Path.Combine(_folder.Sub("data"), StorePointer.First.Folder));
        Assert.True(restored.Applied.Time <= written.Time);
        Assert.NotEqual(ProgressIn(node.Node.Store), ProgressIn(restored));
    }

    [Fact]
    public async Task Lost_segment_with_only_settled_events_is_saved_again()
    {
        using var store = new FolderStore(Backups);
        await using var node = await CreateAsync();
        await node.Node.SubscribeAsync();
        node.Start(store);
        await node.CatchUpAsync();
        var written = await node.ArchiveAsync("a");
        await node.Node.DrainAsync(1);
        var settledAt = TimeProvider.System.GetTimestamp();
        await node.UntilAsync(report => report.Segments!.CaughtUpAt > settledAt);
        var pattern = $"*-since{written.Revision}{BackupFormat.SegmentSuffix}";

        Array.ForEach(Directory.GetFiles(Backups, pattern), File.Delete);

        await node.UntilAsync(_ => Directory.GetFiles(Backups, pattern).Length > 0);
        await node.StopAsync();
        (await RunAsync(Restore)).Reaches(written);
        using var restored = RowStore.Open(Path.Combine(_folder.Sub("data"), StorePointer.First.Folder));
        Assert.Equal(ProgressIn(node.Node.Store), ProgressIn(restored));
    }

    [Fact]
    public async Task Leaderless_rows_come_from_the_last_file_that_was_read_in_time()
    {
        var token = TestContext.Current.CancellationToken;
        await using var node = await CreateAsync();
        var source = node.Node.Backups;
        var since = (await node.Node.SendAsync("PUT", "/v1/tables/carts", """{"leaderless":{}}""")).Revision;
        await SaveAsync(await source.PrepareFullAsync(token));
        await node.Node.SendAsync("PUT", "/v1/tables/carts/rows/early", "{}");

        // Both increments build on the full backup, as those of two nodes do.
        await SaveAsync(await PrepareAsync());
        var slow = await PrepareAsync();
        var time = slow.Header.CreatedAt;
        await node.Node.SendAsync("PUT", "/v1/tables/carts/rows/late", "{}");
        await SaveAsync(slow);
        await SaveAsync(await PrepareAsync());

        var restored = await RunAsync([.. Restore, "--to-time", RestorableRange.Format(time)]);
        Assert.Equal(1, restored.Json.GetProperty("leaderless").GetProperty("carts").GetProperty("rows").GetInt32());

        async Task<PreparedBackup> PrepareAsync()
        {
            _ = TimeAfter(UnixTime.ToMicroseconds(DateTimeOffset.UtcNow));
            return source.PrepareIncrement(since, await source.GatherLeaderlessRowsAsync(token), out _)!;
        }

        async Task SaveAsync(PreparedBackup prepared)
        {
            using var backup = prepared;
            Directory.CreateDirectory(Backups);
            await using var file = File.Create(Path.Combine(Backups, backup.FileName));
            await backup.WriteAsync(file, token);
        }
    }

    [Fact]
    public async Task Clean_stop_saves_the_last_writes()
    {
        using var store = new FolderStore(Backups);
        await using var node = await CreateAsync();
        node.Start(store, Continuous with { ArchiveEvery = TimeSpan.FromHours(1) }, new TimeWithoutLimits());
        await node.CatchUpAsync();
        await node.Node.PutAsync("a", "1");
        await node.StopCleanlyAsync();
        (await RunAsync(Restore)).Reaches(node.Node.Store.Applied);
    }

    [Fact]
    public async Task Newer_file_of_a_node_whose_headers_are_all_unreadable_counts()
    {
        using var store = new FolderStore(Backups);
        await using var node = await CreateAsync();
        node.Start(store);
        await node.CatchUpAsync();
        await node.StopAsync();
        var (cluster, _, epoch, _) = node.Node.Backups.Owner;
        var newer = Path.Combine(Backups, $"{cluster}-other-e{epoch}-20270101T000000000Z-r99.raftbackup");
        File.WriteAllText(newer, "unreadable");
        (await RunAsync(Restore)).Fails(ExitCode.Corrupt, newer);

        File.Move(newer, newer.Replace($"-other-e{epoch}-", $"-other-e{epoch + 1}-", StringComparison.Ordinal));
        (await RunAsync(Restore)).Reaches(node.Node.Store.Applied);
    }

    private static byte[]? ProgressIn(RowStore rows)
    {
        using var view = rows.Read();
        return view.ProgressOf("s", ProgressPart.Position)?.ToArray();
    }
}
