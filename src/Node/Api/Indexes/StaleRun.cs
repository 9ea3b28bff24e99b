using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.Node.Api;

/// <summary>
/// Follows a scan of an index, and reports each long run of stale entries to the store. Later scans jump over it, so
/// the head of a queue is cheap while the sweep after a large range delete still runs.
/// </summary>
internal sealed class StaleRun(IRowReader view, TableIndex index, long revision, bool isPast, bool descending)
    : IDisposable
{
    // A jump needs a new cursor, and the store remembers only a few hundred runs.
    private const int MinEntries = 128;

    private ReadOnlyMemory<byte> _first;
    private ReadOnlyMemory<byte> _last;
    private long _entries;

    /// <summary>The scan calls this for every entry, in its order.</summary>
    public void Observe(ReadOnlyMemory<byte> entry, bool isStale)
    {
        if (!isStale)
        {
            End();
            return;
        }

        _first = _entries == 0 ? entry : _first;
        _last = entry;
        _entries++;
    }

    public void Dispose() => End();

    private void End()
    {
        if (_entries >= MinEntries)
        {
            var (lowest, highest) = descending ? (_last, _first) : (_first, _last);
            view.MarkStale(
                index.Entries,
                new KeyRange(lowest, (byte[])[.. highest.Span, 0]),
                _entries,
                revision,
                isPast
            );
        }

        _entries = 0;
    }
}
