namespace RaftCluster.Node.Consensus.Log;

// SegmentedLog is the Raft log, in files called segments. This part is its writer thread, which repeats these steps:
// 1. TakeBatch: sleep until there is work, and take all pending entries (appended, but not written yet) as one batch.
// 2. ResetOnDisk, rarely: a snapshot has emptied the log in memory (_pendingReset), and the disk must follow.
// 3. WriteBatch: write the batch, sync once, and complete the callers that wait for it (_waiters).
// 4. RemoveDropped: delete the segments that compaction no longer needs.
// While the thread sleeps, a follower's StoreAsync may do step 3 on its own thread, to save a thread switch.
public sealed partial class SegmentedLog
{
    private readonly SegmentFactory _factory;
    private readonly SegmentWriter _writer;
    private readonly Thread _thread;
    private readonly TaskCompletionSource _stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // These three are used by the one thread that is writing, without the lock. They hold where each entry of the batch
    // was written, the waiters that its sync has satisfied, and the batch itself.
    private readonly List<Location> _locations = [];
    private readonly List<SyncWaiter> _satisfiedWaiters = [];
    private List<Pending> _batch = [];

    // The lock _gate guards all fields from here on.
    private bool _isWriterAsleep;
    private bool _sleepsWithoutTimeout;

    // Whether a caller of StoreAsync is writing a batch on its own thread. The writer thread must wait meanwhile.
    private bool _callerIsWriting;
    private bool _stopping;

    // Whether DropBefore has work for the writer thread, and the highest index that it was given; 0 for none.
    private bool _dropRequested;
    private long _dropBefore;

    // How many batches were taken, and that count when the last sync mark was written (-1 before the first). A sync
    // mark is a record which says that everything before it is on disk. Without it, the next start could not tell
    // damage in the last batch from a write that a crash has torn.
    private long _batchCount;
    private long _batchCountAtLastMark = -1;

    // The lowest index at which the log was truncated while the current batch was being written outside the lock;
    // long.MaxValue if it was not.
    private long _truncatedDuringBatch = long.MaxValue;

    // The probe that the next batch completes, and the one that the writer thread has taken; null for none.
    private TaskCompletionSource? _nextProbe;
    private TaskCompletionSource? _takenProbe;

    public SyncTimes Syncs => _writer.Times;

    public Task ProbeAsync()
    {
        lock (_gate)
        {
            if (_stopping)
            {
                return Task.CompletedTask;
            }

            _nextProbe ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            WakeWriter();
            return _nextProbe.Task;
        }
    }

    /// <summary>Whether the writer thread must act. <c>_failure</c> is the error that has ended the log.</summary>
    private bool HasWork =>
        _pending.Count > 0
        || _stopping
        || _dropRequested
        || _pendingReset is not null
        || _nextProbe is not null
        || _failure is not null;

    /// <summary>
    /// Wakes the writer thread if it has work. While a caller writes, <see cref="WriteOnCallerThread"/> does that
    /// afterwards. Called under the lock.
    /// </summary>
    private void WakeWriter()
    {
        if (_isWriterAsleep && !_callerIsWriting && HasWork)
        {
            Monitor.Pulse(_gate);
        }
    }

    /// <summary>
    /// The writer thread's loop: take all pending entries, write them, sync once, and complete the waiters.
    /// </summary>
    private void WriteLoop()
    {
        try
        {
            while (TakeBatch(out var work, out var reset))
            {
                if (work == Work.Mark)
                {
                    _writer.Mark();
                    continue;
                }

                if (reset is not null)
                {
                    ResetOnDisk(reset);
                }

                if (_takenProbe is not null && _batch.Count == 0)
                {
                    _writer.Probe();
                }

                WriteBatch();
                RollIfRequested();
                _takenProbe?.SetResult();
                RemoveDropped();
            }

            // A clean stop, so record that the last batch is complete.
            if (_failure is null)
            {
                _writer.Mark();
                _writer.Sync();
            }
        }
#pragma warning disable CA1031 // Whatever it is: a log that can't be written on must end the process, by name.
        catch (Exception thrown)
#pragma warning restore CA1031
        {
            Fail(thrown);
        }
        finally
        {
            Close();
        }
    }

