using System.Collections.Concurrent;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Storage.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>The layouts and per-partition metadata of placed tables.</content>
internal sealed partial class LocalCopy
{
    private readonly ConcurrentDictionary<long, long> _writes = new();
    private readonly KeyGaps _gaps;

    /// <summary>A counter that rises when a row of a placed partition is written or removed.</summary>
    public long WritesIn(long partition) => _writes.GetValueOrDefault(partition);

    /// <summary>Forgets <see cref="WritesIn"/> of dropped tables.</summary>
    public void PruneWrites(Func<long, bool> isGone)
    {
        foreach (var (partition, _) in _writes.Where(counted => isGone(CopyKey.TableOf(counted.Key))))
        {
            _writes.TryRemove(partition, out _);
            _gaps.Clear();
        }
    }

    /// <summary>A table's stored layout; null for none.</summary>
    public byte[]? LayoutOf(long table) => _store.FindNote(LayoutName(table));

    /// <summary>Replaces a table's layout, on the disk.</summary>
    public Task NoteLayoutAsync(long table, Func<byte[]> layout) =>
        EnqueueAsync([], () => Note(LayoutName(table), layout()));

    /// <summary>
    /// The origin with which it stamps versions in a partition. It has kept all of that partition's rows since it
    /// generated this id.
    /// </summary>
    public ulong OriginOf(long partition)
    {
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.PlacementMutants.OriginOutlivesPartition))
        {
            return Origin;
        }
#endif
        return _store.FindNote(CopyKey.NoteOf(partition)) is { } note ? BitConverter.ToUInt64(note) : Origin;
    }

    /// <summary>The sweep generation in which it last removed hinted rows of a partition; -1 for never.</summary>
    public long EmptiedIn(long partition) =>
        _store.FindNote(CopyKey.NoteOf(partition)) is { } note ? BitConverter.ToInt64(note, sizeof(ulong)) : -1;

    /// <summary>
    /// Records that hinted rows of a partition are about to be removed, and generates a new origin for it.
    /// </summary>
    public Task NoteRemovalAsync(long partition, long generation) => EnqueueAsync([], () => Note(
        CopyKey.NoteOf(partition),
        [.. NewId(), .. BitConverter.GetBytes(generation)]));

    /// <summary>Reads the records of several partitions in the order of their keys.</summary>
    public IReadOnlyList<KeptRow> ReadByKey(
        (byte[] From, byte[] To)[] ranges, int most, long mostBytes, bool descending) =>
        Guard([], (store, _) => store.ReadByKey(ranges, most, mostBytes, descending, _gaps.For(ranges)));

    private static byte[] LayoutName(long table) => [.. CopyKey.NoteOf(CopyKey.Partition(table, 0)), .. "layout"u8];

    private void CountWrite(byte[] place)
    {
        if (CopyKey.PartitionOf(place) is var partition && CopyKey.IsPlaced(partition))
        {
            _writes[partition] = WritesIn(partition) + 1;
        }
    }
}
