namespace RaftCluster.Client;

/// <summary>The time limits of one attempt.</summary>
/// <param name="Idle">The maximum time without any bytes sent or received.</param>
/// <param name="Total">The maximum total time.</param>
/// <param name="AbandonsSilentNode">
/// Whether to abandon the attempt as soon as its node stops responding to probes, so that it can be retried on another
/// node.
/// </param>
internal readonly record struct AttemptLimits(TimeSpan Idle, TimeSpan Total, bool AbandonsSilentNode)
{
    /// <summary>A shorter idle limit behind a load balancer, where probes can't find a silent node.</summary>
    internal TimeSpan? IdleAtBalancer { get; init; }
}

/// <summary>
/// Cancels an attempt that exceeds its <see cref="AttemptLimits"/> or whose node has gone silent. The idle limit
/// measures inactivity, so a slow transfer that makes progress does not trip it. A node is silent if it does not
/// respond to the probes of <see cref="NodeMonitor"/> while another node does.
/// </summary>
/// <remarks>
/// An attempt is one request to one node. Its sender reports progress with <see cref="Sent"/> and
/// <see cref="Received"/>, and passes <see cref="Token"/> to its I/O. A timer calls <see cref="Tick"/>, which checks in
/// turn the access token, the time limits, and the node.
/// </remarks>
internal sealed class AttemptTimer : IDisposable
{
    /// <summary>How often a waiting attempt checks its node.</summary>
    internal static readonly TimeSpan Period = TimeSpan.FromMilliseconds(100);

    /// <summary>The <see cref="Reason"/> if a time limit has passed, and nothing shows a fault of the node.</summary>
    internal const string TimedOut = "no response in time";

    /// <summary>The rate, in bytes per second, below which a buffered upload is considered lost.</summary>
    private const double MinUploadRate = 1024;

    /// <summary>An upload counts as quiet only after this many times the longest pause between its parts.</summary>
    private const int PausesUntilQuiet = 4;

    private readonly NodeMonitor _monitor;
    private readonly Uri _endpoint;
    private readonly AttemptLimits _limits;
    private readonly CancellationTokenSource _end = new();
    private readonly CancellationTokenRegistration _caller;
    private readonly ITimer _timer;
    private long _lastProgressAt;

    // The length in bytes of the long body that is being sent; 0 before its first chunk, and once a response arrives.
    private long _uploadLength;

    // The longest time between two chunks of that body, which shows how slow the link is.
    private long _longestPauseTicks;
    private volatile bool _isDisposed;

    internal AttemptTimer(
        NodeMonitor monitor,
        Uri endpoint,
        AttemptLimits limits,
        CancellationToken cancellation,
        TokenWatch? tokenWatch = null
    )
    {
        TokenWatch = tokenWatch;
        _monitor = monitor;
        _endpoint = endpoint;
        _limits = limits;
        Token = _end.Token;
        _lastProgressAt = StartedAt = Time.GetTimestamp();
        _caller = cancellation.UnsafeRegister(static timer => ((AttemptTimer)timer!).End(), this);
        // The timer is started only after it is assigned, because Tick uses the field.
        _timer = Time.CreateTimer(
            static timer => ((AttemptTimer)timer!).Tick(),
            this,
            Timeout.InfiniteTimeSpan,
            Timeout.InfiniteTimeSpan
        );
        _ = _timer.Change(Shorter(monitor.Interval, Shorter(limits.Idle, limits.Total)), Timeout.InfiniteTimeSpan);
    }

    /// <summary>Cancelled when the attempt times out or the caller cancels.</summary>
    internal CancellationToken Token { get; }

    /// <summary>When the attempt started, as a <see cref="TimeProvider.GetTimestamp"/> value.</summary>
    internal long StartedAt { get; }

    /// <summary>Why the timer ended the attempt.</summary>
    internal string Reason { get; private set; } = TimedOut;

    /// <summary>Ends the attempt when its access token is replaced; null if the attempt continues then.</summary>
    internal TokenWatch? TokenWatch { get; }

    /// <summary>Whether <see cref="TokenWatch"/> ended the attempt.</summary>
    internal bool HasOldToken { get; private set; }

