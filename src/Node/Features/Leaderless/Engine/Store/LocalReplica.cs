using System.Runtime.InteropServices;
using RaftCluster.Node.Platform.Space;
using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// This node's replica of the tables without a leader: a write-ahead log of its own, and a RocksDB store. One thread
/// takes all queued changes, writes them as one log entry, syncs once, applies the entry and completes the callers. So
/// readers see only what is on disk. Rows are addressed by storage key: a partition's id followed by the row's key.
/// </summary>
internal sealed class LocalReplica : IAsyncDisposable
{
    public const string FolderName = FolderSizes.LeaderlessName;

    /// <summary>How many of the most recently dropped tables the folder remembers.</summary>
    private const int MaxDrops = 64;

    private static readonly Task<ReadOnlyMemory<byte>[]> _noResults = Task.FromResult<ReadOnlyMemory<byte>[]>([]);

    private readonly ReplicaRecords _records;
    private readonly ReplicaWriter _writer;

    private LocalReplica(ReplicaFiles files, Action<StorageException> failed, ReplicaEnvironment environment)
    {
        Files = files;
        _records = new ReplicaRecords(files);
        _writer = new ReplicaWriter(files, _records, environment.ScheduleWrites, failed);
        Identity = new ReplicaIdentity(files, _records, _writer, environment);
    }

    public ReplicaFiles Files { get; }

    public ReplicaIdentity Identity { get; }

    /// <summary>
    /// This replica's random id, which changes when it may have lost rows. Other nodes know it as the id of this disk,
    /// and the versions that this node writes usually carry it as their writer id (origin).
    /// </summary>
    public ulong Origin => Identity.Origin;

    public StoredTables Tables => _records.Tables;

    public ConflictIndex Conflicts => _records.Conflicts;

    public WriteCounts WriteCounts => _records.WriteCounts;

    /// <summary>How much of its files is overwritten or removed data.</summary>
    public Garbage Garbage => _records.Garbage;

    /// <summary>Whether a new write should wait for <see cref="DrainAsync"/> first.</summary>
    public bool IsBacklogged => _writer.IsBacklogged;

    /// <inheritdoc cref="ReplicaWriter.WriteAge"/>
    public TimeSpan WriteAge => _writer.WriteAge;

    /// <summary>Whether a write has waited so long for the disk that clients should use another node.</summary>
    public bool IsStalled => WriteAge >= TimeSpan.FromSeconds(5) && Files.IsSyncing;

    /// <summary>
    /// The id of the cluster's history, and the gossip state, as last stored (see <see cref="FolderMetadata"/>); null
    /// for none.
    /// </summary>
    public byte[]? StoredGossip => Files.FindMetadata(MetadataKeys.Gossip);

    /// <summary>
    /// The ids of the most recent tables whose requests it has rejected because they were dropped. They are stored,
    /// because after a crash the Raft log may not show a drop until there is a leader.
    /// </summary>
    public long[] DroppedTables => MemoryMarshal.Cast<byte, long>(Files.FindMetadata(MetadataKeys.Dropped)).ToArray();

    /// <summary>Opens the replica in a data folder, or creates one there.</summary>
    /// <param name="failed">Called when the store has failed, so that the process must end.</param>
    /// <param name="name">The name of its folder; another than the default for one that was set aside.</param>
    /// <param name="environment">A simulation's log, store and scheduler; null for the real ones.</param>
    /// <param name="node">The node that will write to it, and so claims it; null if it is only read. A folder that
    /// another node has claimed is a copy, and continues as a new disk.</param>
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
        var replica = ReplicaFiles.Open(Path.Combine(dataFolder, name), environment, failed, StartRun);
        replica._writer.Start();
        return replica;

