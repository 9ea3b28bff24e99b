namespace RaftCluster.Node.Operations.Metrics;

/// <summary>Collects the metrics of the .NET runtime that the Prometheus library does not provide.</summary>
internal sealed class RuntimeCollector : ICollector
{
    private static readonly string[] _generations = ["0", "1", "2", "large", "pinned"];

    public ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        writer.Count(Series.GcPause, GC.GetTotalPauseDuration().TotalSeconds);
        writer.Count(Series.Allocated, GC.GetTotalAllocatedBytes());
        var generations = GC.GetGCMemoryInfo(GCKind.Any).GenerationInfo;
        for (var at = 0; at < Math.Min(generations.Length, _generations.Length); at++)
        {
            writer.Set(Series.HeapSize, generations[at].SizeAfterBytes, _generations[at]);
        }

        writer.Set(Series.PoolThreads, ThreadPool.ThreadCount);
        writer.Set(Series.PoolQueue, ThreadPool.PendingWorkItemCount);
        writer.Count(Series.LockContentions, Monitor.LockContentionCount);
        return default;
    }
}
