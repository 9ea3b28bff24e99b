using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Platform.Space;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Storage.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// This node's replica of the tables without a leader: a write-ahead log of its own, and a RocksDB store. One thread
/// takes all queued changes, writes them as one log entry, syncs once, applies the entry and completes the callers. So
/// readers see only what is on disk. Rows are addressed by storage key: a partition's id followed by the row's key.
/// </summary>
internal sealed partial class LocalCopy : IAsyncDisposable
{
    /// <summary>The name of its folder in the data folder.</summary>
    public const string FolderName = FolderSizes.CopiesName;

    private const int SegmentBytes = 8 << 20;

    /// <summary>Above this many queued bytes, writers wait for the disk before they add more.</summary>
    private const long MostWaiting = 16 << 20;

    private static readonly byte[] _originName = "origin"u8.ToArray();
    private static readonly byte[] _tablesName = "tables"u8.ToArray();
    private static readonly byte[] _factsName = "facts"u8.ToArray();
    private static readonly Task<ReadOnlyMemory<byte>[]> _nothing = Task.FromResult<ReadOnlyMemory<byte>[]>([]);

    private readonly IRaftLog _log;
    private readonly CopyStore _store;
    private readonly Action<StorageException> _failed;
    private readonly CopyMachine _machine;
    private readonly TaskCompletionSource _stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly object _gate = new();
    private readonly Queue<CopyWrites> _waiting = new();
    private Task _cutting = Task.CompletedTask;
    private volatile CopiedTables _tables = CopiedTables.None;
    private long _waitingBytes;
    private bool _stopping;
    private bool _isScheduled;

    private LocalCopy(IRaftLog log, CopyStore store, Action<StorageException> failed, CopyMachine machine)
    {
        _log = log;
_store = store;
_failed = failed;
        _gaps = new KeyGaps(WritesIn);
        _machine = machine;
    }

    /// <summary>Opens the replica in a data folder, or creates one there.</summary>
    /// <param name="data">The data folder.</param>
    /// <param name="failed">Called when the store has failed, so that the process must end.</param>
    /// <param name="name">The name of its folder.</param>
    /// <param name="machine">The environment; null for the real one.</param>
    /// <exception cref="StorageException">The store or its log can't be used.</exception>
    public static LocalCopy Open(
        string data, Action<StorageException> failed, string name = FolderName, CopyMachine? machine = null)
    {
        machine ??= CopyMachine.Real;
        var folder = Path.Combine(data, name);
var isOpen = false;
        var log = machine.OpenLog?.Invoke(Path.Combine(folder, "log")) ?? SegmentedLog.Open(
            Path.Combine(folder, "log"),
            new SegmentedLogOptions { SegmentBytes = SegmentBytes, MemoryBytes = 1 << 20 },
            (code, why) =>
            {
                var fault = new StorageException(folder, code == ExitCode.Corrupt ? StorageFault.Corrupt : StorageFault.Disk, why);
                if (!Volatile.Read(ref isOpen))
                {
                    throw fault;
                }

                failed(fault);
            });
        CopyStore? store = null;
        try
        {
            var cache = MemoryPlan.OfProcess.ReplicaCache;
            store = machine.OpenStore(
                Path.Combine(folder, "rows"),
                new RowStoreOptions { BlockCacheBytes = cache, WriteBufferBytes = 16 << 20, BackgroundJobs = 1 });
            Replay(folder, log, store);
            var copy = new LocalCopy(log, store, failed, machine);
            copy.Begin();
#if CHAOS
            copy.Origin = StateMachine.Mutant.Is(StateMachine.Mutant.OriginOutlivesStore) ? CopyRecord.HashOf(System.Text.Encoding.UTF8.GetBytes(data)) : copy.Origin;
#endif
            Volatile.Write(ref isOpen, true);
            if (machine.ScheduleWrites is null)
            {
                new Thread(copy.Run) { IsBackground = true, Name = "leaderless" }.Start();
            }

            return copy;
        }
        catch
        {
            store?.Dispose();
            log.DisposeAsync().AsTask().GetAwaiter().GetResult();
            throw;
        }
    }

    /// <summary>This replica's id, with which it stamps versions. It has kept all rows since it got this id.</summary>
    public ulong Origin { get; private set; }

    /// <summary>The index of rows that have several versions.</summary>
    public OpenRows Several { get; } = new();

    /// <summary>The tables that it stores.</summary>
    public CopiedTables Tables => _tables;

    /// <summary>Whether too many writes that no caller waits for are queued for the disk.</summary>
    public bool IsBehind => Volatile.Read(ref _waitingBytes) > MostWaiting;

    /// <summary>The gossip state that [[NoteAsync(Func{byte[]})]] stored; null for none.</summary>
    public byte[]? Facts => _store.FindNote(_factsName);

    /// <summary>The record of a row; empty if there is none.</summary>
    public ReadOnlyMemory<byte> Find(byte[] place) => Guard(place, static (store, place) => store.Find(place));

