using RaftCluster.Node.Consensus.Log;
using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>Opening and closing the log and the store.</content>
internal sealed partial class LocalReplica
{
    private const int SegmentBytes = 8 << 20;
    private const int LogMemoryBytes = 1 << 20;
    private const int WriteBufferBytes = 16 << 20;
    private const int ReplayBatchBytes = 8 << 20;

    /// <summary>Opens the replica in a data folder, or creates one there.</summary>
    /// <param name="dataFolder">The data folder.</param>
    /// <param name="failed">Called when the store has failed, so that the process must end.</param>
    /// <param name="name">The name of its folder.</param>
    /// <param name="environment">The environment; null for the real one.</param>
    /// <exception cref="StorageException">The store or its log can't be used.</exception>
    public static LocalReplica Open(
        string dataFolder,
        Action<StorageException> failed,
        string name = FolderName,
        ReplicaEnvironment? environment = null
    )
    {
        environment ??= ReplicaEnvironment.Real;
        var folder = Path.Combine(dataFolder, name);
        var isOpen = false;
        var logFolder = Path.Combine(folder, "log");
        var log =
            environment.OpenLog?.Invoke(logFolder)
            ?? SegmentedLog.Open(
                logFolder,
                new SegmentedLogOptions { SegmentBytes = SegmentBytes, MemoryBytes = LogMemoryBytes },
                (code, why) =>
                    OnLogFailure(
                        new StorageException(
                            folder,
                            code == ExitCode.Corrupt ? StorageFault.Corrupt : StorageFault.Disk,
                            why
                        )
                    )
            );
        ReplicaStore? store = null;
        try
        {
            store = OpenStore(folder, environment);
            Replay(folder, log, store);
            var replica = new LocalReplica(log, store, failed, environment);
            // A run is one opening of the folder. Its id lets other nodes detect a rollback.
            replica.StartRun();
#if CHAOS
            replica.Origin = StateMachine.Mutant.Is(StateMachine.Mutant.OriginOutlivesStore)
                ? StateMachine.Replicas.ReplicaRecord.HashOf(System.Text.Encoding.UTF8.GetBytes(dataFolder))
                : replica.Origin;
#endif
            Volatile.Write(ref isOpen, true);
            // Unless the environment schedules the writes itself, the replica gets its own writer thread.
            if (environment.ScheduleWrites is null)
            {
                new Thread(replica.Run) { IsBackground = true, Name = "leaderless" }.Start();
            }

            return replica;
        }
        catch
        {
            store?.Dispose();
            log.DisposeAsync().AsTask().GetAwaiter().GetResult();
            throw;
        }

        // During the opening, the caller handles a failure. Later, it ends the process.
        void OnLogFailure(StorageException fault)
        {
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
        // The store must not be ahead of the log, and the log must have every entry after the store's last one.
        if (store.Applied > log.LastIndex || store.Applied + 1 < log.FirstIndex)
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
