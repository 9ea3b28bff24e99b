using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.Node.Features.Backups.Archive.ArchivingNode;

namespace RaftCluster.Tests.Node.Features.Backups.Archive;

/// <summary>Scheduled backups while a leaderless table is unavailable.</summary>
public sealed class PartialBackupTests
{
    [Theory, InlineData(false), InlineData(true)]
    public async Task Partial_backups_name_their_gaps_and_expire_no_complete_one(bool inBucket)
    {
        var token = TestContext.Current.CancellationToken;
        using var folder = new TemporaryFolder();
        await using var bucket = await MemoryBucket.StartAsync();
        using IBackupStore store = inBucket ? bucket.Open() : new FolderStore(folder.Sub("backups"));
        var partial = store.Below("partial");
        await using var node = await CreateAsync();
        await node.Node.SendAsync("PUT", "/v1/tables/up", """{"leaderless":{}}""");
        await node.Node.SendAsync("PUT", "/v1/tables/up/rows/a", "{}");
        var gather = node.Node.Backups.GatherLeaderlessRows!;
        var available = (await gather(false, token))!;
        var down = (await node.Node.SendAsync("PUT", "/v1/tables/down", """{"leaderless":{}}""")).Revision;
        var schedule = new BackupSchedule(TimeSpan.FromMilliseconds(50), Keep: 1, Increments: 0);
        node.Start(store, schedule);
        await node.UntilAsync(report => report.Newest is not null);
        Assert.False(Directory.Exists(partial.Location));

        node.Node.Backups.GatherLeaderlessRows = (_, _) =>
            throw new MissingReplicasException("too few", [new(down, "down")], () => available);
        await node.UntilAsync(report => report.Error is not null);
        await node.Node.PutAsync("during", "1");
        await node.UntilAsync(report => report.Error!.EndsWith($"-r{down + 1}.raftbackup", StringComparison.Ordinal));
        await node.StopAsync();

        Assert.Equal(down, Assert.Single(await store.ListAsync(null, token)).Revision);
        Assert.All(await partial.ListAsync(null, token), file => Assert.Equal(down + 1, file.Revision));
        var verified = await RunAsync(["verify", partial.Location, .. bucket.Options]);
        Assert.Contains("PARTIAL, without the rows of down", verified.Output, StringComparison.Ordinal);
        var restored = await RunAsync([
            "restore",
            partial.Location,
            "--data",
            folder.Sub("data"),
            "--node",
            "r1",
            .. bucket.Options,
        ]);
        Assert.Contains("up: 1 rows", restored.Output, StringComparison.Ordinal);
        Assert.Contains("down has no leader and is empty", restored.Error, StringComparison.Ordinal);

        node.Node.Backups.GatherLeaderlessRows = gather;
        node.Start(store, schedule);
        await Eventually.HoldsAsync(
            "the partial backups expire",
            async () => await partial.ListAsync(null, token) is []
        );
    }
}