        LocalReplica StartRun(ReplicaFiles files)
        {
            var opened = new LocalReplica(files, failed, environment);
            opened.Identity.StartRun();
            if (node is not null)
            {
                opened.Identity.Claim(node);
            }

#if CHAOS
            if (StateMachine.Mutant.Is(StateMachine.Mutant.OriginOutlivesStore))
            {
                opened.Identity.DeriveOriginFrom(dataFolder);
            }

#endif
            return opened;
        }
    }

    /// <summary>The record of a row; empty if there is none.</summary>
    public ReadOnlyMemory<byte> Find(byte[] storageKey) =>
        Files.ReadOrFail(storageKey, static (store, storageKey) => store.Find(storageKey));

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
    ) => Files.ReadOrFail(from, (store, first) => store.Read(first, to, max, maxBytes, descending));

    /// <summary>Reads several partitions in key order. <c>Gaps</c> caches the ranges known to be empty.</summary>
    public IReadOnlyList<StoredReplicaRow> ReadByKey(
        (byte[] From, byte[] To)[] ranges,
        int maxRows,
        long maxBytes,
        bool descending
    ) =>
        Files.ReadOrFail(
            storageKey: [],
            (store, _) => store.ReadByKey(ranges, maxRows, maxBytes, descending, WriteCounts.Gaps.For(ranges))
        );

    public int LengthOf(byte[] storageKey) =>
        Files.ReadOrFail(storageKey, static (store, storageKey) => store.LengthOf(storageKey));

    /// <summary>How many bytes <see cref="Read"/> would return.</summary>
    public long LengthOf(byte[] from, byte[] to, int max, long maxBytes, bool descending) =>
        Files.ReadOrFail(from, (store, first) => store.LengthOf(first, to, max, maxBytes, descending));

    public bool HasRows(long partition)
    {
        var all = StorageKeyRange.Of(partition);

        // This measures only the first row, which counts whatever the byte limit, and copies nothing.
        return LengthOf(all.From, all.To, max: 1, maxBytes: 0, descending: false) > 0;
    }

    /// <summary>
    /// Queues a change of a row for a client's request. Unlike the methods below, it allocates no task.
    /// </summary>
    /// <param name="onCompleted">Called on the writer's thread with whether the change is on disk.</param>
    /// <param name="bytes">How much memory the change holds while it waits, for <see cref="IsBacklogged"/>.</param>
    public void Write(ReplicaWrite write, Action<bool> onCompleted, int bytes = 0) =>
        _writer.Enqueue(new ReplicaWrites([write], onCompleted), bytes);

    /// <summary>
    /// Changes rows, and completes when they are on disk. Unlike <see cref="WriteAsync"/>, it keeps none of their
    /// records in memory.
    /// </summary>
    /// <exception cref="ObjectDisposedException">The node is stopping.</exception>
    public Task ApplyAsync(IReadOnlyList<ReplicaWrite> writes) =>
        writes.Count == 0 ? _noResults : _writer.EnqueueAsync(writes, keepsResults: false);

    /// <summary>Changes rows.</summary>
    /// <returns>Their new records, once those are on the disk.</returns>
    /// <exception cref="ObjectDisposedException">The node is stopping.</exception>
    public Task<ReadOnlyMemory<byte>[]> WriteAsync(IReadOnlyList<ReplicaWrite> writes) =>
        writes.Count == 0 ? _noResults : _writer.EnqueueAsync(writes);

    /// <summary>Completes when all changes that are queued now are on disk: an empty batch waits behind them.</summary>
    public Task DrainAsync() => _writer.EnqueueAsync(writes: []);

    /// <summary>Changes which tables it stores, on disk. Removing a table deletes all its rows.</summary>
    public Task ChangeTablesAsync(Func<StoredTables, StoredTables> change) =>
        _writer.RunAsync(() => _records.StoreTables(change(Tables)));

    /// <summary>
    /// Replaces <see cref="StoredGossip"/>, on the disk. The writer calls <paramref name="gossip"/> just before it
    /// writes, so that an older state never replaces a newer one.
    /// </summary>
    public Task StoreMetadataAsync(Func<byte[]> gossip) =>
        _writer.RunAsync(() => Files.StoreMetadata(MetadataKeys.Gossip, gossip()));

    /// <summary>Reads the metadata under one of <see cref="MetadataKeys"/>; empty if it was never written.</summary>
    public byte[] FindMetadata(byte[] name) => Files.FindMetadata(name) ?? [];

    /// <summary>Replaces the metadata under one of <see cref="MetadataKeys"/>, on disk.</summary>
    public Task StoreMetadataAsync(byte[] name, byte[] value) =>
        _writer.RunAsync(() => Files.StoreMetadata(name, value));

    /// <summary>A table's stored layout (the owners of its partitions); null for none.</summary>
    public byte[]? LayoutOf(long table) => Files.FindMetadata(MetadataKeys.LayoutOf(table));

    /// <summary>Replaces a table's layout on the disk, through the writer's queue.</summary>
    public Task StoreLayoutAsync(long table, Func<byte[]> layout) =>
        _writer.RunAsync(() => Files.StoreMetadata(MetadataKeys.LayoutOf(table), layout()));

    /// <summary>Adds a table to <see cref="DroppedTables"/>, on the disk.</summary>
    public Task RecordDropAsync(long table) =>
        DroppedTables.Contains(table)
            ? Task.CompletedTask
            : _writer.RunAsync(() => StoreDropped([.. DroppedTables.Union([table]).TakeLast(MaxDrops)]));

    /// <summary>Empties <see cref="DroppedTables"/>, on the disk.</summary>
    public Task ForgetDropsAsync() => _writer.RunAsync(() => StoreDropped([]));

    /// <summary>Finishes the queued changes, and closes the files.</summary>
    public async ValueTask DisposeAsync()
    {
        await _writer.StopAsync();
        await Files.DisposeAsync();
    }

    private void StoreDropped(long[] tables) =>
        Files.StoreMetadata(MetadataKeys.Dropped, MemoryMarshal.AsBytes(tables.AsSpan()).ToArray());
}
