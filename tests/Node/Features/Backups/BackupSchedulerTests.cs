using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Features.Backups;

/// <summary>Backups that a node makes by itself.</summary>
public sealed class BackupSchedulerTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task A_node_that_lacks_what_others_have_makes_none_before_it_has_it()
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using var first = leader;
        await using var second = follower;
        follower.Consensus.IsCutOff = true;
        await leader.PutAsync("a", "1");
        var time = new Clock();
        using var data = new TemporaryFolder();
        await using var keeper = new BackupScheduler(
            follower.Backups,
            new FolderStore(_folder.Path),
            new BackupSchedule(TimeSpan.FromHours(1), 7, 0),
            data.Path,
            follower.Consensus,
            null,
            time,
            NullLogger.Instance
        );

        await PassUntilAsync(time, () => follower.Backups.Report!.Error is not null);
        Assert.Contains("no leader could be confirmed", follower.Backups.Report!.Error, StringComparison.Ordinal);
        Assert.Empty(Directory.EnumerateFiles(_folder.Path));

        follower.Consensus.Reconnect();
        await PassUntilAsync(time, () => follower.Backups.Report!.Newest is not null);
        Assert.Equal(
            (leader.Store.Applied.Revision, null),
            (follower.Backups.Report!.Newest!.Revision, follower.Backups.Report.Error)
        );
    }

    private static Task PassUntilAsync(Clock time, Func<bool> holds) =>
        Eventually.HoldsAsync(
            "the report changes",
            () =>
            {
                if (holds())
                {
                    return true;
                }

                time.Waits.Advance(TimeSpan.FromSeconds(5));
                return false;
            }
        );

    /// <summary>The time of day is the system's, and waiting takes as long as it is told to.</summary>
    private sealed class Clock : TimeProvider
    {
        public FakeTimeProvider Waits { get; } = new();

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            Waits.CreateTimer(callback, state, dueTime, period);
    }
}
