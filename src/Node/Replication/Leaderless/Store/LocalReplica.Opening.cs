using RaftCluster.Node.Consensus.Log;
using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>
/// Opens and closes the replica's two parts: a write-ahead log, and a RocksDB store with the rows. A write is synced
/// only to the log, so after a crash the store lags behind, and opening replays the missing entries. The log has the
/// same implementation as the Raft log, but is local to this replica.
/// </content>
internal sealed partial class LocalReplica
{
    // The size of each file of the log, and how much of its end is cached in memory.
    private const int SegmentBytes = 8 << 20;
    private const int LogMemoryBytes = 1 << 20;

    // The size of RocksDB's buffer for writes, and how much of the log a replay reads at once.
    private const int WriteBufferBytes = 16 << 20;
    private const int ReplayBatchBytes = 8 << 20;

    /// <summary>Opens the replica in a data folder, or creates one there.</summary>
    /// <param name="failed">Called when the store has failed, so that the process must end.</param>
    /// <param name="name">The name of its folder; another than the default for one that was set aside.</param>
    /// <param name="environment">A simulation's log, store and scheduler; null for the real ones.</param>
    /// <param name="node">The node that will write to it; null if it is only read.</param>
    /// <exception cref="StorageException">The store or its log can't be used.</exception>
    public static LocalReplica Open(
        string dataFolder,
        Action<StorageException> failed,
        string name = FolderName,
        ReplicaEnvironment? environment = null,
        string? node = null
    )
    {
        environment ??= ReplicaEnvironment.Real;
        var folder = Path.Combine(dataFolder, name);

        // OnLogFailure reads this, possibly on another thread.
        var isOpen = false;
        var logFolder = Path.Combine(folder, "log");
        var log =
            environment.OpenLog?.Invoke(logFolder)
            ?? SegmentedLog.Open(
                logFolder,
                new SegmentedLogOptions { SegmentBytes = SegmentBytes, MemoryBytes = LogMemoryBytes },
                OnLogFailure
            );
        ReplicaStore? store = null;
        try
        {
            store = OpenStore(folder, environment);
            Replay(folder, log, store);
            var replica = new LocalReplica(log, store, failed, environment);

            // Store that the folder was opened once more (a run), by which a later rollback is detected. A new replica
            // also gets its id (Origin) here.
            replica.StartRun();
            if (node is not null)
            {
                replica.Claim(node);
            }

#if CHAOS
            // A deliberate bug, which the chaos tests must detect: a replica that has lost its rows keeps its id.
            replica.Origin = StateMachine.Mutant.Is(StateMachine.Mutant.OriginOutlivesStore)
                ? StateMachine.Replicas.ReplicaRecord.HashOf(System.Text.Encoding.UTF8.GetBytes(dataFolder))
                : replica.Origin;
#endif
            Volatile.Write(ref isOpen, true);

            // One thread runs all writes. A simulation schedules them itself instead.
            if (environment.ScheduleWrites is null)
            {
                new Thread(replica.Run) { IsBackground = true, Name = "leaderless" }.Start();
            }

            return replica;
        }
        catch
        {
            // Close the files, so that the caller can set a damaged folder aside.
            store?.Dispose();
            log.DisposeAsync().AsTask().GetAwaiter().GetResult();
            throw;
        }

        // The log reports a failure with the exit code that it suggests. During the opening, that becomes an exception
        // for the caller. Later, it ends the process.
        void OnLogFailure(int exitCode, string why)
        {
            var kind = exitCode == ExitCode.Corrupt ? StorageFault.Corrupt : StorageFault.Disk;
            var fault = new StorageException(folder, kind, why);
            if (!Volatile.Read(ref isOpen))
            {
                throw fault;
            }

            failed(fault);
        }
    }

    /// <summary>Finishes the queued changes, and closes the files.</summary>
    public async ValueTask DisposeAsync()
    {
        // No change is queued from now on, and the writer thread ends once its queue is empty.
        lock (_gate)
        {
            _stopping = true;
            WakeWriter();
        }

        // Wait for the writer, and then for a truncation of the log that it may have started.
        await _stopped.Task;
        await _truncating;
        await _log.DisposeAsync();
        _store.Dispose();
    }

    private static ReplicaStore OpenStore(string folder, ReplicaEnvironment environment) =>
        environment.OpenStore(
            Path.Combine(folder, "rows"),
            new RowStoreOptions
            {
                BlockCacheBytes = MemoryPlan.OfProcess.ReplicaCache,
                WriteBufferBytes = WriteBufferBytes,
                BackgroundJobs = 1,
            }
        );

    /// <summary>Applies the log entries that the store lacks after a crash or a stop.</summary>
    private static void Replay(string folder, IRaftLog log, ReplicaStore store)
    {
        // Applied is the index of the last entry that the store has. If that is 100, the log must start at 101 or
        // earlier, and end at 100 or later. Otherwise one of the two has lost data.
        var isStoreAhead = store.Applied > log.LastIndex;
        var lacksNextEntry = store.Applied + 1 < log.FirstIndex;
        if (isStoreAhead || lacksNextEntry)
        {
            throw new StorageException(
                folder,
                StorageFault.Corrupt,
                $"its rows stand at entry {store.Applied}, and its log has {log.FirstIndex} to {log.LastIndex}"
            );
        }

        while (store.Applied < log.LastIndex)
        {
            foreach (var entry in log.Read(store.Applied + 1, log.LastIndex, ReplayBatchBytes))
            {
                store.Apply(entry.Index, entry.Payload.Span);
            }
        }
    }
}
