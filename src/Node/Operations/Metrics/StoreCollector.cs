using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Operations.Metrics;

/// <summary>Collects the metrics of the rows, leases, locks and idempotency keys, and of RocksDB.</summary>
internal sealed class StoreCollector(NodeOptions options, IStateMachine store) : ICollector
{
    /// <inheritdoc/>
    public ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        using (var rows = store.Read())
        {
            writer.Set(Series.Revision, rows.Position.Revision);
            writer.Set(Series.OldestRevision, rows.OldestRevision);
            writer.Set(Series.Tables, rows.Tables().Count);
            writer.Set(Series.Leases, rows.SizeOf(SystemTables.Leases).Rows);
            writer.Set(Series.Locks, rows.SizeOf(SystemTables.Locks).Rows);
        }

        var figures = store.Statistics;
        writer.Set(Series.IdempotencyKeys, figures.KeptOutcomes);
        writer.Set(Series.IdempotencyBytes, figures.KeptOutcomeBytes);
        writer.Set(Series.IdempotencyLimit, options.IdempotencyKeys);
        foreach (var family in figures.Families)
        {
            writer.Set(StorageSeries.StoreFiles, family.FileBytes, family.Name);
            writer.Set(StorageSeries.StoreMemory, family.MemoryBytes, family.Name);
            writer.Set(StorageSeries.StoreKeys, family.Keys, family.Name);
            writer.Set(StorageSeries.StoreLevel0, family.NewestFiles, family.Name);
            writer.Set(StorageSeries.StorePending, family.PendingCompactionBytes, family.Name);
        }

        writer.Set(StorageSeries.StoreCompactions, figures.RunningCompactions);
        writer.Set(StorageSeries.StoreFlushes, figures.RunningFlushes);
        writer.Count(StorageSeries.StoreStalls, figures.WriteDelays, "delay");
        writer.Count(StorageSeries.StoreStalls, figures.WriteStops, "stop");
        writer.Set(StorageSeries.StoreStopped, figures.IsWriteStopped);
        writer.Set(StorageSeries.StoreDelayed, figures.DelayedWriteRate);
        writer.Set(StorageSeries.UnsettledRanges, figures.UnsettledRanges);
        writer.Set(StorageSeries.StoreCache, figures.BlockCacheBytes);
        writer.Set(StorageSeries.StoreCacheLimit, figures.BlockCacheCapacity);
        writer.Set(StorageSeries.StoreReaders, figures.TableReaderBytes);
        writer.Count(StorageSeries.StoreErrors, figures.BackgroundErrors);
        return default;
    }
}
