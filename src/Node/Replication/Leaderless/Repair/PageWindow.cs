using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Limits the pages that are being compared with one node. A page takes two round trips, so many must overlap to fill
/// a long link. The window widens while pages take little longer than that, and narrows when they queue for the link or
/// a disk. So their memory follows what the link carries, whatever the size of the rows. Thread-safe.
/// </summary>
/// <param name="roundTrip">Returns the duration of the quickest recent call to the node.</param>
/// <param name="time">Measures the pages.</param>
internal sealed class PageWindow(Func<TimeSpan> roundTrip, TimeProvider time)
{
    /// <summary>The initial and least width.</summary>
    public const int MinPages = 4;

    /// <summary>The greatest width.</summary>
    public const int MaxPages = 48;

    private const int QueuedAfterRoundTrips = 4;

    private readonly Lock _gate = new();
    private TaskCompletionSource? _freed;
    private int _width;
    private int _pages;

    // The shortest since the window was last empty. On a full link, even the quickest recent call has queued.
    private TimeSpan _roundTrip;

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
                _width = _pages == 0 ? MinPages : _width;
                _roundTrip = _pages == 0 || current < _roundTrip ? current : _roundTrip;
                if (_pages < _width)
                {
                    _pages++;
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
            var hasQueued = time.GetElapsedTime(beganAt) >= _roundTrip * QueuedAfterRoundTrips;
            _width = Math.Clamp(_width + (hasQueued ? -1 : 1), MinPages, MaxPages);
            _pages--;
            Interlocked.Exchange(ref _freed, null)?.SetResult();
        }
    }
}
