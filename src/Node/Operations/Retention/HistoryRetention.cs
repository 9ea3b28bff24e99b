using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Platform.Space;
using RaftCluster.Shared;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Operations.Retention;

/// <summary>
/// Keeps the history of rows from growing without bound. The leader periodically proposes a compaction, which sets the
/// oldest readable revision (the floor) alike on every node. Each node then removes the older data by itself, in small
/// background steps, and reclaims the disk space.
/// </summary>
/// <remarks>
/// The store has four kinds of cleanup. Settling moves the rows of a large range delete into the history. Sweeping
/// deletes the history below the floor. Reclaiming rewrites files, which is what frees their disk space. Tidying
/// rewrites the files of a range with many deleted rows, once that costs less than it saves.
/// <para>
/// Three loops run: <see cref="ProposeCompactionAsync"/> on the leader, <see cref="SweepAsync"/> for the first three
/// kinds of cleanup, and <see cref="TidyAsync"/> for the fourth.
/// </para>
/// </remarks>
public sealed partial class HistoryRetention : IAsyncDisposable
{
    /// <summary>How often the leader checks whether history has grown too old.</summary>
    public static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(10);

    /// <summary>The minimum pause between attempts to reclaim space on a low disk.</summary>
    public static readonly TimeSpan LowDiskReclaimInterval = TimeSpan.FromSeconds(2);

    /// <summary>The pause between attempts to reclaim space on a disk that is not low.</summary>
    public static readonly TimeSpan ReclaimInterval = TimeSpan.FromMinutes(1);

    /// <summary>The interval between sweep steps while there is something to remove.</summary>
    public static readonly TimeSpan SweepInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>How often an idle node checks whether there is something to remove.</summary>
    public static readonly TimeSpan IdleInterval = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The sweep rate is multiplied by this on a low disk. Free space then matters more than the latency of writes,
    /// most of which are rejected.
    /// </summary>
    private const int LowDiskRateFactor = 10;

    /// <summary>
    /// After rewriting files to speed up lists, the node pauses this many times as long as that took, which bounds the
    /// cost.
    /// </summary>
    private const int TidyPauseFactor = 20;

    /// <summary>How long the leader waits for the outcome of a proposed compaction.</summary>
    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(5);

    private readonly RetentionPolicy _policy;
    private readonly IReadOnlyList<IHistoryHolder> _holders;

    // How many versions and changes one sweep step may remove: a tenth of the rate per second.
    private readonly long _maxPerStep;
    private readonly IConsensus _consensus;
    private readonly IStateMachine _store;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly Action<StorageException> _fail;
    private readonly BackgroundLoops _loops = new();
    private readonly Func<DiskSpace>? _readSpace;
    private readonly DiskBudget _budget;

    // The floor up to which old versions were removed; -1 before the first complete sweep.
    private long _sweptFloor = -1;

    // The revision and the floor at the last complete attempt to reclaim space; null if one is needed in any case.
    private (long Revision, long Floor)? _lastReclaimed;

    // The timestamp of the last attempt, and the minimum pause after it, which grows while attempts are incomplete.
    private long _reclaimedAt;
    private TimeSpan _reclaimPause = LowDiskReclaimInterval;
    private bool _hasWarnedIncomplete;

    // Whether settling is making progress. Tidying waits meanwhile, because more rows are about to be removed.
    private volatile bool _isSettling;

