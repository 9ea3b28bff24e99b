using RaftCluster.Node.Features.Backups.Archive;

namespace RaftCluster.Node.Features.Backups;

/// <summary>The status of a node's scheduled backups.</summary>
/// <param name="Folder">The target folder, or the bucket's URL.</param>
/// <param name="Newest">The newest full backup or increment; null for none yet.</param>
/// <param name="Next">When the next one is due; null when that is not known yet.</param>
/// <param name="Error">Why the last attempt at one failed; null if it succeeded.</param>
internal sealed record BackupReport(string Folder, ArchivedFile? Newest, DateTimeOffset? Next, string? Error)
{
    /// <summary>Whether the backups are encrypted.</summary>
    public bool IsEncrypted { get; init; }

    /// <summary>The full backup or increment that is being written; null for none.</summary>
    public PreparedBackup? Upload { get; init; }

    /// <summary>The tick at which the running listing of the store began; null for none.</summary>
    public long? ListingSince { get; init; }

    /// <summary>How long the current backup or listing has waited for the store; null if neither runs.</summary>
    public TimeSpan? Waiting =>
        (Upload?.ProgressAt ?? ListingSince) is { } at ? TimeSpan.FromMilliseconds(Environment.TickCount64 - at) : null;

    /// <summary>Why old files were not removed after the last full backup; null if they were.</summary>
    public string? RemovalError { get; init; }

    /// <summary>The status of the segments; null if the node makes none.</summary>
    public SegmentReport? Segments { get; init; }

    public IBackupStore? Store { private get; init; }

    /// <summary>Why the last backup or segment failed, or why the current upload waits; null if all is well.</summary>
    public string? AnyError => Error ?? Segments?.Error ?? WhyWaiting;

    private string? WhyWaiting =>
        Upload is not null && Store?.Outage is { } outage ? $"an upload is waiting for the bucket: {outage}" : null;
}

/// <summary>The status of a node's segments.</summary>
/// <param name="Time">The clock of <paramref name="CaughtUpAt"/>.</param>
/// <param name="CaughtUpAt">The timestamp at which the archive last had everything; at first, the node's start.</param>
internal sealed record SegmentReport(TimeSpan Every, TimeProvider Time, long CaughtUpAt)
{
    /// <summary>The newest revision that the node's files restore; null without a full backup.</summary>
    public long? ArchivedRevision { get; init; }

    /// <summary>Why the last attempt failed; null if it succeeded.</summary>
    public string? Error { get; init; }

    /// <summary>The age of the last moment at which the archive had everything.</summary>
    public TimeSpan Lag => Time.GetElapsedTime(CaughtUpAt);
}
