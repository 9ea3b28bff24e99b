using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Writes;
using RaftCluster.StateMachine;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Consensus;

public sealed class ApplyLoopTests
{
    private const string PoolThread = ".NET TP Worker";

    [Fact]
    public async Task Loop_that_is_closed_ends_with_the_entry_it_is_at()
    {
        using var folder = new TemporaryFolder();
        await using var log = SegmentedLog.Open(folder.Path, new SegmentedLogOptions { SegmentBytes = 1 << 20 });
        for (var entry = 0; entry < 3; entry++)
        {
            log.Append(1, LogEntryKind.Empty, default);
        }

        using var machine = new HeldMachine();
        var stops = new List<string>();
        var progress = new CommitProgress(0);
        var measures = new ConsensusMeasures();
        var states = new StateComparison(() => machine.Applied, measures, (_, why) => stops.Add(why));
        var loop = new ApplyLoop(
            log,
            machine,
            progress,
            new ProgressGate(0),
            null!,
            states,
            measures,
            TimeProvider.System,
            (_, why) => stops.Add(why)
        );
        progress.OnCommit(loop.Wake);
        progress.Commit(3);
        await machine.AtEntry;

        var closing = loop.CloseAsync().AsTask();
        Assert.False(closing.IsCompleted);
        machine.Go();
        await closing;
        loop.Wake();

        using (await loop.PauseAsync())
        {
            Assert.Equal(1, machine.Applied.Index);
            Assert.Empty(stops);
        }
    }

    [Fact]
    public async Task Entry_without_a_waiter_is_applied_at_low_priority()
    {
        await using var follower = new Follower();
        follower.Commit(1);
        await follower.Machine.AtEntry;

        Assert.Equal(["raft-apply"], follower.Machine.Threads);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Hung_entry_is_shown_to_the_disk_watch_once_it_is_awaited_or_overdue(bool isAwaited)
    {
        await using var follower = new Follower();
        follower.Commit(1);
        await follower.Machine.AtEntry;
        Assert.Equal(0, follower.UrgentEntry);

        var reading = follower.Progress.Applied.WaitAsync(isAwaited ? 1 : 0, TestContext.Current.CancellationToken);
        follower.Time.Advance(TimeSpan.FromSeconds(isAwaited ? 0 : 5));

        Assert.Equal(1, follower.UrgentEntry);
        follower.Machine.Go();
        await reading;
    }

    [Fact]
    public async Task Entry_with_a_waiter_is_applied_at_normal_priority()
    {
        await using var follower = new Follower();
        follower.Machine.Go();
        var reading = follower.Progress.Applied.WaitAsync(2, TestContext.Current.CancellationToken);
        follower.Commit(2);
        await reading;

        Assert.Equal([PoolThread, PoolThread], follower.Machine.Threads);
    }

    [Fact]
    public async Task New_waiter_has_the_remaining_entries_applied_at_normal_priority()
    {
        await using var follower = new Follower();
        follower.Commit(3);
        await follower.Machine.AtEntry;
        var reading = follower.Progress.Applied.WaitAsync(3, TestContext.Current.CancellationToken);
        follower.Machine.Go();
        await reading;

        Assert.Equal(["raft-apply", PoolThread, PoolThread], follower.Machine.Threads);
    }

    [Fact]
    public async Task Follower_that_falls_behind_catches_up_like_anything_else()
    {
        await using var follower = new Follower();
        follower.Commit(17);
        await follower.Machine.AtEntry;
        follower.Machine.Go();
        await follower.Progress.Applied.WaitAsync(17, TestContext.Current.CancellationToken);

        Assert.All(follower.Machine.Threads, name => Assert.Equal(PoolThread, name));
    }

    [Fact]
    public async Task All_entries_are_applied_while_waiters_come_and_go()
    {
        await using var follower = new Follower(entries: 3000);
        follower.Machine.Go();
        var cancellation = TestContext.Current.CancellationToken;
        var readers = Enumerable
            .Range(0, 3)
            .Select(reader =>
                Task.Run(
                    async () =>
                    {
                        for (var index = 1 + reader; index <= 3000; index += 7)
                        {
                            await follower.Progress.Applied.WaitAsync(index, cancellation);
                        }
                    },
                    cancellation
                )
            );
        var all = Task.WhenAll(readers.ToArray());
        for (var index = 1; index <= 3000; index++)
        {
            follower.Commit(index);
            if (index % 5 == 0)
            {
                // Idle again: the next wake finds nobody at work.
                await follower.Progress.Applied.WaitAsync(index, cancellation);
            }
        }

        await all;
        Assert.Equal(3000, follower.Machine.Applied.Index);
    }

    /// <summary>The loop of a node that does not lead.</summary>
    private sealed class Follower : IAsyncDisposable
    {
        private readonly TemporaryFolder _folder = new();
        private readonly SegmentedLog _log;
        private readonly ApplyLoop _loop;

        public Follower(int entries = 17)
        {
            _log = SegmentedLog.Open(_folder.Path, new SegmentedLogOptions { SegmentBytes = 1 << 20 });
            for (var entry = 0; entry < entries; entry++)
            {
                _log.Append(1, LogEntryKind.Empty, default);
            }

            var measures = new ConsensusMeasures();
            var states = new StateComparison(() => Machine.Applied, measures, Stop);
            var revisions = new ProgressGate(0);
            _loop = new ApplyLoop(_log, Machine, Progress, revisions, null!, states, measures, Time, Stop)
            {
                Leads = () => false,
            };
            Progress.OnCommit(_loop.Wake);
            Progress.Applied.OnWait = revisions.OnWait = _loop.Hurry;
        }

        public HeldMachine Machine { get; } = new();

        public CommitProgress Progress { get; } = new(0);

        public FakeTimeProvider Time { get; } = new();

        public long UrgentEntry => _loop.UrgentEntry;

        public void Commit(long index) => Progress.Commit(index);

        public async ValueTask DisposeAsync()
        {
            Machine.Go();
            await _loop.CloseAsync();
            await _log.DisposeAsync();
            Machine.Dispose();
            _folder.Dispose();
        }

        private static void Stop(int code, string why) => Assert.Fail(why);
    }

    /// <summary>Waits in its first entry.</summary>
    private sealed class HeldMachine : IStateMachine, IDisposable
    {
        private readonly ModelStore _inner = new();
        private readonly TaskCompletionSource _atEntry = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private readonly ManualResetEventSlim _go = new();

        public Task AtEntry => _atEntry.Task;

        /// <summary>The names of the threads that applied each entry.</summary>
        public List<string?> Threads { get; } = [];

        public AppliedPosition Applied => _inner.Applied;

        public AppliedPosition Persisted => _inner.Persisted;

        public ILeaseListener? LeaseListener { get; set; }

        public IReadOnlyList<Outcome> Apply(long index, long term, ReadOnlyMemory<byte> entry)
        {
            Threads.Add(Thread.CurrentThread.Name);
            _atEntry.TrySetResult();
            _go.Wait(TestContext.Current.CancellationToken);
            return _inner.Apply(index, term, entry);
        }

        public IRowReader Read() => _inner.Read();

        public void Flush() => _inner.Flush();

        public long SweepHistory(long max, CancellationToken stop) => _inner.SweepHistory(max, stop);

        public AppliedPosition Checkpoint(string folder) => _inner.Checkpoint(folder);

        public void SwitchTo(string folder, Action? onReleased = null) => _inner.SwitchTo(folder, onReleased);

        public void Go() => _go.Set();

        public void Dispose() => _go.Dispose();
    }
}
