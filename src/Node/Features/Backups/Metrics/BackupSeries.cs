using RaftCluster.Node.Operations.Metrics;

namespace RaftCluster.Node.Features.Backups;

internal static class BackupSeries
{
    private static readonly SeriesList _all = [];

    public static readonly SeriesDefinition BackupInterval = _all.Gauge(
        "raftcluster_backup_interval_seconds",
        "Interval between scheduled backups; missing without scheduled backups."
    );
    public static readonly SeriesDefinition BackupTime = _all.Gauge(
        "raftcluster_backup_last_success_timestamp_seconds",
        "Time of the latest backup, in seconds since the Unix epoch."
    );
    public static readonly SeriesDefinition BackupSize = _all.Gauge(
        "raftcluster_backup_last_size_bytes",
        "Size of the latest backup."
    );
    public static readonly SeriesDefinition BackupRevision = _all.Gauge(
        "raftcluster_backup_last_revision",
        "The last revision that the latest backup contains."
    );
    public static readonly SeriesDefinition BackupFailing = _all.Gauge(
        "raftcluster_backup_failing",
        "1 when the last backup attempt failed; missing without scheduled backups."
    );
    public static readonly SeriesDefinition ArchiveInterval = _all.Gauge(
        "raftcluster_archive_interval_seconds",
        "Interval at which new revisions are archived; missing without --archive-every."
    );
    public static readonly SeriesDefinition ArchiveLag = _all.Gauge(
        "raftcluster_archive_lag_seconds",
        "Time since the archive was last up to date, except for leaderless tables; missing without --archive-every."
    );

    public static IReadOnlyList<SeriesDefinition> All => _all;
}
