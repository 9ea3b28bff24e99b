using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// A replica's two parts on disk: a write-ahead log, and a RocksDB store with the rows. A write is synced only to the
/// log, so after a crash the store lags behind, and opening replays the missing entries. The log has the same
/// implementation as the Raft log, but is local. It is truncated once the store has the rows in its files.
/// </summary>
internal sealed class ReplicaFiles : ILoggedStore, IAsyncDisposable
{
    // The size of each file of the log, and how much of its end is cached in memory.
    private const int SegmentBytes = 8 << 20;
    private const int LogMemoryBytes = 1 << 20;

    // The size of RocksDB's buffer for writes, and how much of the log a replay reads at once.
    private const int WriteBufferBytes = 16 << 20;
    private const int ReplayBatchBytes = 8 << 20;

    /// <summary>How large the log may grow before the store is flushed and the log is truncated.</summary>
    private const long MaxLogBytes = 32 << 20;

    private readonly IRaftLog _log;
    private readonly Action<StorageException> _onFailure;

    /// <summary>The background truncation and <see cref="SpaceReclaimer"/> may both flush and truncate.</summary>
    private readonly Lock _truncateGate = new();

    /// <summary>The last truncation of the log, which runs in the background.</summary>
    private Task _truncating = Task.CompletedTask;

    private ReplicaFiles(IRaftLog log, ReplicaStore store, Action<StorageException> failed) =>
        (_log, Store, _onFailure) = (log, store, failed);

    /// <summary>Only for reading, and for managing its disk space. Writing rows to it would bypass the log.</summary>
    public ReplicaStore Store { get; }

    public long LastIndex => _log.LastIndex;

    public bool IsSyncing => _log.LastIndex > _log.SyncedIndex;

    // A simulation has another log, and checks no files.
    SegmentedLog ILoggedStore.Log => (SegmentedLog)_log;

    string ILoggedStore.RowsPath => Store.Location.Source;

    bool ILoggedStore.AreRowsDisplaced => Store.Location.State != PathState.Same;

    void ILoggedStore.VerifyPersisted() => Store.VerifyPersisted();

    void ILoggedStore.Flush() => Store.Flush();

    void ILoggedStore.DropLogThrough(long index) => FlushAndTruncateLog();

    public static (string Log, string Rows) FoldersIn(string folder) =>
        (Path.Combine(folder, "log"), Path.Combine(folder, "rows"));

    /// <summary>
    /// Opens the files, replays the log, and calls <paramref name="start"/>, which builds the replica on them. If any
    /// of that fails, the files are closed again.
    /// </summary>
    /// <param name="failed">Called if the files fail later. A failure during the start is thrown instead.</param>
    public static T Open<T>(
        string folder,
        ReplicaEnvironment environment,
        Action<StorageException> failed,
        Func<ReplicaFiles, T> start
    )
    {
        // OnLogFailure reads this, possibly on another thread.
        var isOpen = false;
        var log = environment.OpenLog?.Invoke(FoldersIn(folder).Log) ?? OpenLog(folder, OnLogFailure);
        ReplicaStore? store = null;
        try
        {
            if (log is SegmentedLog)
            {
                // Opening for writing deletes the files that a corrupt manifest does not name.
                RequireMatch(folder, log, StoreProbe.IndexOfReplica(FoldersIn(folder).Rows));
            }

            store = OpenStore(folder, environment);
            Replay(folder, log, store);
            var started = start(new ReplicaFiles(log, store, failed));
            Volatile.Write(ref isOpen, true);
            return started;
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
            var fault = new StorageException(folder, StorageFaults.Of(exitCode), why);
            if (!Volatile.Read(ref isOpen))
            {
                throw fault;
            }

            failed(fault);
        }
    }

    public byte[]? FindMetadata(byte[] name) => Store.FindMetadata(name);

    /// <summary>
    /// Reads from the store, and reports a failure of the store before it rethrows it. The key is passed through to
    /// <paramref name="read"/>, so that the lambdas of point reads capture nothing, and need no allocation.
    /// </summary>
    public T ReadOrFail<T>(byte[] storageKey, Func<ReplicaStore, byte[], T> read)
    {
        try
        {
            return read(Store, storageKey);
        }
        catch (StorageException failed) when (!TaskFailures.Current.TryContain(failed))
        {
            _onFailure(failed);
            throw;
        }
    }

    /// <summary>Writes metadata (a note in the log). Once the writer thread runs, no other may call this.</summary>
    public void StoreMetadata(byte[] name, byte[] value)
    {
        var entry = new ReplicaEntry();
        entry.Add(ReplicaChangeKind.Note, name, value);
        AppendAndApply(entry);
    }

