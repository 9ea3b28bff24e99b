using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Log;

// SegmentedLog is the Raft log, in files called segments. This part empties it after a snapshot was installed:
// 1. ResetAsync empties the state in memory at once, and wakes the writer thread.
// 2. If that thread was writing a batch of old entries meanwhile, it discards them (DiscardBatch).
// 3. It starts a new segment whose header declares all earlier ones void, and then deletes those (ResetOnDisk).
// A crash so leaves the old log or the new one, never a mix.
public sealed partial class SegmentedLog
{
    // Guarded by the lock: the reset that the writer has yet to perform, and the segments that it makes void.
    private readonly List<Segment> _voidSegments = [];
    private PendingReset? _pendingReset;

    /// <summary>
    /// Discards all entries, so that the log continues after the last entry of an installed snapshot, which has this
    /// index and term. Completes when the reset is on disk.
    /// </summary>
    public async ValueTask ResetAsync(long index, long term)
    {
        var abandonedWaiters = new List<SyncWaiter>();
        PendingReset reset;
        lock (_gate)
        {
            ThrowIfUnusable();
            Invariant.Holds(
                index >= 1 && term >= 1 && _terms.TermAt(index) != term,
                "the log may be reset only to an entry that it lacks"
            );
            Invariant.Holds(_pendingReset is null, "only one reset of the log may run at a time");
            _pendingReset = reset = new PendingReset(
                index,
                term,
                new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)
            );

            // Drop the entries that wait to be written, the segments, and what is cached about their entries.
            _pending.Clear();
            _voidSegments.AddRange(_index.RemoveAll());
            _terms = new TermIndex(index, term);
            _recent = new RecentEntries(index + 1, _options.MemoryBytes);

            // Take all callers that wait for a sync, because their entries are voided. A pending request to drop old
            // segments is obsolete too.
            _waiters.TakeFrom(index: 0, abandonedWaiters);
            _dropBefore = 0;
            _dropRequested = false;

            // The log is empty: its first index is after its last.
            Volatile.Write(ref _lastIndex, index);
            Volatile.Write(ref _syncedIndex, index);
            Volatile.Write(ref _firstIndex, index + 1);
            WakeWriter();
        }

        Complete(abandonedWaiters, synced: false);
        await reset.Done.Task;
    }

    /// <summary>
    /// The writer's part of a reset. The reset is on disk before any later entry, and before any old segment is
    /// removed.
    /// </summary>
    private void ResetOnDisk(PendingReset reset)
    {
        var segment = _writer.Reset(reset.Index, reset.Term);
        Segment[] old;
        lock (_gate)
        {
            _index.Add(segment);
            old = [.. _voidSegments.OrderBy(voided => voided.Header.Sequence)];
            _voidSegments.Clear();
            _pendingReset = null;
        }

        reset.Done.SetResult();
        foreach (var voided in old)
        {
            _factory.Remove(voided);
        }
    }

    /// <summary>
    /// Discards a batch that was being written when the log was reset. Its segments are void too: they hold only
    /// discarded entries, and are removed. Called under the lock.
    /// </summary>
    private void DiscardBatch(List<Location> locations)
    {
        foreach (var (segment, _) in locations)
        {
            if (!_voidSegments.Contains(segment))
            {
                _voidSegments.Add(segment);
            }
        }
    }

    private sealed record PendingReset(long Index, long Term, TaskCompletionSource Done);
}