    /// <inheritdoc cref="CopyStore.Read"/>
    public IReadOnlyList<KeptRow> Read(byte[] from, byte[] to, int most, long mostBytes, bool descending = false) =>
        Guard(from, (store, first) => store.Read(first, to, most, mostBytes, descending));

    /// <summary>The length of a row's record.</summary>
    public int LengthOf(byte[] place) => Guard(place, static (store, place) => store.LengthOf(place));

    /// <summary>How many bytes <see cref="Read"/> would return.</summary>
    public long LengthOf(byte[] from, byte[] to, int most, long mostBytes, bool descending) =>
        Guard(from, (store, first) => store.LengthOf(first, to, most, mostBytes, descending));

    /// <summary>Queues a change of a row.</summary>
    /// <param name="write">The change.</param>
    /// <param name="ended">Called on the writer's thread with whether the change is on disk.</param>
    /// <param name="bytes">How much memory the change holds while it waits.</param>
    public void Write(CopyWrite write, Action<bool> ended, int bytes = 0) =>
        Enqueue(new CopyWrites([write], ended), bytes);

    /// <summary>Changes rows, and keeps none of their records in memory.</summary>
    /// <exception cref="ObjectDisposedException">The node is stopping.</exception>
    public Task ApplyAsync(IReadOnlyList<CopyWrite> writes) =>
        writes.Count == 0 ? _nothing : EnqueueAsync(writes, keepsResults: false);

    /// <summary>Changes rows.</summary>
    /// <returns>Their new records, once those are on the disk.</returns>
    /// <exception cref="ObjectDisposedException">The node is stopping.</exception>
    public Task<ReadOnlyMemory<byte>[]> WriteAsync(IReadOnlyList<CopyWrite> writes) => writes.Count == 0 ? _nothing : EnqueueAsync(writes);

    /// <summary>Completes when all changes that are queued now are on disk.</summary>
    public Task DrainAsync() => EnqueueAsync([]);

    /// <summary>Changes which tables it stores, on disk. Removing a table deletes all its rows.</summary>
    public Task ChangeAsync(Func<CopiedTables, CopiedTables> change) => EnqueueAsync([], () => Store(change(_tables)));

    /// <summary>Replaces <see cref="Facts"/>, on the disk.</summary>
    public Task NoteAsync(Func<byte[]> facts) => EnqueueAsync([], () => Note(_factsName, facts()));

    /// <summary>Reads the metadata under one of <see cref="FolderNotes"/>; empty if it was never written.</summary>
    public byte[] FindNote(byte[] name) => _store.FindNote(name) ?? [];

    /// <summary>Replaces the metadata under one of <see cref="FolderNotes"/>, on disk.</summary>
    public Task NoteAsync(byte[] name, byte[] note) => EnqueueAsync([], () => Note(name, note));

    private T Guard<T>(byte[] place, Func<CopyStore, byte[], T> read)
    {
        try
        {
            return read(_store, place);
        }
        catch (StorageException failed)
        {
            _failed(failed);
            throw;
        }
    }

    private Task<ReadOnlyMemory<byte>[]> EnqueueAsync(
        IReadOnlyList<CopyWrite> writes, Action? alone = null, bool keepsResults = true)
    {
        var results = new ReadOnlyMemory<byte>[keepsResults ? writes.Count : 0];
        var done = new TaskCompletionSource<ReadOnlyMemory<byte>[]>(TaskCreationOptions.RunContinuationsAsynchronously);
        Enqueue(new CopyWrites(
            writes,
            isWritten => _ = isWritten
                ? done.TrySetResult(results)
                : done.TrySetException(new ObjectDisposedException(nameof(LocalCopy))),
            keepsResults ? results : null,
            alone));
        return done.Task;
    }

    private void Enqueue(in CopyWrites waits, int bytes = 0)
    {
        lock (_gate)
        {
            if (!_stopping)
            {
                _waiting.Enqueue(waits);
                _waitingBytes += bytes;
                WakeWriter();
                return;
            }
        }

        waits.Ended(false);
    }

    /// <summary>Finishes the queued changes, and closes the files.</summary>
    public async ValueTask DisposeAsync()
    {
        lock (_gate)
        {
            _stopping = true;
            WakeWriter();
        }

        await _stopped.Task;
        await _cutting;
        await _log.DisposeAsync();
        _store.Dispose();
    }

    private static void Replay(string folder, IRaftLog log, CopyStore store)
    {
        const int most = 8 << 20;
        if (store.Applied > log.LastIndex || store.Applied + 1 < log.FirstIndex)
        {
            throw new StorageException(folder, StorageFault.Corrupt, $"its rows stand at entry {store.Applied}, and its log has {log.FirstIndex} to {log.LastIndex}");
        }

        while (store.Applied < log.LastIndex)
        {
            foreach (var entry in log.Read(store.Applied + 1, log.LastIndex, most))
            {
                store.Apply(entry.Index, entry.Payload.Span);
            }
        }
    }

    private void Note(byte[] name, byte[] fact)
    {
        var entry = new CopyEntry();
        entry.Add(CopyChange.Note, name, fact);
        Store(entry);
    }
}
