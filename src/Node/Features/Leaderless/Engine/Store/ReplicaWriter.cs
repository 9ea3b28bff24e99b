using System.Diagnostics;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// The one thread that changes a replica, and its queue. It takes all queued batches, has <see cref="ReplicaRecords"/>
/// write them with one sync, and completes their callers. A batch has either changes of rows, or an exclusive action
/// that writes its own entry.
/// </summary>
/// <param name="schedule">
/// Null in production. A simulation has no threads, and runs the writer's iterations through this instead.
/// </param>
internal sealed class ReplicaWriter(
    ReplicaFiles files,
    ReplicaRecords records,
    Action<Action>? schedule,
    Action<StorageException> failed
)
{
    /// <summary>
    /// Above this many queued bytes, a client's write on this node waits before it adds more. Such a write can get its
    /// quorum from the other replicas while it is still queued here, so the queue of a slow disk would otherwise grow
    /// without limit. Changes whose callers wait for this disk are not counted.
    /// </summary>
    private const long MaxWaitingBytes = 16 << 20;

    private readonly TaskCompletionSource _stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // The queue of the writer thread, and its lock. That is a plain object, because the writer sleeps in Monitor.Wait.
    private readonly object _gate = new();
    private readonly Queue<ReplicaWrites> _waiting = new();
    private long _waitingBytes;
    private bool _stopping;

    // The timestamp at which the thread began its current write; 0 between writes.
    private long _writingSince;

    /// <summary>In a simulation, which has no writer thread: whether an iteration of the writer is scheduled.</summary>
    private bool _isScheduled;

    /// <summary>
    /// Whether so many bytes are queued for the disk that a new write should wait for the queue first.
    /// </summary>
    public bool IsBacklogged => Volatile.Read(ref _waitingBytes) > MaxWaitingBytes;

    /// <summary>How long the current write has taken so far; zero if there is none.</summary>
    public TimeSpan WriteAge =>
        Volatile.Read(ref _writingSince) is not 0 and var since ? Stopwatch.GetElapsedTime(since) : TimeSpan.Zero;

    /// <summary>Starts the thread. A simulation schedules the writes itself instead.</summary>
    public void Start()
    {
        if (schedule is null)
        {
            new Thread(Run) { IsBackground = true, Name = "leaderless" }.Start();
        }
    }

    /// <summary>Accepts no further change, and completes when the queued ones are written.</summary>
    public Task StopAsync()
    {
        lock (_gate)
        {
            _stopping = true;
            WakeWriter();
        }

        return _stopped.Task;
    }

    /// <summary>
    /// Runs an action on the writer thread, after all changes that are queued now, and with no other change in between.
    /// </summary>
    public Task RunAsync(Action action) => EnqueueAsync(writes: [], exclusiveAction: action);

    /// <summary>Queues one batch for the writer thread. The task completes when the batch is on disk.</summary>
    /// <param name="exclusiveAction">An action to run instead of changing rows; null for none.</param>
    /// <param name="keepsResults">Whether the task returns the rows' new records, or an empty array.</param>
    public Task<ReadOnlyMemory<byte>[]> EnqueueAsync(
        IReadOnlyList<ReplicaWrite> writes,
        Action? exclusiveAction = null,
        bool keepsResults = true
    )
    {
        var results = new ReadOnlyMemory<byte>[keepsResults ? writes.Count : 0];
        var done = new TaskCompletionSource<ReadOnlyMemory<byte>[]>(TaskCreationOptions.RunContinuationsAsynchronously);
        Enqueue(new ReplicaWrites(writes, Complete, keepsResults ? results : null, exclusiveAction));
        return done.Task;

        void Complete(bool isWritten)
        {
            if (isWritten)
            {
                done.TrySetResult(results);
            }
            else
            {
                done.TrySetException(new ObjectDisposedException(nameof(LocalReplica)));
            }
        }
    }

    public void Enqueue(in ReplicaWrites batch, int bytes = 0)
    {
        lock (_gate)
        {
            if (!_stopping)
            {
                _waiting.Enqueue(batch);
                _waitingBytes += bytes;
                WakeWriter();
                return;
            }
        }

        // The node is stopping, so report that nothing was written.
        batch.OnCompleted(false);
    }

    /// <summary>
    /// Wakes the writer thread. A simulation has no such thread, and schedules one iteration instead. Called under the
    /// lock.
    /// </summary>
    private void WakeWriter()
    {
        if (schedule is null)
        {
            Monitor.Pulse(_gate);
        }
        else if (!_isScheduled)
        {
            _isScheduled = true;
            schedule(RunOnce);
        }
    }

    /// <summary>
    /// One iteration of <see cref="Run"/> in a simulation, without the truncation of the log and the handling of
    /// failures. It never blocks in <c>WaitForBatches</c>, because only a queued batch or a stop schedules it.
    /// </summary>
    private void RunOnce()
    {
        var batches = new List<ReplicaWrites>();
        _isScheduled = false;
        if (WaitForBatches(batches))
        {
            Write(batches);
        }

        // A callback may have queued more and scheduled another iteration, which is then the one that ends the writer.
        if (_stopping && !_isScheduled)
        {
            _stopped.TrySetResult();
        }
    }

    /// <summary>The writer thread's loop. When it ends, it fails the changes that are still queued.</summary>
    private void Run()
    {
        var batches = new List<ReplicaWrites>();
        try
        {
            while (WaitForBatches(batches))
            {
                Write(batches);
                files.TruncateLogIfLong();
            }
        }
        catch (StorageException failure)
        {
            // This ends the process.
            failed(failure);
        }
        catch (Exception ended) when (ended is LogFailedException or ObjectDisposedException)
        {
            // The log has failed or is closed, so the process is exiting already.
        }
        finally
        {
            lock (_gate)
            {
                _stopping = true;
                batches.AddRange(_waiting);
                _waiting.Clear();
            }

            // False tells each caller that its changes are not known to be on disk.
            batches.ForEach(batch => batch.OnCompleted(false));
            _stopped.TrySetResult();
        }
    }

    /// <summary>
    /// Waits for queued changes, and moves them to <paramref name="batches"/>; false when the node is stopping and
    /// there are none.
    /// </summary>
    private bool WaitForBatches(List<ReplicaWrites> batches)
    {
        lock (_gate)
        {
            while (_waiting.Count == 0)
            {
                if (_stopping)
                {
                    return false;
                }

                Monitor.Wait(_gate);
            }

            batches.AddRange(_waiting);
            _waiting.Clear();
            _waitingBytes = 0;
            return true;
        }
    }

    /// <summary>
    /// Writes all batches, tells their callers that they are on disk, and empties the list. Batches that change no
    /// record are completed without a log entry.
    /// </summary>
    private void Write(List<ReplicaWrites> batches)
    {
        while (batches.Count > 0)
        {
            Volatile.Write(ref _writingSince, Stopwatch.GetTimestamp());
            var batchCount = records.WriteFirstBatches(batches);
            Volatile.Write(ref _writingSince, 0);
            for (var index = 0; index < batchCount; index++)
            {
                batches[index].OnCompleted(true);
            }

            batches.RemoveRange(0, batchCount);
        }
    }
}
