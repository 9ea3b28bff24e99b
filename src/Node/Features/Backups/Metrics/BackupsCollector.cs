using RaftCluster.Node.Operations.Metrics;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Features.Backups;

internal sealed class BackupsCollector(NodeOptions options, BackupSource backups) : ICollector
{
    public ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        if (backups.Report is not { } report)
        {
            return default;
        }

        writer.Set(BackupSeries.BackupInterval, options.BackupEvery.TotalSeconds);
        writer.Set(BackupSeries.BackupFailing, report.AnyError is not null);
        writer.Set(BackupSeries.BackupTime, report.Newest?.CreatedAt.ToUnixTimeMilliseconds() / 1e3);
        writer.Set(BackupSeries.BackupSize, report.Newest?.Bytes);
        writer.Set(BackupSeries.BackupRevision, report.Newest?.Revision);
        writer.Set(BackupSeries.ArchiveInterval, report.Segments?.Every.TotalSeconds);
        writer.Set(BackupSeries.ArchiveLag, report.Segments?.Lag.TotalSeconds);
        return default;
    }
}
