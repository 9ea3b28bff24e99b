using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Platform.Space;

/// <summary>
/// Monitors a node's disk space. It polls the free space frequently, because that costs only a system call, and
/// measures the data folder on demand, with a short cache.
/// </summary>
/// <remarks>
/// The reserve is space that is left free, not a file that occupies it. Deletes work without such a file: the log
/// preallocates its next segment, and on a low disk it is truncated and its segments are reused. A file would take the
/// space from everybody at all times, and once it is deleted, whatever fills the disk would take that space too.
/// </remarks>
public sealed partial class NodeSpace : IAsyncDisposable
{
    /// <summary>How often the disk is polled in the background.</summary>
    public static readonly TimeSpan Period = TimeSpan.FromMilliseconds(200);

    /// <summary>
    /// The maximum age of the last poll before a write. What can be written in that time is a fraction of the smallest
    /// reserve.
    /// </summary>
    public static readonly TimeSpan MaxPollAge = TimeSpan.FromMilliseconds(50);

    /// <summary>How long the measured size of the data folder is cached.</summary>
    public static readonly TimeSpan UsageCacheTime = TimeSpan.FromSeconds(2);

    private readonly string _path;
    private readonly IVolume _volume;
    private readonly Func<string> _rows;
    private readonly long? _specifiedReserve;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly Lock _measuring = new();
    private readonly Lock _polling = new();
    private readonly BackgroundLoops _loops = new();
    private DiskSpace _space;
    private long _polledAt;
    private bool _hasReadFailed;
    private Task<DiskUsage>? _usage;
    private long _usageAt;

    /// <summary>Starts polling.</summary>
    /// <param name="folder">Its data folder, as a full path.</param>
    /// <param name="rows">The name of the folder in it that holds the rows now.</param>
    /// <param name="reserve">How many bytes are to stay free; null for <see cref="Reserve.Default"/>.</param>
    /// <param name="logger">Gets a message when the disk becomes low, and when it recovers.</param>
    public NodeSpace(
        string node,
        string folder,
        Func<string> rows,
        long? reserve,
        IVolume volume,
        TimeProvider time,
        ILogger logger
    )
    {
        Node = node;
        _path = folder;
        Folder = PinnedDirectory.Describe(folder);
        _rows = rows;
        _specifiedReserve = reserve;
        _volume = volume;
        _time = time;
        _logger = logger;
        _space = new DiskSpace(Total: 0, Free: 0, Reserve: 0, Working: 0, IsLow: false);
        Poll();
        _loops.Start("disk space", OnFailure.Restart, _ => RunAsync());
    }

    public string Node { get; }

    public string Folder { get; }

    /// <summary>The disk space at the last poll.</summary>
    public DiskSpace Current => Volatile.Read(ref _space);

    /// <summary>The stores on the disk. Each poll reads their needs and sets their limits.</summary>
    public DiskBudget Budget { get; } = new();

    private TimeSpan Age => _time.GetElapsedTime(Interlocked.Read(ref _polledAt));

    /// <summary>The disk space, no older than <see cref="MaxPollAge"/>, for a caller that is about to write.</summary>
    public DiskSpace GetRecent()
    {
        if (Age >= MaxPollAge)
        {
            PollIfOlder(MaxPollAge);
        }

        return Current;
    }

    public DiskSpace PollNow()
    {
        PollIfOlder(TimeSpan.Zero);
        return Current;
    }

    /// <summary>
    /// The size of the data folder, no older than <see cref="UsageCacheTime"/>. Concurrent callers share one
    /// measurement.
    /// </summary>
    public Task<DiskUsage> UsageAsync(CancellationToken cancellation)
    {
        lock (_measuring)
        {
            if (_usage is null || HasFailedOrExpired(_usage))
            {
                _usageAt = _time.GetTimestamp();
                _usage = Task.Run(() => FolderSizes.Of(_path, _rows()), CancellationToken.None);
            }

            return _usage.WaitAsync(cancellation);
        }
    }

    public ValueTask DisposeAsync() => _loops.DisposeAsync();

    private bool HasFailedOrExpired(Task<DiskUsage> measurement) =>
        measurement.IsCompleted
        && (!measurement.IsCompletedSuccessfully || _time.GetElapsedTime(_usageAt) >= UsageCacheTime);

    private async Task RunAsync()
    {
        while (true)
        {
            await SharedTimer.DelayAsync(Period, _time, _loops.Token);
            PollIfOlder(TimeSpan.Zero);
        }
    }

    private void PollIfOlder(TimeSpan minAge)
    {
        lock (_polling)
        {
            if (Age < minAge)
            {
                return; // Another thread polled while this one waited for the lock.
            }

            Poll();
        }

        var space = Current;
        // Divide the free space beyond the reserve among the stores.
        Budget.Share(space.Free - space.Reserve);
    }

    private void Poll()
    {
        var wasLow = _space.IsLow;
        Interlocked.Exchange(ref _polledAt, _time.GetTimestamp());
        try
        {
            Volatile.Write(ref _space, Evaluate(_volume.Read(), wasLow));
            _hasReadFailed = false;
        }
        catch (IOException failed)
        {
            // The last result stays in effect. A writer gets the disk's own error.
            if (!_hasReadFailed)
            {
                LogUnread(_logger, Folder, failed.Message);
            }

            _hasReadFailed = true;
        }

        LogTransition(wasLow);
    }

    /// <summary>
    /// Decides whether the disk is low: it lacks the reserve plus the working space, which the stores need to rewrite
    /// their files. A disk that was low needs somewhat more to recover, so that the state does not flap.
    /// </summary>
    private DiskSpace Evaluate(VolumeSpace read, bool wasLow)
    {
        var reserve = _specifiedReserve ?? Reserve.Default(read.Total);
        var working = Budget.Working;
        return new DiskSpace(
            read.Total,
            read.Free,
            reserve,
            working,
            Reserve.IsLow(wasLow, read.Free, reserve, working)
        );
    }

    private void LogTransition(bool wasLow)
    {
        var space = _space;
        if (space.IsLow && !wasLow)
        {
            LogLow(
                _logger,
                Folder,
                space.Free,
                space.Reserve,
                space.Working,
                Reserve.RecoveryThreshold(space.Reserve, space.Working)
            );
        }
        else if (wasLow && !space.IsLow)
        {
            LogEnough(_logger, Folder, space.Free);
        }
    }

    [LoggerMessage(
        1601,
        LogLevel.Warning,
        "the disk of {Folder} has {Free} bytes left, below the reserve of {Reserve} plus the working space of "
            + "{Working}: only writes that free space are accepted until {Enough} bytes are free"
    )]
    private static partial void LogLow(
        ILogger logger,
        string folder,
        long free,
        long reserve,
        long working,
        long enough
    );

    [LoggerMessage(1602, LogLevel.Information, "the disk of {Folder} has {Free} bytes left, which is enough again")]
    private static partial void LogEnough(ILogger logger, string folder, long free);

    [LoggerMessage(1603, LogLevel.Warning, "the disk of {Folder} does not report its free space: {Reason}")]
    private static partial void LogUnread(ILogger logger, string folder, string reason);
}
