using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Platform.Space;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// This node's replica of the tables without a leader: a write-ahead log of its own, and a RocksDB store. One thread
/// takes all queued changes, writes them as one log entry, syncs once, applies the entry and completes the callers. So
/// readers see only what is on disk. Rows are addressed by storage key: a partition's id followed by the row's key.
/// </summary>
/// <remarks>
/// This file has the reads, and the methods that queue changes. The other parts of the class: Opening opens and closes
/// the files, Writing is the writer thread, Marks detects a rollback, Partitions has what placed tables need, and Space
/// truncates the log and counts garbage.
/// </remarks>
internal sealed partial class LocalReplica : IAsyncDisposable
{
    /// <summary>The name of its folder in the data folder.</summary>
    public const string FolderName = FolderSizes.LeaderlessName;

    /// <summary>Above this many queued bytes, writers wait for the disk before they add more.</summary>
    private const long MaxWaitingBytes = 16 << 20;

    // The keys of metadata that is stored beside the rows: Origin, Tables and StoredGossip. They must not change.
    private static readonly byte[] _originKey = "origin"u8.ToArray();
    private static readonly byte[] _tablesKey = "tables"u8.ToArray();
    private static readonly byte[] _gossipKey = "facts"u8.ToArray();

    private static readonly Task<ReadOnlyMemory<byte>[]> _noResults = Task.FromResult<ReadOnlyMemory<byte>[]>([]);

    private readonly IRaftLog _log;
    private readonly ReplicaStore _store;

    /// <summary>Reports a failure of the store, which ends the process.</summary>
    private readonly Action<StorageException> _onFailure;
    private readonly ReplicaEnvironment _environment;

    /// <summary>Completes when the writer thread has ended.</summary>
    private readonly TaskCompletionSource _stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The last truncation of the log, which runs in the background.</summary>
    private Task _truncating = Task.CompletedTask;

    private volatile StoredTables _tables = StoredTables.None;

    // The queue of the writer thread, and its lock. That is a plain object, because the writer sleeps in Monitor.Wait.
    private readonly object _gate = new();
    private readonly Queue<ReplicaWrites> _waiting = new();
    private long _waitingBytes;
    private bool _stopping;

    /// <summary>In a simulation, which has no writer thread: whether an iteration of the writer is scheduled.</summary>
    private bool _isScheduled;

    private LocalReplica(
        IRaftLog log,
        ReplicaStore store,
        Action<StorageException> failed,
        ReplicaEnvironment environment
    )
    {
        _log = log;
        _store = store;
        _onFailure = failed;

        // Range reads of placed tables cache the key ranges that they found empty, until the partition is written.
        _gaps = new KeyGaps(WriteCountOf);
        _environment = environment;
    }

    /// <summary>
    /// This replica's random id, which has two uses: it identifies the disk, and it is the writer id in the stamps of
    /// versions. A version claims that its writer has seen all its own earlier writes of the row. So the replica gets a
    /// new id whenever it may have lost rows.
    /// </summary>
    public ulong Origin { get; private set; }

    /// <summary>The index of rows that have several versions.</summary>
    public ConflictIndex Conflicts { get; } = new();

    /// <summary>The tables that it stores, and for each whether reads can trust its rows.</summary>
    public StoredTables Tables => _tables;

    /// <summary>
    /// Whether so many bytes are queued for the disk that a new write should wait for <see cref="DrainAsync"/> first.
    /// </summary>
    public bool IsBacklogged => Volatile.Read(ref _waitingBytes) > MaxWaitingBytes;

    /// <summary>
    /// The id of the cluster's history, and the gossip state, as last stored (see <see cref="FolderMetadata"/>); null
    /// for none.
    /// </summary>
    public byte[]? StoredGossip => _store.FindMetadata(_gossipKey);

    /// <summary>The record of a row; empty if there is none.</summary>
    public ReadOnlyMemory<byte> Find(byte[] storageKey) =>
        ReadOrFail(storageKey, static (store, storageKey) => store.Find(storageKey));

    /// <summary>
    /// Reads the records of the storage keys [<paramref name="from"/>, <paramref name="to"/>), where an empty end means
    /// no bound. It stops after <paramref name="max"/> records or about <paramref name="maxBytes"/>, but returns the
    /// first record however long it is.
    /// </summary>
    public IReadOnlyList<StoredReplicaRow> Read(
        byte[] from,
        byte[] to,
        int max,
        long maxBytes,
        bool descending = false
    ) => ReadOrFail(from, (store, first) => store.Read(first, to, max, maxBytes, descending));

