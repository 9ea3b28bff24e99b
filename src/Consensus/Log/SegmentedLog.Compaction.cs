using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Log;

// This part deletes the oldest segments once a snapshot covers them. DropBefore requests that, and the writer thread
// does it between two batches.
public sealed partial class SegmentedLog
{
    // Whether DropBefore has work for the writer thread, and the highest index that it was given; 0 for none. The
    // lock guards both.
    private bool _dropRequested;
    private long _dropBefore;

    /// <summary>Has the writer thread delete the segments whose entries are all below an index.</summary>
    public void DropBefore(long index)
    {
        lock (_gate)
        {
            ThrowIfUnusable();
            Invariant.Holds(index <= _syncedIndex + 1, "only synced entries may be dropped from the log");
            if (index > _dropBefore)
            {
                _dropBefore = index;
                _dropRequested = true;
                WakeWriter();
            }
        }
    }

    /// <summary>Deletes the segments that <see cref="DropBefore"/> has released.</summary>
    private void RemoveDropped()
    {
        IReadOnlyList<Segment> dropped;
        lock (_gate)
        {
            var isTruncationPending = _pendingReset is not null || _truncatedDuringBatch != long.MaxValue;
            if (_dropBefore == 0 || isTruncationPending)
            {
                // While a truncation or a reset is not on disk, a segment that looks unused may be needed after a
                // crash. The next batch writes it, and then this method runs again.
                return;
            }

            _dropRequested = false;
            dropped = _index.RemoveBefore(_dropBefore);
            // The log now starts after the last removed entry; a segment may have none. That entry becomes the floor,
            // whose term stays known.
            var last = dropped.LastOrDefault(segment => segment.Count > 0);
            if (last is not null)
            {
                Volatile.Write(ref _firstIndex, last.Last + 1);
                _terms.RaiseFloor(last.Last);
                _recent.DropBefore(_firstIndex);
            }
        }

        // Remove the oldest first, each durably before the next, so that a crash leaves no gap between segments.
        foreach (var segment in dropped)
        {
            _factory.Remove(segment);
        }
    }
}