    /// <summary>Starts the background tasks.</summary>
    /// <param name="holders">The features that hold history beyond the policy.</param>
    /// <param name="rate">The maximum number of versions and changes removed per second.</param>
    /// <param name="diskSpace">Reads the free disk space; null if that is not monitored.</param>
    /// <param name="budget">
    /// Makes the stores on the disk reclaim space one at a time; null if this is the only store.
    /// </param>
    /// <param name="fail">
    /// Ends the process when the rows can't be read; <see cref="IConsensus.Fail"/> when null.
    /// </param>
    public HistoryRetention(
        RetentionPolicy policy,
        IReadOnlyList<IHistoryHolder> holders,
        int rate,
        IConsensus consensus,
        IStateMachine store,
        TimeProvider time,
        ILogger logger,
        Action<StorageException>? fail = null,
        Func<DiskSpace>? diskSpace = null,
        DiskBudget? budget = null
    )
    {
        _budget = budget ?? new DiskBudget();
        _policy = policy;
        _consensus = consensus;
        _store = store;
        _time = time;
        _logger = logger;
        _fail = fail ?? consensus.Fail;
        _holders = holders;
        _readSpace = diskSpace;
        _reclaimedAt = time.GetTimestamp();
        _maxPerStep = Math.Max(1, (long)(rate * SweepInterval.TotalSeconds));
        _loops.StartWhileLeading(
            "history retention",
            consensus,
            (_, leadershipEnded) => RepeatAsync(CheckInterval, ProposeCompactionAsync, leadershipEnded),
            _fail
        );
        _loops.Start("history sweep", OnFailure.Restart, stop => RepeatAsync(SweepInterval, SweepAsync, stop));
        _loops.Start("store tidying", OnFailure.Restart, stop => RepeatAsync(IdleInterval, TidyAsync, stop));
    }

    /// <summary>The floor up to which everything was removed; -1 before the first complete sweep.</summary>
    internal long Swept => Volatile.Read(ref _sweptFloor);

    public ValueTask DisposeAsync() => _loops.DisposeAsync();

    /// <summary>Runs an action repeatedly. Each run returns the delay until the next.</summary>
    private async Task RepeatAsync(TimeSpan first, Func<ValueTask<TimeSpan>> action, CancellationToken end)
    {
        using var timer = new PeriodicTimer(first, _time);
        try
        {
            while (await timer.WaitForNextTickAsync(end))
            {
                timer.Period = await action();
            }
        }
        catch (StorageException failed) when (!_consensus.TryContain(failed))
        {
            _fail(failed);
        }
    }

    private async ValueTask<TimeSpan> ProposeCompactionAsync()
    {
        if (FindNewFloor() is not { } floor)
        {
            return CheckInterval;
        }

        using var expiry = new TimeLimit(_timeLimit, _time, _loops.Token);
        // If the proposal is rejected or its outcome unknown, the next check on the leader tries again.
        if (
            await _consensus.ProposeAsync(
                EntryCodec.EncodeTransaction(Compaction.Of(floor)),
                Durability.Quorum,
                expiry.Token
            ) is Proposal.Done
        )
        {
            LogBound(_logger, floor);
        }

        return CheckInterval;
    }

    /// <summary>
    /// The oldest revision that the policy, subscriptions and sites still need; null if it has not risen.
    /// </summary>
    private long? FindNewFloor()
    {
        using var view = _store.Read();
        var floor = Compaction.FloorOf(
            view,
            _holders,
            _policy,
            _time.GetUtcNow(),
            // If any voter's disk is low, holding history for subscriptions and sites comes second.
            HeldHistory.IsDiskLow(_consensus, _readSpace?.Invoke())
        );
        return floor > view.OldestRevision ? floor : null;
    }

    // One step of the cleanup, in order of priority: settle range deletes, remove versions below the floor, and, when
    // nothing is left to remove, reclaim disk space. Returns the delay until the next step.
    private async ValueTask<TimeSpan> SweepAsync()
    {
        long floor;
        long revision;
        using (var view = _store.Read())
        {
            floor = view.OldestRevision;
            revision = view.Position.Revision;
        }

        // IsSettled means that no range delete has rows left to move.
        if (_store.IsSettled)
        {
            _isSettling = false;
        }

        if (_store.IsSettled && floor == _sweptFloor)
        {
            await ReclaimSpaceAsync(revision, floor);
            return IdleInterval;
        }

        // Something is left to remove. The store's calls block on the disk, so they run as separate tasks.
        var diskSpace = _readSpace?.Invoke();
        var maxRows = diskSpace is { IsLow: true } ? _maxPerStep * LowDiskRateFactor : _maxPerStep;
        if (!_store.IsSettled)
        {
            // Settling may use neither the reserve nor the working space that rewriting files needs.
            var spareBytes = diskSpace is null ? long.MaxValue : diskSpace.Free - diskSpace.Reserve - diskSpace.Working;
            var settled = await Task.Run(() => _store.Settle(maxRows, spareBytes, _loops.Token));
            _isSettling = settled > 0 && !_store.IsSettled;
            if (settled > 0)
            {
                _lastReclaimed = null; // There is new space to reclaim.
                return SweepInterval;
            }

            // Nothing was settled, because the rows do not fit into the free space. Once the floor has passed their
            // delete, they need no copy in the history. The other steps continue meanwhile.
            if (floor == _sweptFloor)
            {
                await ReclaimSpaceAsync(revision, floor);
                return IdleInterval;
            }
        }

        var removed = await Task.Run(() => _store.SweepHistory(maxRows, _loops.Token));
        // A step that removed less than it may has removed everything.
        if (removed < maxRows && !_loops.IsStopping)
        {
            Volatile.Write(ref _sweptFloor, floor);
            LogSwept(_logger, floor);
        }

        return SweepInterval;
    }

