using RaftCluster.Node.Platform.Space;

namespace RaftCluster.Node.Operations.Metrics;

/// <summary>Collects the metrics of free disk space and of the data folder's size.</summary>
internal sealed class SpaceCollector(NodeSpace space) : ICollector
{
    public async ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        var disk = space.Current;
        writer.Set(StorageSeries.DiskSize, disk.Total);
        writer.Set(StorageSeries.DiskFree, disk.Free);

        // The reserve is to stay free. Rewriting the store's files needs the working space on top of that.
        writer.Set(StorageSeries.DiskReserve, disk.Reserve);
        writer.Set(StorageSeries.DiskWorking, disk.Working);
        writer.Set(StorageSeries.DiskLow, disk.IsLow);
        try
        {
            CollectUsage(writer, await space.UsageAsync(cancellation));
        }
        catch (OperationCanceledException)
        {
            // Measuring the folder takes too long. A later scrape reports its size, and this one the rest.
        }
    }

    /// <summary>Writes the data folder's bytes, with one label for each kind of content.</summary>
    private static void CollectUsage(MetricsWriter writer, DiskUsage usage)
    {
        writer.Set(StorageSeries.DiskUsage, usage.Log, "log");
        // The log segment that is kept ready to become the next one.
        writer.Set(StorageSeries.DiskUsage, usage.Spare, "spare");
        writer.Set(StorageSeries.DiskUsage, usage.Rows, "rows");
        // The replica of the tables without a leader.
        writer.Set(StorageSeries.DiskUsage, usage.Copies, "copies");
        writer.Set(StorageSeries.DiskUsage, usage.Snapshots, "snapshots");
        // Damaged logs and stores that were set aside.
        writer.Set(StorageSeries.DiskUsage, usage.Aside, "aside");
        writer.Set(StorageSeries.DiskUsage, usage.Backups, "backups");
        writer.Set(StorageSeries.DiskUsage, usage.Other, "other");
    }
}
