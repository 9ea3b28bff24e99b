using RaftCluster.Node.Core.Backups;
using RaftCluster.Node.Core.Backups.Age;
using RaftCluster.Node.Core.Backups.Archive;
using RaftCluster.Node.Core.Backups.S3;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;

namespace RaftCluster.Node.Host;

/// <summary>Turns a node's options into what its <see cref="BackupScheduler"/> needs.</summary>
internal static class ScheduledBackups
{
    /// <summary>Reads the recipients and the credentials, and opens the store. It sends no request.</summary>
    /// <param name="options">The node's options.</param>
    /// <param name="time">The clock.</param>
    /// <param name="log">The log.</param>
    /// <param name="store">The folder or bucket; null if the node makes no backups.</param>
    /// <returns>Why the node can't start; null if it can.</returns>
    public static StartFault? OpenStore(NodeOptions options, TimeProvider time, ILogger log, out IBackupStore? store)
    {
        store = null;
        try
        {
            if (options.BackupRecipients is { } recipients)
            {
                AgeRecipients.Read(recipients);
            }

            store = options switch
            {
                { BackupUrl: { } url } => OpenBucket(url, options.S3!, time, log),
                { BackupFolder: { } folder } => new FolderStore(Path.GetFullPath(folder)),
                _ => null,
            };
            return null;
        }
        catch (BackupException unusable)
        {
            return new StartFault(unusable.ExitCode, OneLine.Of(unusable));
        }
    }

    /// <summary>The schedule that the options describe.</summary>
    public static BackupSchedule ScheduleOf(NodeOptions options, string dataFolder) =>
        new(options.BackupEvery, options.BackupKeep, options.BackupIncrements)
        {
            ArchiveEvery = options.ArchiveEvery,
            // Nodes that share a folder without segments have independent sets, as in 0.3.0.
            IsArchive = options.BackupUrl is not null || options.ArchiveEvery is not null,
            Encryption = options.BackupRecipients is { } file ? new BackupEncryption(file, dataFolder) : null,
        };

    private static S3Store OpenBucket(S3Url url, S3Options options, TimeProvider time, ILogger log) =>
        new(url, new S3Connection(options, time, log));
}
