namespace RaftCluster.Node.Consensus.Log;

// This part is the writer thread. It sleeps until there is work, and then does all of it in the order of WriteLoop.
// While it sleeps, a follower's StoreAsync may write a batch on its own thread, to save a thread switch.
public sealed partial class SegmentedLog
{
    private readonly SegmentFactory _factory;
    private readonly SegmentWriter _writer;
    private readonly Thread _thread;

    // The lock _gate guards all fields from here on.
    private bool _isWriterAsleep;
    private bool _sleepsWithoutTimeout;

    // Whether a caller of StoreAsync is writing a batch on its own thread. The writer thread must wait meanwhile.
    private bool _callerIsWriting;

    // How many batches were taken, and that count at the last sync record (-1 before the first). A sync record, the
    // "mark" of the file format, says that everything before it is on disk. Without it, the next start could not tell
    // corruption in the last batch from a torn write.
    private long _batchCount;
    private long _batchCountAtSyncRecord = -1;

    // A probe checks that the disk responds, even while the log is idle. These are the one that is requested, and the
    // one that the writer thread has taken; null for none.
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

    /// <summary>Whether the writer thread must act.</summary>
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

    private void WriteLoop()
    {
        try
        {
            while (WaitForWork(out var isIdle, out var reset))
            {
                if (isIdle)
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

            // A writer thread that sleeps without a timeout would never write the sync record for this batch.
            if (_sleepsWithoutTimeout || HasWork)
            {
                Monitor.Pulse(_gate);
            }
        }
    }

    /// <summary>Sleeps until there is work, and takes all of it: the batch, the probe and the reset.</summary>
    /// <param name="isIdle">Whether no work came, and the sync record is due instead.</param>
    /// <param name="reset">A reset to perform before the batch is written; null for none.</param>
    /// <returns>False when everything is done and the log is to be closed.</returns>
    private bool WaitForWork(out bool isIdle, out PendingReset? reset)
    {
        lock (_gate)
        {
            while (_callerIsWriting || !HasWork)
            {
                // The sync record is due after MarkAfter. No timeout is needed if the last batch has one, or if a
                // caller is writing, which pulses when it is done.
                var batches = _batchCount;
                _isWriterAsleep = true;
                _sleepsWithoutTimeout = _callerIsWriting || _batchCountAtSyncRecord == batches;
                var woken = Monitor.Wait(_gate, _sleepsWithoutTimeout ? Timeout.InfiniteTimeSpan : _options.MarkAfter);
                _isWriterAsleep = _sleepsWithoutTimeout = false;
                isIdle = !woken && !_callerIsWriting && !HasWork && _batchCount == batches;
                if (isIdle)
                {
                    reset = null;
                    _batchCountAtSyncRecord = batches;
                    return true;
                }
            }

            // Close after a failure, or when the log is stopping and no work is left.
            isIdle = false;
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
}
