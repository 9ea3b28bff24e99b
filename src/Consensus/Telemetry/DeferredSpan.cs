using System.Diagnostics;

namespace RaftCluster.Node.Consensus.Telemetry;

/// <summary>
/// The span of a request that nobody traces. Only log lines, errors and forwarded requests need its ids, and most
/// requests have none of those. So it is created at its first use.
/// </summary>
internal sealed class DeferredSpan
{
    private static readonly AsyncLocal<DeferredSpan?> _current = new();

    private Activity? _span;
    private volatile bool _hasEnded;

    /// <summary>The span of the caller's request; null if it has no deferred one, or has ended.</summary>
    public static Activity? Current =>
        _current.Value is { _hasEnded: false } request
            ? LazyInitializer.EnsureInitialized(ref request._span, Create)
            : null;

    public static void Begin() => _current.Value = new DeferredSpan();

    public static void End() => _current.Value?._hasEnded = true;

    // Starting draws the ids. Stopping at once leaves the caller's ambient span as it was.
    private static Activity Create()
    {
        var span = new Activity(nameof(DeferredSpan)).Start();
        span.Stop();
        return span;
    }
}
