using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Operations.Retention;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.Node.Operations.Retention;

public sealed class HistoryKeeperTests
{
    [Fact]
    public async Task The_leader_drops_what_is_beyond_the_bound_and_the_node_removes_it()
    {
        await using var node = await TestNode.LeaderAsync();
        for (var value = 0; value < 10; value++)
        {
            await node.PutAsync("a", $"{value}");
        }

        var time = new QuickTime();
        await using var keeper = new HistoryRetention(
            new RetentionPolicy(null, 3),
            [],
            1000,
            node.Consensus,
            node.Store,
            time,
            NullLogger.Instance
        );

        await Eventually.HoldsAsync("the history is swept", () => keeper.Swept == 7);
        Assert.Equal(7, node.Store.Oldest());
        Assert.Equal(0, node.Store.SweepHistory(1000, TestContext.Current.CancellationToken));
        Assert.Equal("7", node.Store.Value("a", 8));
        Assert.Equal("9", node.Store.Value("a"));
    }

    [Fact]
    public async Task A_follower_leaves_the_bound_to_the_leader()
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using var first = leader;
        await using var second = follower;
        for (var value = 0; value < 10; value++)
        {
            await leader.PutAsync("a", $"{value}");
        }

        var time = new QuickTime();
        await using var keeper = new HistoryRetention(
            new RetentionPolicy(null, 3),
            [],
            1000,
            follower.Consensus,
            follower.Store,
            time,
            NullLogger.Instance
        );

        await time.TicksAsync(20);
        Assert.Equal(0, follower.Store.Oldest());
        Assert.Equal(10, leader.Consensus.Proposed);
    }

    [Fact]
    public async Task Reclaiming_retries_at_floor_0_and_warns_once_the_disk_is_low()
    {
        await using var node = await TestNode.LeaderAsync();
        using var store = new CrampedStore();
        var log = new LogLines();
        await using var keeper = new HistoryRetention(
            new RetentionPolicy(null, 3),
            [],
            1000,
            node.Consensus,
            store,
            new RacingTime(),
            log,
            diskSpace: () => new DiskSpace(Total: 9, Free: 1, Reserve: 0, Working: 0, IsLow: store.Attempts >= 2)
        );

        await Eventually.HoldsAsync("three attempts on the low disk have ended", () => store.Attempts > 5);
        Assert.Contains("could not yet reclaim", Assert.Single(log.Lines), StringComparison.Ordinal);
    }

    /// <summary>Every pause between attempts has passed by the next reading.</summary>
    private sealed class RacingTime : QuickTime
    {
        private long _now;

        public override long GetTimestamp() => Interlocked.Add(ref _now, 60 * TimestampFrequency);
    }

    /// <summary>An empty store whose rewrites never fit.</summary>
    private sealed class CrampedStore : IStateMachine
    {
        private readonly ModelStore _rows = new();
        private int _attempts;

        public int Attempts => Volatile.Read(ref _attempts);

        public AppliedPosition Applied => _rows.Applied;

        public AppliedPosition Persisted => _rows.Persisted;

        public ILeaseListener? LeaseListener { get; set; }

        public bool ReclaimSpace(Func<long> free, bool all, CancellationToken stop)
        {
            Interlocked.Increment(ref _attempts);
            return false;
        }

        public IRowReader Read() => _rows.Read();

        public long SweepHistory(long max, CancellationToken stop) => 0;

        public IReadOnlyList<Outcome> Apply(long index, long term, ReadOnlyMemory<byte> entry) =>
            throw new NotSupportedException();

        public void Flush() => throw new NotSupportedException();

        public AppliedPosition Checkpoint(string folder) => throw new NotSupportedException();

        public void SwitchTo(string folder, Action? onReleased = null) => throw new NotSupportedException();

        public void Dispose() => _rows.Dispose();
    }
}

file static class Histories
{
    public static long Oldest(this RowStore store)
    {
        using var view = store.Read();
        return view.OldestRevision;
    }
}
