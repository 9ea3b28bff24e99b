using RaftCluster.Node.Platform.Space;

namespace RaftCluster.Node.Operations.Metrics;

/// <summary>Collects the metrics of free disk space and of the data folder's size.</summary>
internal sealed class SpaceCollector(NodeSpace space) : ICollector
{
    /// <inheritdoc/>
    public async ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        var disk = space.Current;
        writer.Set(Series.DiskSize, disk.Total);
        writer.Set(Series.DiskFree, disk.Free);
        writer.Set(Series.DiskReserve, disk.Reserve);
        writer.Set(Series.DiskWorking, disk.Working);
        writer.Set(Series.DiskLow, disk.IsLow);
        try
        {
            CollectUsage(writer, await space.UsageAsync(cancellation));
        }
        catch (OperationCanceledException)
        {
            // Measuring the folder takes too long. A later scrape reports its size, and this one the rest.
        }
    }

    private static void CollectUsage(MetricsWriter writer, DiskUsage usage)
    {
        writer.Set(Series.DiskUsage, usage.Log, "log");
        writer.Set(Series.DiskUsage, usage.Spare, "spare");
        writer.Set(Series.DiskUsage, usage.Rows, "rows");
        writer.Set(Series.DiskUsage, usage.Copies, "copies");
        writer.Set(Series.DiskUsage, usage.Snapshots, "snapshots");
        writer.Set(Series.DiskUsage, usage.Aside, "aside");
        writer.Set(Series.DiskUsage, usage.Backups, "backups");
        writer.Set(Series.DiskUsage, usage.Other, "other");
    }
}