    /// <summary>
    /// Writes the batch on the caller's thread, which has taken over from the writer thread, and then hands writing
    /// back.
    /// </summary>
    private void WriteOnCallerThread()
    {
        try
        {
            WriteBatch();
        }
#pragma warning disable CA1031 // As on the writer's thread.
        catch (Exception thrown)
#pragma warning restore CA1031
        {
            Fail(thrown);
        }

        lock (_gate)
        {
            _callerIsWriting = false;
            // RemoveDropped postpones its work until a truncation is on disk, and only the writer thread calls it. This
            // batch may have had that truncation, so request the removal again if segments are left to remove.
            _dropRequested |= _dropBefore > 0 && _index.HasBefore(_dropBefore);

            // A writer thread that sleeps without a timeout would never write the mark for this batch.
            if (_sleepsWithoutTimeout || HasWork)
            {
                Monitor.Pulse(_gate);
            }
        }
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

    /// <summary>Waits for something to do and takes all of it.</summary>
    /// <param name="reset">A reset to perform before the batch is written; null for none.</param>
    /// <returns>False when everything is done and the log is to be closed.</returns>
    private bool TakeBatch(out Work work, out PendingReset? reset)
    {
        lock (_gate)
        {
            while (_callerIsWriting || !HasWork)
            {
                // Sleep until there is work. If the log stays idle for MarkAfter, write the sync mark. No timeout is
                // needed if the last batch has its mark, or if a caller is writing, which pulses when it is done.
                var batches = _batchCount;
                _isWriterAsleep = true;
                _sleepsWithoutTimeout = _callerIsWriting || _batchCountAtLastMark == batches;
                var woken = Monitor.Wait(_gate, _sleepsWithoutTimeout ? Timeout.InfiniteTimeSpan : _options.MarkAfter);
                _isWriterAsleep = _sleepsWithoutTimeout = false;
                var stayedIdle = !woken && !_callerIsWriting && !HasWork && _batchCount == batches;
                if (stayedIdle)
                {
                    work = Work.Mark;
                    reset = null;
                    _batchCountAtLastMark = batches;
                    return true;
                }
            }

            // Close after a failure, or when the log is stopping and no work is left.
            work = Work.Write;
            reset = _pendingReset;
            var isAllDone = _pending.Count == 0 && !_dropRequested && reset is null;
            if (_failure is not null || (_stopping && isAllDone))
            {
                return false;
            }

            (_takenProbe, _nextProbe) = (_nextProbe, null);
            TakePending();
            return true;
        }
    }

    /// <summary>Moves the pending entries into the batch. Called by the thread that will write it.</summary>
    private void TakePending()
    {
        (_batch, _pending) = (_pending, _batch);
        _truncatedDuringBatch = long.MaxValue;
        _batchCount++;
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

    /// <summary>Removes segments that <see cref="DropBefore"/> no longer needs.</summary>
    private void RemoveDropped()
    {
        IReadOnlyList<Segment> dropped;
        lock (_gate)
        {
            var isCutOnlyInMemory = _pendingReset is not null || _truncatedDuringBatch != long.MaxValue;
            if (_dropBefore == 0 || isCutOnlyInMemory)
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

    /// <summary>Ends the process. If the handler returns, as in tests, the log rejects all later calls.</summary>
    private void Fail(Exception thrown)
    {
        lock (_gate)
        {
            if (_failure is not null)
            {
                return;
            }

            // Under the lock, so that nothing more is acknowledged, whatever the delegate does.
            _failure = LogFaults.Stop(_fatal, thrown);
            WakeWriter();
        }
    }

    /// <summary>
    /// Runs when the writer thread ends. Fails all that still waits, and releases the segments, including those that a
    /// pending reset has made void.
    /// </summary>
    private void Close()
    {
        var waiting = new List<SyncWaiter>();
        lock (_gate)
        {
            _stopping = true;
            _waiters.TakeFrom(index: 0, waiting);
        }

        foreach (var waiter in waiting)
        {
            waiter.Fail(Closed());
        }

        _pendingReset?.Done.SetException(Closed());
        _takenProbe?.TrySetResult();
        _nextProbe?.SetResult();

        _factory.Dispose();
        _options.SyncMarker?.Dispose();
        foreach (var segment in _index.Segments.Concat(_voidSegments))
        {
            segment.Release();
        }

        _directory?.Dispose();
        _stopped.SetResult();
    }

    private LogFailedException Closed() =>
        new(_failure?.ExitCode ?? ExitCode.Internal, _failure?.Message ?? "the Raft log was closed");

    private enum Work
    {
        Write,

        /// <summary>Write the mark that says that the last sync succeeded.</summary>
        Mark,
    }
}
