namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// The keys of the metadata entries that classes other than <see cref="LocalReplica"/> store in a replica's folder.
/// </summary>
internal static class MetadataKeys
{
    /// <summary>The announced retries of <see cref="AttemptLog"/>.</summary>
    public static readonly byte[] Retries = "repeats"u8.ToArray();

    /// <summary>The losses that <see cref="AbandonedRows"/> has handled.</summary>
    public static readonly byte[] Losses = "losses"u8.ToArray();

    /// <summary>The state of <see cref="IsolatedWrites"/>.</summary>
    public static readonly byte[] Isolated = "isolated"u8.ToArray();

    /// <summary>
    /// The id of the first run (opening of the folder) after the cluster was recovered from this folder, for
    /// <see cref="FolderGuard"/>.
    /// </summary>
    public static readonly byte[] Recovered = "recovered"u8.ToArray();
}
