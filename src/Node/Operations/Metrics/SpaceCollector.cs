using RaftCluster.Node.Platform.Space;

namespace RaftCluster.Node.Operations.Metrics;

/// <summary>Collects the metrics of free disk space and of the data folder's size.</summary>
internal sealed class SpaceCollector(NodeSpace space) : ICollector
{
    /// <inheritdoc/>
    public async ValueTask CollectAsync(Sheet sheet, CancellationToken cancellation)
    {
        var room = space.Room;
        sheet.Set(Series.DiskSize, room.Total);
        sheet.Set(Series.DiskFree, room.Free);
        sheet.Set(Series.DiskReserve, room.Reserve);
        sheet.Set(Series.DiskWorking, room.Working);
        sheet.Set(Series.DiskLow, room.IsLow);
        try
        {
            Tell(sheet, await space.UsageAsync(cancellation));
        }
        catch (OperationCanceledException)
        {
            // Measuring the folder takes too long. A later scrape reports its size, and this one the rest.
        }
    }

    private static void Tell(Sheet sheet, DiskUsage usage)
    {
        sheet.Set(Series.DiskUsage, usage.Log, "log");
        sheet.Set(Series.DiskUsage, usage.Spare, "spare");
        sheet.Set(Series.DiskUsage, usage.Rows, "rows");
        sheet.Set(Series.DiskUsage, usage.Copies, "copies");
        sheet.Set(Series.DiskUsage, usage.Snapshots, "snapshots");
        sheet.Set(Series.DiskUsage, usage.Aside, "aside");
        sheet.Set(Series.DiskUsage, usage.Backups, "backups");
        sheet.Set(Series.DiskUsage, usage.Other, "other");
    }
}
