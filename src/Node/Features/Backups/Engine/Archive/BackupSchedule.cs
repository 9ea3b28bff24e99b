using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Features.Backups.Age;

namespace RaftCluster.Node.Features.Backups.Archive;

/// <summary>When a node makes backups, how it encrypts them, and how many it retains.</summary>
/// <param name="Every">The interval between full backups or increments.</param>
/// <param name="Keep">How many full backups are retained, each with its increments and segments.</param>
/// <param name="Increments">How many incremental backups follow each full one.</param>
internal sealed record BackupSchedule(TimeSpan Every, int Keep, int Increments)
{
    /// <summary>
    /// The interval between segments, the small files that save new revisions between two backups; null for none.
    /// </summary>
    public TimeSpan? ArchiveEvery { get; init; }

    /// <summary>
    /// Whether the folder or bucket is an archive, which belongs to the whole cluster. There a node retains backups by
    /// age too, and also removes the old files of other nodes. In a plain folder, each node counts its own backups.
    /// </summary>
    public bool IsArchive { get; init; }

    /// <summary>The encryption; null to write in clear.</summary>
    public BackupEncryption? Encryption { get; init; }

    /// <summary>
    /// Whether the folder or bucket is reserved for one cluster, by a marker file with that cluster's history id. An
    /// archive is. So is an encrypted folder, because a node can't read from an encrypted file which cluster wrote it.
    /// </summary>
    public bool IsExclusive => IsArchive || Encryption is not null;
}

/// <summary>The keys that a node encrypts its backups to.</summary>
/// <param name="RecipientsFile">The file with the public keys.</param>
internal sealed record BackupEncryption(string RecipientsFile, string DataFolder)
{
    // The node can't read its backups, so it records which keys the last full one has.
    private string FingerprintFile => Path.Combine(DataFolder, "backup-recipients.sha256");

    /// <summary>Reads the keys. Each backup does that, so none is encrypted to a key that was removed.</summary>
    /// <exception cref="AgeKeyFileException">The file is missing or invalid.</exception>
    public AgeRecipients ReadRecipients() => AgeRecipients.Read(RecipientsFile);

    /// <summary>Whether the last full backup was encrypted to these keys.</summary>
    public bool HasFullBackupFor(AgeRecipients recipients) =>
        File.Exists(FingerprintFile) && File.ReadAllText(FingerprintFile) == recipients.Fingerprint;

    /// <summary>Records the keys of a full backup that has been stored.</summary>
    public void RecordFullBackup(AgeRecipients recipients) =>
        SmallFile.Replace(
            LocalDisk.Instance,
            FingerprintFile,
            System.Text.Encoding.ASCII.GetBytes(recipients.Fingerprint)
        );
}
