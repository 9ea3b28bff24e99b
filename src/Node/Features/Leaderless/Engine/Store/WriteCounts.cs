using System.Collections.Concurrent;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Counts this replica's writes to placed tables, which are split into partitions. A caller remembers a counter, and
/// later knows from an equal value that no row has changed, without reading any. <see cref="KeyGaps"/> validates its
/// cache that way, and <see cref="HintedRowDelivery"/> skips unchanged tables.
/// </summary>
internal sealed class WriteCounts
{
    /// <summary>The write counters of placed partitions and of their tables, whose ids never coincide.</summary>
    private readonly ConcurrentDictionary<long, long> _counts = new();
    private long _total;

    public WriteCounts() => Gaps = new KeyGaps(Of);

    /// <summary>The key ranges that reads have found empty, until their partition's count changes.</summary>
    public KeyGaps Gaps { get; }

    /// <summary>A counter that rises when a row of any placed table is written or removed.</summary>
    public long Total => Volatile.Read(ref _total);

    /// <summary>A counter that rises when a row of a placed partition or table is written or removed.</summary>
    public long Of(long partitionOrTable) => _counts.GetValueOrDefault(partitionOrTable);

    public void Prune(Func<long, bool> isGone)
    {
        foreach (var (partition, _) in _counts.Where(counted => isGone(StorageKeys.TableOf(counted.Key))))
        {
            _counts.TryRemove(partition, out _);

            // The cached gaps refer to write counts, so they go too.
            Gaps.Clear();
        }
    }

    /// <summary>Raises the counters for a changed row. Only the writer thread calls it, so it needs no lock.</summary>
    public void Count(byte[] storageKey)
    {
        var partition = StorageKeys.PartitionOf(storageKey);
        if (StorageKeys.IsPlaced(partition))
        {
            // In this order, so that a reader which sees the table's counter rise finds the partition's raised too.
            var table = StorageKeys.TableOf(partition);
            _counts[partition] = Of(partition) + 1;
            _counts[table] = Of(table) + 1;
            Volatile.Write(ref _total, _total + 1);
        }
    }
}
