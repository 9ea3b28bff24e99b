using RaftCluster.Node.Features.Backups.Age;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.Node.Features.Backups.S3;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;

namespace RaftCluster.Node.Features.Backups;

/// <summary>Turns a node's options into what its <see cref="BackupScheduler"/> needs.</summary>
internal static class ScheduledBackups
{
    /// <summary>
    /// Reads the recipients (the public keys that backups are encrypted to) and the bucket's credentials, and opens the
    /// store. It sends no request.
    /// </summary>
    /// <param name="store">The folder or bucket; null if the node makes no backups.</param>
    /// <returns>Why the node can't start; null if it can.</returns>
    public static StartFault? OpenStore(NodeOptions options, TimeProvider time, ILogger log, out IBackupStore? store)
    {
        store = null;
        try
        {
            if (options.BackupRecipients is { } recipients)
            {
                // Read only to validate the file, so that a mistake stops the start and not the first backup.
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

    public static BackupSchedule ScheduleOf(NodeOptions options, string dataFolder) =>
        new(options.BackupEvery, options.BackupKeep, options.BackupIncrements)
        {
            ArchiveEvery = options.ArchiveEvery,
            // An archive belongs to the whole cluster, so a node also removes the old files of other nodes from it. In
            // a plain folder without continuous archiving, each node counts and removes only its own backups.
            IsArchive = options.BackupUrl is not null || options.ArchiveEvery is not null,
            Encryption = options.BackupRecipients is { } file ? new BackupEncryption(file, dataFolder) : null,
        };

    private static S3Store OpenBucket(S3Url url, S3Options options, TimeProvider time, ILogger log) =>
        new(url, new S3Connection(options, time, log));
}
