using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>The keys of the metadata that a replica stores beside its rows. They must not change.</summary>
internal static class MetadataKeys
{
    public static readonly byte[] Tables = "tables"u8.ToArray();
    public static readonly byte[] Gossip = "facts"u8.ToArray();
    public static readonly byte[] Dropped = "dropped"u8.ToArray();
    public static readonly byte[] PeerMarks = "marks"u8.ToArray();

    // The state of ReplicaIdentity. The value of NeverMetPeer is one byte: 1 at first, and then 0.
    public static readonly byte[] Origin = "origin"u8.ToArray();
    public static readonly byte[] Runs = "runs"u8.ToArray();
    public static readonly byte[] FirstRun = "born"u8.ToArray();
    public static readonly byte[] Node = "node"u8.ToArray();
    public static readonly byte[] NeverMetPeer = "unheard"u8.ToArray();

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

    /// <summary>A table's layout is stored with the metadata of its first partition.</summary>
    public static byte[] LayoutOf(long table) =>
        [.. StorageKeys.MetadataKeyOf(StorageKeys.Partition(table, number: 0)), .. "layout"u8];
}
