using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.Node.Operations.Metrics;

/// <summary>Collects the metrics of the rows, leases, locks and idempotency keys, and of RocksDB.</summary>
internal sealed class StoreCollector(NodeOptions options, IStateMachine store) : ICollector
{
    public ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        using (var rows = store.Read())
        {
            writer.Set(Series.Revision, rows.Position.Revision);
            writer.Set(Series.OldestRevision, rows.OldestRevision);
            writer.Set(Series.HistoryRevisions, rows.Gaps.Count(rows.OldestRevision, rows.Position.Revision));
            writer.Set(Series.Tables, rows.CountTables());
            writer.Set(
                StorageSeries.FailedIndexes,
                TableIndex.All(rows).Count(static each => each.Index.State == IndexState.Failed)
            );
            writer.Set(Series.Leases, rows.SizeOf(SystemTables.Leases).Rows);
            writer.Set(Series.Locks, rows.SizeOf(SystemTables.Locks).Rows);
        }

        var statistics = store.Statistics;
        writer.Set(Series.IdempotencyKeys, statistics.StoredOutcomes);
        writer.Set(Series.IdempotencyBytes, statistics.StoredOutcomeBytes);
        writer.Set(Series.IdempotencyLimit, options.IdempotencyKeys);
        foreach (var family in statistics.Families)
        {
            writer.Set(StorageSeries.StoreFiles, family.FileBytes, family.Name);
            writer.Set(StorageSeries.StoreMemory, family.MemoryBytes, family.Name);
            writer.Set(StorageSeries.StoreKeys, family.Keys, family.Name);
            writer.Set(StorageSeries.StoreLevel0, family.NewestFiles, family.Name);
            writer.Set(StorageSeries.StorePending, family.PendingCompactionBytes, family.Name);
        }

        writer.Count(StorageSeries.StoreFlushed, statistics.FlushedBytes);
        writer.Count(StorageSeries.StoreWritten, statistics.WrittenBytes);
        writer.Set(StorageSeries.StoreCompactions, statistics.RunningCompactions);
        writer.Set(StorageSeries.StoreFlushes, statistics.RunningFlushes);
        writer.Count(StorageSeries.StoreStalls, statistics.WriteDelays, "delay");
        writer.Count(StorageSeries.StoreStalls, statistics.WriteStops, "stop");
        writer.Set(StorageSeries.StoreStopped, statistics.IsWriteStopped);
        writer.Set(StorageSeries.StoreDelayed, statistics.DelayedWriteRate);
        writer.Set(StorageSeries.UnsettledRanges, statistics.UnsettledRanges);
        writer.Set(StorageSeries.StoreCache, statistics.BlockCacheBytes);
        writer.Set(StorageSeries.StoreCacheLimit, statistics.BlockCacheCapacity);
        writer.Set(StorageSeries.WrittenRowCache, statistics.WrittenRowBytes);
        writer.Set(StorageSeries.StoreReaders, statistics.TableReaderBytes);
        writer.Count(StorageSeries.StoreErrors, statistics.BackgroundErrors);
        return default;
    }
}
