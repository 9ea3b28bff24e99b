using System.Collections.Concurrent;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>
/// The class is this node's replica of the tables without a leader. This part has what it keeps for placed tables:
/// <list type="bullet">
/// <item>In memory, counters of writes, which show cheaply that a partition or table is unchanged.</item>
/// <item>On disk, each table's layout: which disks own which partitions.</item>
/// <item>On disk, an origin (writer id) for each partition from which rows were removed here. The other partitions use
/// the replica's <see cref="Origin"/>.</item>
/// </list>
/// <c>_store</c> is the RocksDB store. Only the writer thread changes it, so changes are queued for that thread.
/// </content>
internal sealed partial class LocalReplica
{
    /// <summary>The write counters of placed partitions and of their tables, whose ids never coincide.</summary>
    private readonly ConcurrentDictionary<long, long> _writeCounts = new();
    private long _placedWriteCount;

    // The key ranges that range reads have found empty. An entry is valid until its partition's write count changes.
    private readonly KeyGaps _gaps;

    /// <summary>A counter that rises when a row of any placed table is written or removed.</summary>
    public long PlacedWriteCount => Volatile.Read(ref _placedWriteCount);

    /// <summary>Whether the replica has any record of a partition.</summary>
    public bool HasRows(long partition)
    {
        var all = StorageKeyRange.Of(partition);

        // This measures only the first row, which counts whatever the byte limit, and copies nothing.
        return LengthOf(all.From, all.To, max: 1, maxBytes: 0, descending: false) > 0;
    }

    /// <summary>A counter that rises when a row of a placed partition or table is written or removed.</summary>
    public long WriteCountOf(long partitionOrTable) => _writeCounts.GetValueOrDefault(partitionOrTable);

    /// <summary>Forgets <see cref="WriteCountOf"/> of dropped tables.</summary>
    public void PruneWriteCounts(Func<long, bool> isGone)
    {
        foreach (var (partition, _) in _writeCounts.Where(counted => isGone(StorageKeys.TableOf(counted.Key))))
        {
            _writeCounts.TryRemove(partition, out _);

            // The cached gaps refer to write counts, so they go too.
            _gaps.Clear();
        }
    }

    /// <summary>A table's stored layout; null for none.</summary>
    public byte[]? LayoutOf(long table) => _store.FindMetadata(LayoutKey(table));

    /// <summary>Replaces a table's layout on the disk, through the writer's queue.</summary>
    public Task StoreLayoutAsync(long table, Func<byte[]> layout) =>
        RunOnWriterAsync(() => StoreMetadata(LayoutKey(table), layout()));

    /// <summary>
    /// The origin with which the replica stamps versions in a partition. A stamp claims that its writer has seen all
    /// earlier writes of that origin to the row. That is no longer true once rows of the partition were removed here,
    /// so it then gets a new origin, which <see cref="RecordRemovalAsync"/> stores.
    /// </summary>
    public ulong OriginOf(long partition)
    {
#if CHAOS
        // A deliberate bug, which the chaos tests must detect: a partition keeps its origin after a removal.
        if (StateMachine.Mutant.Is(StateMachine.PlacementMutants.OriginOutlivesPartition))
        {
            return Origin;
        }
#endif
        return _store.FindMetadata(StorageKeys.MetadataKeyOf(partition)) is { } metadata
            ? BitConverter.ToUInt64(metadata)
            : Origin;
    }

    /// <summary>
    /// The generation (the counter of tombstone sweeps) in which it last removed hinted rows of a partition; -1 for
    /// never.
    /// </summary>
    public long LastRemovalGeneration(long partition) =>
        _store.FindMetadata(StorageKeys.MetadataKeyOf(partition)) is { } metadata
            ? BitConverter.ToInt64(metadata, sizeof(ulong))
            : -1;

    /// <summary>
    /// Records that hinted rows of a partition (ones that this node does not own) are about to be removed, and
    /// generates a new origin for it. The metadata is <c>origin:u64, generation:i64</c>.
    /// </summary>
    public Task RecordRemovalAsync(long partition, long generation) =>
        RunOnWriterAsync(() =>
            StoreMetadata(StorageKeys.MetadataKeyOf(partition), [.. NewOrigin(), .. BitConverter.GetBytes(generation)])
        );

    /// <summary>Reads the records of several partitions in the order of their keys.</summary>
    public IReadOnlyList<StoredReplicaRow> ReadByKey(
        (byte[] From, byte[] To)[] ranges,
        int maxRows,
        long maxBytes,
        bool descending
    ) =>
        ReadOrFail(
            storageKey: [],
            (store, _) => store.ReadByKey(ranges, maxRows, maxBytes, descending, _gaps.For(ranges))
        );

    /// <summary>A table's layout is stored with the metadata of its first partition.</summary>
    private static byte[] LayoutKey(long table) =>
        [.. StorageKeys.MetadataKeyOf(StorageKeys.Partition(table, number: 0)), .. "layout"u8];

    /// <summary>Raises the counters for a changed row. Only the writer thread calls it, so it needs no lock.</summary>
    private void CountWrite(byte[] storageKey)
    {
        var partition = StorageKeys.PartitionOf(storageKey);
        if (StorageKeys.IsPlaced(partition))
        {
            // In this order, so that a reader which sees the table's counter rise finds the partition's raised too.
            var table = StorageKeys.TableOf(partition);
            _writeCounts[partition] = WriteCountOf(partition) + 1;
            _writeCounts[table] = WriteCountOf(table) + 1;
            Volatile.Write(ref _placedWriteCount, _placedWriteCount + 1);
        }
    }
}
