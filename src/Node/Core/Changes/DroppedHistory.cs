using System.Collections.Concurrent;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Changes;

/// <summary>
/// Retains the view from before a compaction until the readers that kept up have passed it. Otherwise a node that
/// applies many entries at once would drop changes before they could be sent. Thread-safe.
/// </summary>
/// <remarks>
/// For example, a reader of the change feed is at revision 90. The node applies 91 to 100, and then a compaction up to
/// 100, before the reader has run. The store hands this class a view from just before the compaction, and the reader
/// gets 91 to 100 from that. A timer releases the view afterwards.
/// </remarks>
internal sealed class DroppedHistory : IDisposable
{
    private const int MaxViews = 16;

    /// <summary>
    /// How long a view is retained at most, because it pins disk space. A slower reader gets "compacted".
    /// </summary>
    private static readonly TimeSpan _maxRetention = TimeSpan.FromSeconds(10);

    // How often the oldest view is checked for release.
    private static readonly TimeSpan _period = TimeSpan.FromMilliseconds(50);

    private readonly ChangeHub _hub;

    // The readers that have kept up. It is used as a set, so the values mean nothing.
    private readonly ConcurrentDictionary<ChangeCursor, byte> _cursors = new();
    private readonly Lock _gate = new();

    // The retained views, oldest first, each with the timestamp since which it is retained.
    private readonly Queue<(IRetainedView View, long Since)> _views = new();
    private readonly ITimer _timer;
    private bool _isDisposed;

    public DroppedHistory(ChangeHub hub)
    {
        _hub = hub;
        _timer = hub.Time.CreateTimer(
            static self => ((DroppedHistory)self!).Release(),
            this,
            Timeout.InfiniteTimeSpan,
            Timeout.InfiniteTimeSpan
        );
        hub.Store.DroppingHistory = Retain;
    }

    /// <summary>Whether the disk is low. Views are then released at once, because they pin disk space.</summary>
    public Func<bool>? IsDiskLow { get; set; }

    /// <summary>Registers a reader that has reached the end of the change log.</summary>
    public void Add(ChangeCursor cursor) => _cursors.TryAdd(cursor, 0);

    public void Remove(ChangeCursor cursor) => _cursors.TryRemove(cursor, out _);

    /// <summary>
    /// Opens a view from which to read the changes of a revision. That is the newest view, unless it has dropped the
    /// revision and a retained one still has it.
    /// </summary>
    public IRowReader Read(long revision)
    {
        var newest = _hub.Store.Read();

        // A change is read with the row as it was before. After a compaction up to revision 100, the newest view has
        // the changes of 100, but may lack those earlier rows. So for 100 itself, a retained view is preferred too.
        if (revision > newest.OldestRevision)
        {
            return newest;
        }

        lock (_gate)
        {
            foreach (var (view, _) in _views)
            {
                if (view.OldestRevision <= revision && revision <= view.Revision)
                {
                    newest.Dispose();
                    return view.Read();
                }
            }
        }

        return newest;
    }

    public void Dispose()
    {
        _hub.Store.DroppingHistory = null;
        lock (_gate)
        {
            _isDisposed = true;
            _timer.Dispose();
            while (_views.TryDequeue(out var retained))
            {
                retained.View.Dispose();
            }
        }
    }

    /// <summary>Called by the store just before a compaction, with a view that this class must dispose.</summary>
    private void Retain(IRetainedView view)
    {
        lock (_gate)
        {
            if (_isDisposed || _cursors.IsEmpty || _views.Count == MaxViews)
            {
                view.Dispose();
                return;
            }

            _views.Enqueue((view, _hub.Time.GetTimestamp()));
            if (_views.Count == 1)
            {
                _timer.Change(_period, Timeout.InfiniteTimeSpan);
            }
        }
    }

    /// <summary>The timer's callback: disposes the oldest views as far as no reader needs them.</summary>
    private void Release()
    {
        while (true)
        {
            (IRetainedView View, long Since) oldest;
            lock (_gate)
            {
                if (!_views.TryPeek(out oldest))
                {
                    return;
                }
            }

            // Check outside the lock, which the apply thread takes too.
            var isNeeded = IsNeeded(oldest.View.Revision, oldest.Since);
            lock (_gate)
            {
                if (_isDisposed)
                {
                    return;
                }

                if (isNeeded)
                {
                    _timer.Change(_period, Timeout.InfiniteTimeSpan);
                    return;
                }

                _views.Dequeue().View.Dispose();
                if (_views.Count == 0)
                {
                    return;
                }
            }
        }
    }

    private bool IsNeeded(long revision, long since)
    {
        if (_cursors.IsEmpty || _hub.Time.GetElapsedTime(since) >= _maxRetention || IsDiskLow?.Invoke() == true)
        {
            return false;
        }

        // Until the hub has reached the revision, it has not told the readers of all changes, so any may need the view.
        return _hub.Reached < revision || _cursors.Any(cursor => !cursor.Key.HasPassed(revision));
    }
}