    /// <summary>Appends an entry to the log, blocks until it is synced, and applies it to the store.</summary>
    public void AppendAndApply(ReplicaEntry entry)
    {
        var bytes = entry.End();
        var index = _log.LastIndex + 1;
        // This log reuses the Raft log's format, but is local. So the term is always 1, and each entry is committed at
        // once.
        var stored = _log.StoreAsync(
            [new LogEntry(index, Term: 1, LogEntryKind.Command, bytes)],
            last: index,
            committed: index
        );
        // Block this thread until the sync ends, and throw its failure. A finished ValueTask needs no Task for that.
        var isSynced = stored.IsCompleted ? stored.Result : stored.AsTask().GetAwaiter().GetResult();
        Invariant.Holds(isSynced, "a replica shows only what is on its disk");
        Invariant.Holds(Store.Applied == index - 1, "a replica applies each entry of its log once, in order");
        Store.Apply(index, bytes);
    }

    /// <returns>False if the store is corrupt, and this node continues because it is the only voter.</returns>
    public bool FlushAndTruncateLog()
    {
        try
        {
            lock (_truncateGate)
            {
                // Persisted is the last log entry that is in the store's files. A crash replays only the later ones.
                Store.Flush();
                var persisted = Store.Persisted;
                if (_log is SegmentedLog)
                {
                    Store.VerifyPersisted();
                }

                _log.DropBefore(persisted + 1);
                return true;
            }
        }
        catch (StorageException failed)
        {
            if (!TaskFailures.Current.TryContain(failed))
            {
                // This ends the process.
                _onFailure(failed);
            }

            return false;
        }
    }

    /// <summary>Starts a truncation in the background, unless the last one still runs.</summary>
    public void TruncateLogIfLong()
    {
        if (_truncating.IsCompleted && _log.BytesFrom(_log.FirstIndex) > MaxLogBytes)
        {
            _truncating = BackgroundTasks.WatchAsync(
                "leaderless log compaction",
                OnFailure.EndNode,
                Task.Run(FlushAndTruncateLog)
            );
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _truncating;
        await _log.DisposeAsync();
        Store.Dispose();
    }

    private static SegmentedLog OpenLog(string folder, Action<int, string> failed)
    {
        // The log is created before the rows. Rows that were never flushed would match a new, empty log.
        var (log, rows) = FoldersIn(folder);
        if (Directory.Exists(rows) && LogFolder.IsGone(LocalDisk.Instance, folder))
        {
            throw new StorageException(
                folder,
                StorageFault.Corrupt,
                $"its write-ahead log, {log}, is empty or missing"
            );
        }

        var options = new SegmentedLogOptions
        {
            SegmentBytes = SegmentBytes,
            MemoryBytes = LogMemoryBytes,
            SyncMarker = new SyncMarker(LocalDisk.Instance, folder, applies: static () => true),
        };
        return SegmentedLog.Open(log, options, failed);
    }

    private static ReplicaStore OpenStore(string folder, ReplicaEnvironment environment) =>
        environment.OpenStore(
            FoldersIn(folder).Rows,
            new RowStoreOptions
            {
                BlockCacheBytes = MemoryPlan.OfProcess.ReplicaCache,
                WriteBufferBytes = WriteBufferBytes,
                BackgroundJobs = 1,
            }
        );

    private static void RequireMatch(string folder, IRaftLog log, long applied)
    {
        // Applied is the index of the last entry that the store has. If that is 100, the log must start at 101 or
        // earlier, and end at 100 or later. Otherwise one of the two has lost data.
        var isStoreAhead = applied > log.LastIndex;
        var lacksNextEntry = applied + 1 < log.FirstIndex;
        if (isStoreAhead || lacksNextEntry)
        {
            throw new StorageException(
                folder,
                StorageFault.Corrupt,
                $"its rows are applied up to entry {applied}, but its log has entries {log.FirstIndex} to "
                    + $"{log.LastIndex}"
            );
        }
    }

    /// <summary>Applies the log entries that the store lacks after a crash or a stop.</summary>
    private static void Replay(string folder, IRaftLog log, ReplicaStore store)
    {
        RequireMatch(folder, log, store.Applied);
        while (store.Applied < log.LastIndex)
        {
            foreach (var entry in log.Read(store.Applied + 1, log.LastIndex, ReplayBatchBytes))
            {
                store.Apply(entry.Index, entry.Payload.Span);
            }
        }
    }
}
