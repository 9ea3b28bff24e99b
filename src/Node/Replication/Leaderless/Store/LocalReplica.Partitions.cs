using System.Collections.Concurrent;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>
/// What the replica keeps for placed tables: their layouts (which disks own which partitions), and each partition's
/// origin and write counter.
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
        EnqueueAsync(writes: [], () => StoreMetadata(LayoutKey(table), layout()));

    /// <summary>
    /// The origin with which the replica stamps versions in a partition. A stamp claims that its writer has seen all
    /// earlier writes of that origin to the row. That is no longer true once rows of the partition were removed here,
    /// so it then gets a new origin, which <see cref="RecordRemovalAsync"/> stores.
    /// </summary>
    public ulong OriginOf(long partition)
    {
#if CHAOS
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
        EnqueueAsync(
            writes: [],
            () =>
                StoreMetadata(
                    StorageKeys.MetadataKeyOf(partition),
                    [.. NewOrigin(), .. BitConverter.GetBytes(generation)]
                )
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

    private void CountWrite(byte[] storageKey)
    {
        var partition = StorageKeys.PartitionOf(storageKey);
        if (StorageKeys.IsPlaced(partition))
        {
            // In this order: a reader that sees a wider counter rise must find the narrower one raised.
            var table = StorageKeys.TableOf(partition);
            _writeCounts[partition] = WriteCountOf(partition) + 1;
            _writeCounts[table] = WriteCountOf(table) + 1;
            Volatile.Write(ref _placedWriteCount, _placedWriteCount + 1);
        }
    }
}
