using System.Collections.Concurrent;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>The layouts and per-partition metadata of placed tables.</content>
internal sealed partial class LocalReplica
{
    private readonly ConcurrentDictionary<long, long> _writes = new();
    private readonly KeyGaps _gaps;

    /// <summary>Whether the replica has any record of a partition.</summary>
    public bool HasRows(long partition)
    {
        var all = StorageKeyRange.Of(partition);
        return LengthOf(all.From, all.To, max: 1, maxBytes: 0, descending: false) > 0;
    }

    /// <summary>A counter that rises when a row of a placed partition is written or removed.</summary>
    public long WritesIn(long partition) => _writes.GetValueOrDefault(partition);

    /// <summary>Forgets <see cref="WritesIn"/> of dropped tables.</summary>
    public void PruneWrites(Func<long, bool> isGone)
    {
        foreach (var (partition, _) in _writes.Where(counted => isGone(StorageKeys.TableOf(counted.Key))))
        {
            _writes.TryRemove(partition, out _);
            _gaps.Clear();
        }
    }

    /// <summary>A table's stored layout; null for none.</summary>
    public byte[]? LayoutOf(long table) => _store.FindMetadata(LayoutKey(table));

    /// <summary>Replaces a table's layout, on the disk.</summary>
    public Task StoreLayoutAsync(long table, Func<byte[]> layout) =>
        EnqueueAsync([], () => StoreMetadata(LayoutKey(table), layout()));

    /// <summary>
    /// The writer id (origin) with which the replica stamps versions in a partition. It has kept all of that
    /// partition's rows since it generated this id.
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

    /// <summary>The sweep generation in which it last removed hinted rows of a partition; -1 for never.</summary>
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
            [],
            () =>
                StoreMetadata(StorageKeys.MetadataKeyOf(partition), [.. NewId(), .. BitConverter.GetBytes(generation)])
        );

    /// <summary>Reads the records of several partitions in the order of their keys.</summary>
    public IReadOnlyList<StoredReplicaRow> ReadByKey(
        (byte[] From, byte[] To)[] ranges,
        int maxRows,
        long maxBytes,
        bool descending
    ) => ReadOrFail([], (store, _) => store.ReadByKey(ranges, maxRows, maxBytes, descending, _gaps.For(ranges)));

    private static byte[] LayoutKey(long table) =>
        [.. StorageKeys.MetadataKeyOf(StorageKeys.Partition(table, 0)), .. "layout"u8];

    private void CountWrite(byte[] storageKey)
    {
        var partition = StorageKeys.PartitionOf(storageKey);
        if (StorageKeys.IsPlaced(partition))
        {
            _writes[partition] = WritesIn(partition) + 1;
        }
    }
}