    /// <summary>Whether <see cref="AttemptLimits.IdleAtBalancer"/> ended the attempt.</summary>
    internal bool WasIdleAtBalancer { get; private set; }

    private TimeProvider Time => _monitor.Time;

    /// <summary>Records that a chunk of a long request body was sent.</summary>
    /// <param name="length">The length of the complete body.</param>
    internal void Sent(int length)
    {
        // The first part has also waited for the connection, which says nothing about the link's rate.
        if (Interlocked.Exchange(ref _uploadLength, length) > 0)
        {
            var pause = Time.GetElapsedTime(Volatile.Read(ref _lastProgressAt));
            Volatile.Write(ref _longestPauseTicks, Math.Max(_longestPauseTicks, pause.Ticks));
        }

        Volatile.Write(ref _lastProgressAt, Time.GetTimestamp());
    }

    internal void Received()
    {
        Volatile.Write(ref _uploadLength, 0);
        Volatile.Write(ref _lastProgressAt, Time.GetTimestamp());
        _monitor.RecordReceived(_endpoint);
    }

    /// <summary>
    /// Cancels the attempt if a limit has passed. A blocked caller also calls this, because timers need the thread
    /// pool.
    /// </summary>
    internal void Tick()
    {
        if (_isDisposed)
        {
            return;
        }

        if (TokenWatch is { IsReplaced: true })
        {
            HasOldToken = true;
            Reason = "the token was renewed";
            End();
            return;
        }

        var lastProgressAt = Volatile.Read(ref _lastProgressAt);
        var elapsed = Time.GetElapsedTime(StartedAt);
        // The last bytes of a body can still be in a socket buffer or a proxy after the client has written them, so the
        // client can't see when an upload ends. It assumes the slowest rate: 100 KiB may take 100 s. During that time,
        // any response from this node, also to another request, restarts the idle timeout.
        var mayBeUploading = elapsed.TotalSeconds < Volatile.Read(ref _uploadLength) / MinUploadRate;
        var activeAt = mayBeUploading ? Math.Max(lastProgressAt, _monitor.LastReceivedAt(_endpoint)) : lastProgressAt;

        // When an upload saturates the link, probes are lost or late. So a pause that the upload's own pace explains
        // counts neither as idleness nor as silence.
        var toleratedPause = mayBeUploading
            ? TimeSpan.FromTicks(Volatile.Read(ref _longestPauseTicks)) * PausesUntilQuiet
            : TimeSpan.Zero;
        var idleLeft = Longer(_limits.Idle, toleratedPause) - Time.GetElapsedTime(activeAt);
        var left = Shorter(idleLeft, _limits.Total - elapsed);
        WasIdleAtBalancer = Time.GetElapsedTime(activeAt) >= _limits.IdleAtBalancer && _monitor.IsBalancer(_endpoint);
        if (left <= TimeSpan.Zero || WasIdleAtBalancer)
        {
            End();
            return;
        }

        // Probes are useful if there is another node to go to, or to show that the node of an upload is alive.
        var isWatched = mayBeUploading || _monitor.HasAlternative(_endpoint);
        if (isWatched && ShouldAbandonNode(lastProgressAt, toleratedPause))
        {
            Reason = "the node is unresponsive, or is partitioned from the others";
            End();
            return;
        }

        // With neither a node nor a token to watch, only the limits matter, and rare ticks are enough.
        var period = isWatched || TokenWatch is not null ? Period : Period * 10;
        _ = _timer.Change(Shorter(left, period), Timeout.InfiniteTimeSpan);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _isDisposed = true;
        _timer.Dispose();
        _ = _caller.Unregister();
        _end.Dispose();
    }

    /// <summary>Has the node probed if the attempt is quiet, and returns whether to give up on that node.</summary>
    private bool ShouldAbandonNode(long lastProgressAt, TimeSpan toleratedPause)
    {
        if (Time.GetElapsedTime(lastProgressAt) < _monitor.Interval)
        {
            return false;
        }

        // Check also sends the probe. Other attempts use its result, so it runs even if this one must keep waiting.
        var isNodeSilent = _monitor.Check(_endpoint);
        var isOverdue = Time.GetElapsedTime(lastProgressAt) >= toleratedPause;
        return isNodeSilent && isOverdue && _limits.AbandonsSilentNode;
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
