using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// Describes a node's archive, the backups and increments that it stores continuously, for <c>status</c> and
/// <c>doctor</c>.
/// </summary>
internal static class ArchiveText
{
    /// <summary>
    /// Whether the lag exceeds two archive intervals and a minute. The alert and the console use the same threshold.
    /// </summary>
    internal static bool IsBehind(BackupStatus backup) =>
        backup.ArchiveLagSeconds > (2 * backup.ArchiveEverySeconds) + 60;

    /// <summary>How far the archive reaches, as the end of a sentence; null if the node does not archive.</summary>
    internal static string? Lag(BackupStatus backup)
    {
        if (backup.ArchiveLagSeconds is not { } seconds)
        {
            return null;
        }

        var lag = Measures.Format(TimeSpan.FromSeconds(Math.Ceiling(Math.Max(1, seconds))));
        return backup.ArchivedRevision is { } revision
            ? $"reaches revision {Numbers.Format(revision)} and is at most {lag} behind"
            : $"has been waiting for its first backup for {lag}";
    }

    /// <summary>
    /// For an archive with tables without a leader: how old their rows in it are, as the end of a sentence. Only
    /// backups include those tables, so <see cref="Lag"/> does not apply to them. Null if there are none.
    /// </summary>
    internal static string? LeaderlessAge(BackupStatus backup) =>
        backup is { ArchiveLagSeconds: not null, LeaderlessTables: > 0, At: { } at }
            ? $"has the leaderless tables only as they were at {at:u}"
                + (backup.Next is { } next ? $", until the next backup at {next:u}" : "")
            : null;

    /// <summary>The progress of an upload.</summary>
    internal static string Progress(BackupUpload upload) =>
        upload.ExpectedBytes is { } expected
            ? $"{Bytes.Format(upload.Bytes)} of about {Bytes.Format(expected)}"
            : $"{Bytes.Format(upload.Bytes)} so far";
}
