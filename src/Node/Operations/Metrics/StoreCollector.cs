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
            writer.Set(Series.StoreFiles, family.FileBytes, family.Name);
            writer.Set(Series.StoreMemory, family.MemoryBytes, family.Name);
            writer.Set(Series.StoreKeys, family.Keys, family.Name);
            writer.Set(Series.StoreLevel0, family.NewestFiles, family.Name);
            writer.Set(Series.StorePending, family.PendingCompactionBytes, family.Name);
        }

        writer.Set(Series.StoreCompactions, figures.RunningCompactions);
        writer.Set(Series.StoreFlushes, figures.RunningFlushes);
        writer.Count(Series.StoreStalls, figures.WriteDelays, "delay");
        writer.Count(Series.StoreStalls, figures.WriteStops, "stop");
        writer.Set(Series.StoreStopped, figures.IsWriteStopped);
        writer.Set(Series.StoreDelayed, figures.DelayedWriteRate);
        writer.Set(Series.UnsettledRanges, figures.UnsettledRanges);
        writer.Set(Series.StoreCache, figures.BlockCacheBytes);
        writer.Set(Series.StoreCacheLimit, figures.BlockCacheCapacity);
        writer.Set(Series.StoreReaders, figures.TableReaderBytes);
        writer.Count(Series.StoreErrors, figures.BackgroundErrors);
        return default;
    }
}