    /// <summary>Rewrites files in which many rows were removed, unless more are about to be removed.</summary>
    private async ValueTask<TimeSpan> TidyAsync()
    {
        if (_isSettling)
        {
            return IdleInterval;
        }

        var startedAt = _time.GetTimestamp();
        // The argument returns how many bytes a rewrite may use.
        var hasRewritten = await Task.Run(() =>
            _store.Tidy(() =>
                _readSpace?.Invoke() is { } diskSpace ? diskSpace.Free - diskSpace.Reserve : long.MaxValue
            )
        );
        // A rewrite of half a second is followed by a pause of 10 s. The pause is between a second and a minute.
        var pause = hasRewritten ? _time.GetElapsedTime(startedAt) * TidyPauseFactor : IdleInterval;
        return TimeSpan.FromTicks(Math.Clamp(pause.Ticks, IdleInterval.Ticks, ReclaimInterval.Ticks));
    }

    /// <summary>Reclaims disk space, once everything that can be removed is removed.</summary>
    private async ValueTask ReclaimSpaceAsync(long revision, long floor)
    {
        // These checks come first, because they need no call to the disk.
        var isUnchanged = _lastReclaimed == (revision, floor);
        if (_readSpace is not { } diskSpace || isUnchanged || _time.GetElapsedTime(_reclaimedAt) < _reclaimPause)
        {
            return;
        }

        // A low disk is reclaimed soon after any write. Any other waits for ReclaimInterval, and for a new floor.
        var isLow = diskSpace().IsLow;
        if (!isLow && (_time.GetElapsedTime(_reclaimedAt) < ReclaimInterval || _lastReclaimed?.Floor == floor))
        {
            return;
        }

        var freeBefore = diskSpace().Free;
        bool Reclaim() => _store.ReclaimSpace(() => diskSpace().Free, all: isLow, _loops.Token);
        if (await Task.Run(() => _budget.TryReclaim(Reclaim)) is not { } isComplete)
        {
            // Another store on this disk is reclaiming space now.
            return;
        }

        _reclaimedAt = _time.GetTimestamp();
        _lastReclaimed = isComplete ? (revision, floor) : null;
        // An attempt is incomplete if a rewrite did not fit the free space. It still costs reading the data, so double
        // the pause, up to ReclaimInterval.
        _reclaimPause = isComplete ? LowDiskReclaimInterval : Backoff.Next(_reclaimPause, ReclaimInterval);
        if (isLow && isComplete)
        {
            LogGivenBack(_logger, freeBefore, diskSpace().Free);
        }

        if (isLow && !isComplete && !_hasWarnedIncomplete)
        {
            LogTooLittle(_logger, diskSpace().Free);
        }

        _hasWarnedIncomplete = !isComplete && (isLow || _hasWarnedIncomplete);
    }

    [LoggerMessage(
        1403,
        LogLevel.Information,
        "compacted the store's files to reclaim space, because the disk is low: {Before} bytes were free, {After} "
            + "are now"
    )]
    private static partial void LogGivenBack(ILogger logger, long before, long after);

    [LoggerMessage(
        1404,
        LogLevel.Warning,
        "could not yet reclaim all the space of deleted data, with {Free} bytes free: the node will retry"
    )]
    private static partial void LogTooLittle(ILogger logger, long free);

    [LoggerMessage(1401, LogLevel.Information, "history is kept from revision {Floor} on")]
    private static partial void LogBound(ILogger logger, long floor);

    [LoggerMessage(1402, LogLevel.Debug, "removed the history that is older than revision {Floor}")]
    private static partial void LogSwept(ILogger logger, long floor);
}
