using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Limits how many pages are being compared with one node at once, as TCP's congestion window does. A page takes two
/// round trips, so many must overlap to fill a long link: a connection with a long round trip. The limit (the width)
/// rises by one for each page that ends in time, and falls by one for each that has queued for the link or a disk. So
/// the pages' memory follows what the link carries, whatever the size of the rows. Thread-safe.
/// </summary>
/// <param name="time">Measures the pages.</param>
internal sealed class PageWindow(Func<TimeSpan> roundTrip, TimeProvider time)
{
    /// <summary>The initial and least width.</summary>
    public const int MinPages = 4;

    public const int MaxPages = 48;

    /// <summary>A page that takes this many round trips counts as having queued.</summary>
    private const int QueuedAfterRoundTrips = 4;

    private readonly Lock _gate = new();

    // Completes when the next page ends; null while nothing waits for that.
    private TaskCompletionSource? _freed;
    private int _width;
    private int _pagesInFlight;

    // The shortest round trip since the window was last empty. The current round trip is no good baseline, because on a
    // saturated link it includes the time in queues.
    private TimeSpan _shortestRoundTrip;

    /// <summary>Whether a single comparison should have several pages in flight.</summary>
    public bool IsLinkLong => Pacing.IsLong(roundTrip());

    /// <summary>Waits until a page may begin.</summary>
    /// <returns>The timestamp to pass to <see cref="End"/>.</returns>
    public async Task<long> BeginAsync(CancellationToken stop)
    {
        while (true)
        {
            Task freed;
            var current = roundTrip();
            lock (_gate)
            {
                // An empty window starts over, because the link may have changed.
                var isEmpty = _pagesInFlight == 0;
                _width = isEmpty ? MinPages : _width;
                _shortestRoundTrip = isEmpty || current < _shortestRoundTrip ? current : _shortestRoundTrip;
                if (_pagesInFlight < _width)
                {
                    _pagesInFlight++;
                    return time.GetTimestamp();
                }

                freed = (_freed ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
            }

            await freed.WaitAsync(stop);
        }
    }

    /// <summary>Records that a page has ended, in any way.</summary>
    public void End(long beganAt)
    {
        lock (_gate)
        {
            var hasQueued = time.GetElapsedTime(beganAt) >= _shortestRoundTrip * QueuedAfterRoundTrips;
            _width = Math.Clamp(_width + (hasQueued ? -1 : 1), MinPages, MaxPages);
            _pagesInFlight--;
            Interlocked.Exchange(ref _freed, null)?.SetResult();
        }
    }
}