    /// <summary>The length of a row's record.</summary>
    public int LengthOf(byte[] storageKey) =>
        ReadOrFail(storageKey, static (store, storageKey) => store.LengthOf(storageKey));

    /// <summary>How many bytes <see cref="Read"/> would return.</summary>
    public long LengthOf(byte[] from, byte[] to, int max, long maxBytes, bool descending) =>
        ReadOrFail(from, (store, first) => store.LengthOf(first, to, max, maxBytes, descending));

    /// <summary>Queues a change of a row.</summary>
    /// <param name="write">The change.</param>
    /// <param name="onCompleted">Called on the writer's thread with whether the change is on disk.</param>
    /// <param name="bytes">How much memory the change holds while it waits, for <see cref="IsBacklogged"/>.</param>
    public void Write(ReplicaWrite write, Action<bool> onCompleted, int bytes = 0) =>
        Enqueue(new ReplicaWrites([write], onCompleted), bytes);

    /// <summary>
    /// Changes rows, and completes when they are on disk. Unlike <see cref="WriteAsync"/>, it keeps none of their
    /// records in memory.
    /// </summary>
    /// <exception cref="ObjectDisposedException">The node is stopping.</exception>
    public Task ApplyAsync(IReadOnlyList<ReplicaWrite> writes) =>
        writes.Count == 0 ? _noResults : EnqueueAsync(writes, keepsResults: false);

    /// <summary>Changes rows.</summary>
    /// <returns>Their new records, once those are on the disk.</returns>
    /// <exception cref="ObjectDisposedException">The node is stopping.</exception>
    public Task<ReadOnlyMemory<byte>[]> WriteAsync(IReadOnlyList<ReplicaWrite> writes) =>
        writes.Count == 0 ? _noResults : EnqueueAsync(writes);

    /// <summary>Completes when all changes that are queued now are on disk: an empty batch waits behind them.</summary>
    public Task DrainAsync() => EnqueueAsync(writes: []);

    /// <summary>Changes which tables it stores, on disk. Removing a table deletes all its rows.</summary>
    public Task ChangeTablesAsync(Func<StoredTables, StoredTables> change) =>
        RunOnWriterAsync(() => StoreTables(change(_tables)));

    /// <summary>
    /// Replaces <see cref="StoredGossip"/>, on the disk. The writer calls <paramref name="gossip"/> just before it
    /// writes, so that an older state never replaces a newer one.
    /// </summary>
    public Task StoreMetadataAsync(Func<byte[]> gossip) => RunOnWriterAsync(() => StoreMetadata(_gossipKey, gossip()));

    /// <summary>Reads the metadata under one of <see cref="MetadataKeys"/>; empty if it was never written.</summary>
    public byte[] FindMetadata(byte[] name) => _store.FindMetadata(name) ?? [];

    /// <summary>Replaces the metadata under one of <see cref="MetadataKeys"/>, on disk.</summary>
    public Task StoreMetadataAsync(byte[] name, byte[] value) => RunOnWriterAsync(() => StoreMetadata(name, value));

    /// <summary>
    /// Reads from the store, and reports a failure of the store before it rethrows it. The key is passed through to
    /// <paramref name="read"/>, so that the lambdas of point reads capture nothing, and need no allocation.
    /// </summary>
    private T ReadOrFail<T>(byte[] storageKey, Func<ReplicaStore, byte[], T> read)
    {
        try
        {
            return read(_store, storageKey);
        }
        catch (StorageException failed)
        {
            _onFailure(failed);
            throw;
        }
    }

    /// <summary>
    /// Runs an action on the writer thread, after all changes that are queued now, and with no other change in between.
    /// </summary>
    private Task<ReadOnlyMemory<byte>[]> RunOnWriterAsync(Action action) =>
        EnqueueAsync(writes: [], exclusiveAction: action);

    /// <summary>Queues one batch for the writer thread. The task completes when the batch is on disk.</summary>
    /// <param name="writes">The changes of rows.</param>
    /// <param name="exclusiveAction">An action to run instead of changing rows; null for none.</param>
    /// <param name="keepsResults">Whether the task returns the rows' new records, or an empty array.</param>
    private Task<ReadOnlyMemory<byte>[]> EnqueueAsync(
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

    private void Enqueue(in ReplicaWrites batch, int bytes = 0)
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

    /// <summary>Writes metadata, which the log calls a note. Only the writer thread may call it.</summary>
    private void StoreMetadata(byte[] name, byte[] value)
    {
        var entry = new ReplicaEntry();
        entry.Add(ReplicaChangeKind.Note, name, value);
        AppendAndApply(entry);
    }
}
