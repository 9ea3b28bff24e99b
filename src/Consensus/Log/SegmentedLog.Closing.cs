namespace RaftCluster.Node.Consensus.Log;

// This part ends the log. After DisposeAsync, the writer thread writes what is pending, and then closes the files.
// After a failure, it closes them without writing more.
public sealed partial class SegmentedLog
{
    private readonly TaskCompletionSource _stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // The lock guards both. The failure is the error that has ended the log; null while it works.
    private LogFailedException? _failure;
    private bool _stopping;

    /// <summary>Writes and syncs what was appended, and closes the files.</summary>
    public async ValueTask DisposeAsync()
    {
        lock (_gate)
        {
            _stopping = true;
            WakeWriter();
        }

        await _stopped.Task;
    }

    private void ThrowIfUnusable()
    {
        if (_failure is { } failure)
        {
            throw new LogFailedException(failure.ExitCode, failure.Message);
        }

        ObjectDisposedException.ThrowIf(_stopping, this);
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
}
