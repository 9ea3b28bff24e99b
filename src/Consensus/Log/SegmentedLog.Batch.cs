namespace RaftCluster.Node.Consensus.Log;

// This part is the group commit: the pending entries become one batch, which is written with one fsync. One thread at a
// time has the batch. It takes and publishes the batch under the lock, and writes it outside.
public sealed partial class SegmentedLog
{
    // The entries, where each was written, and the waiters that the fsync has satisfied. They need no lock.
    private List<Pending> _batch = [];
    private readonly List<Location> _locations = [];
    private readonly List<SyncWaiter> _satisfiedWaiters = [];

    // The lowest index at which the log was truncated while the current batch was being written outside the lock;
    // long.MaxValue if it was not. The lock guards it.
    private long _truncatedDuringBatch = long.MaxValue;

    /// <summary>Moves the pending entries into the batch. Called by the thread that will write it.</summary>
    private void TakePending()
    {
        (_batch, _pending) = (_pending, _batch);
        _truncatedDuringBatch = long.MaxValue;
        _batchCount++;
    }

    /// <summary>Writes the batch that was taken, syncs it, and completes the waiters.</summary>
    private void WriteBatch()
    {
        if (_batch.Count == 0)
        {
            return;
        }

        foreach (var (entry, previousTerm) in _batch)
        {
            _locations.Add(_writer.Add(entry, previousTerm));
        }

#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.Mutant.AcknowledgeBeforeFlush))
        {
            Publish();
            Complete(_satisfiedWaiters, synced: true);
            _satisfiedWaiters.Clear();
            Thread.Yield();
        }
#endif
        _writer.Sync();
        Publish();
        Complete(_satisfiedWaiters, synced: true);
        _batch.Clear();
        _locations.Clear();
        _satisfiedWaiters.Clear();
    }

    /// <summary>
    /// Called when the batch is on disk. Makes its entries readable from there, and collects their waiters.
    /// </summary>
    private void Publish()
    {
        lock (_gate)
        {
            // The log was reset (emptied) while this batch was being written, so the batch is no part of it.
            if (_pendingReset is not null)
            {
                DiscardBatch(_locations);
                return;
            }

            for (var i = 0; i < _batch.Count; i++)
            {
                _index.Put(_batch[i].Entry.Index, _locations[i].Segment, _locations[i].Offset);
            }

            // Entries that were truncated while they were being written are on disk, but no longer in the log. For
            // example, if the batch had 10 to 20 and a new leader has replaced 15, only 14 counts as synced.
            _index.TruncateFrom(_truncatedDuringBatch);
            Volatile.Write(ref _syncedIndex, Math.Min(_batch[^1].Entry.Index, _truncatedDuringBatch - 1));
            // Entries that are on disk may now leave the cache of recent entries.
            _recent.Evict(_syncedIndex);
            _waiters.TakeUpTo(_syncedIndex, _satisfiedWaiters);
        }
    }
}
