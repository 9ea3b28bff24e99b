namespace RaftCluster.Client;

/// <summary>Options for taking a backup.</summary>
public sealed record BackupOptions
{
    /// <summary>
    /// For an incremental backup: the last revision of the backup that it extends. Null for a full backup.
    /// </summary>
    public long? Since { get; init; }

    /// <summary>
    /// With <see cref="Consistency.Linearizable"/>, the backup contains every write acknowledged before it. With
    /// <see cref="Consistency.Local"/>, it contains whatever the node has, which is the only option when there is no
    /// leader.
    /// </summary>
    public Consistency Consistency { get; init; } = Consistency.Linearizable;

    /// <summary>
    /// How long the node may take to start sending; null for a minute. After that there is no limit while data keeps
    /// arriving.
    /// </summary>
    public TimeSpan? Patience { get; init; }
}

/// <summary>The progress of a backup download.</summary>
/// <param name="Info">The backup's header.</param>
/// <param name="Bytes">How many bytes have arrived.</param>
public sealed record BackupProgress(BackupInfo Info, long Bytes)
{
    /// <summary>The approximate total size in bytes; null if unknown.</summary>
    public long? Expected =>
        Info.Files.Count == 0 || Info.Since is not null ? null : Math.Max(Bytes, Info.Files.Sum(file => file.Length));
}

/// <summary>A backup that was made.</summary>
/// <param name="Info">The backup's header.</param>
/// <param name="Bytes">Its length in bytes.</param>
/// <param name="Sha256">The SHA-256 of the complete backup, on which the node and this client agree.</param>
public sealed record BackupResult(BackupInfo Info, long Bytes, ReadOnlyMemory<byte> Sha256);
