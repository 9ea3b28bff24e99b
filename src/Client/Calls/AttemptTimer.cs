namespace RaftCluster.Client;

/// <summary>When an attempt is given up.</summary>
/// <param name="Idle">How long it may last without moving bytes.</param>
/// <param name="Total">How long it may last in any case.</param>
/// <param name="LeavesSilentNode">Whether it ends as soon as its node is silent, to be repeated elsewhere.</param>
internal readonly record struct AttemptLimits(TimeSpan Idle, TimeSpan Total, bool LeavesSilentNode);

/// <summary>The one timeout of every attempt. It measures silence, and not how long a transfer takes.</summary>
internal sealed class AttemptTimer : IDisposable
{
    /// <summary>How often a waiting attempt looks at its node.</summary>
    internal static readonly TimeSpan Period = TimeSpan.FromMilliseconds(100);

    /// <summary>Bytes a second below which an upload that sits in buffers counts as lost.</summary>
    private const double SlowestUpload = 1024;

    /// <summary>An upload counts as quiet only after this many times the longest pause between its parts.</summary>
    private const int PausesUntilQuiet = 4;

    private readonly NodeMonitor _monitor;
    private readonly Uri _endpoint;
    private readonly AttemptLimits _limits;
    private readonly CancellationTokenSource _end = new();
    private readonly CancellationTokenRegistration _caller;
    private readonly ITimer _timer;
    private long _movedAt;
    private long _uploadLength;
    private long _longestPauseTicks;
    private volatile bool _isDisposed;

    internal AttemptTimer(NodeMonitor monitor, Uri endpoint, AttemptLimits limits, CancellationToken cancellation)
    {
        _monitor = monitor;
        _endpoint = endpoint;
        _limits = limits;
        Token = _end.Token;
        _movedAt = StartedAt = Time.GetTimestamp();
        _caller = cancellation.UnsafeRegister(static timer => ((AttemptTimer)timer!).End(), this);
        _timer = Time.CreateTimer(
            static timer => ((AttemptTimer)timer!).Tick(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        _ = _timer.Change(Shorter(monitor.Interval, Shorter(limits.Idle, limits.Total)), Timeout.InfiniteTimeSpan);
    }

    /// <summary>Cancelled when the attempt is to end, for its caller's sake too.</summary>
    internal CancellationToken Token { get; }

    internal long StartedAt { get; }

    /// <summary>Why the timer ended the attempt.</summary>
    internal string Reason { get; private set; } = "no response in time";

    private TimeProvider Time => _monitor.Time;

    /// <summary>A part of a long request went out.</summary>
    /// <param name="length">The length of the whole body.</param>
    internal void Sent(int length)
    {
        // The first part has also waited for the connection, which says nothing about the link's rate.
        if (Interlocked.Exchange(ref _uploadLength, length) > 0)
        {
            var pause = Time.GetElapsedTime(Volatile.Read(ref _movedAt));
            Volatile.Write(ref _longestPauseTicks, Math.Max(_longestPauseTicks, pause.Ticks));
        }

        Volatile.Write(ref _movedAt, Time.GetTimestamp());
    }

    /// <summary>A part of the response came.</summary>
    internal void Received()
    {
        Volatile.Write(ref _uploadLength, 0);
        Volatile.Write(ref _movedAt, Time.GetTimestamp());
        _monitor.Heard(_endpoint);
    }

    /// <summary>Ends the attempt if it is due. A blocked caller calls it too, since timers need the pool.</summary>
    internal void Tick()
    {
        if (_isDisposed)
        {
            return;
        }

        var movedAt = Volatile.Read(ref _movedAt);
        var elapsed = Time.GetElapsedTime(StartedAt);
        // Buffers and proxies hide how an upload's last part moves. It has time for as long as its node is heard.
        var mayBeUploading = elapsed.TotalSeconds < Volatile.Read(ref _uploadLength) / SlowestUpload;
        var activeAt = mayBeUploading ? Math.Max(movedAt, _monitor.HeardAt(_endpoint)) : movedAt;

        // On a link that an upload fills, probes are lost or late, so the upload's own pace is the better witness.
        var usualPause = TimeSpan.FromTicks(mayBeUploading ? Volatile.Read(ref _longestPauseTicks) : 0);
        var idle = Longer(_limits.Idle, usualPause * PausesUntilQuiet);
        var left = Shorter(idle - Time.GetElapsedTime(activeAt), _limits.Total - elapsed);
        if (left <= TimeSpan.Zero)
        {
            End();
            return;
        }

        var isWatched = mayBeUploading || _monitor.HasAlternative(_endpoint);
        var isQuiet = Time.GetElapsedTime(movedAt) >= _monitor.Interval;
        var isOverdue = Time.GetElapsedTime(movedAt) >= usualPause * PausesUntilQuiet;
        if (isWatched && isQuiet && _monitor.Check(_endpoint) && isOverdue && _limits.LeavesSilentNode)
        {
            Reason = "it fell silent, or is cut off from the others";
            End();
            return;
        }

        _ = _timer.Change(Shorter(left, isWatched ? Period : Period * 10), Timeout.InfiniteTimeSpan);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _isDisposed = true;
        _timer.Dispose();
        _ = _caller.Unregister();
        _end.Dispose();
    }

    private void End()
    {
        try
        {
            _end.Cancel();
        }
        catch (ObjectDisposedException)
        {
            // The attempt has just ended by itself.
        }
    }

    private static TimeSpan Shorter(TimeSpan one, TimeSpan other) => one < other ? one : other;

    private static TimeSpan Longer(TimeSpan one, TimeSpan other) => one > other ? one : other;
}
