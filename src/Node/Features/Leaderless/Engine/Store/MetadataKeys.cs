using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// The keys of the metadata that a replica of the tables without a leader stores beside its rows. The strings are on
/// disk, so they must not change, even where they differ from the names in the code.
/// </summary>
internal static class MetadataKeys
{
    /// <summary>
    /// The <see cref="StoredTables"/>: which tables the replica has, and whether reads can trust each.
    /// </summary>
    public static readonly byte[] Tables = "tables"u8.ToArray();

    /// <summary>
    /// The <see cref="FolderMetadata"/>: the cluster's history, its members and its tombstone sweeps.
    /// </summary>
    public static readonly byte[] Gossip = "facts"u8.ToArray();

    /// <summary>The ids of the most recently dropped tables.</summary>
    public static readonly byte[] Dropped = "dropped"u8.ToArray();

    /// <summary>How far each other member's replica has reported to have written.</summary>
    public static readonly byte[] PeerMarks = "marks"u8.ToArray();

    // The state of ReplicaIdentity: the replica's random id, the recent openings of its folder, the first opening under
    // that id, the node's name, and one byte that is 1 until the first contact with another replica.
    public static readonly byte[] Origin = "origin"u8.ToArray();
    public static readonly byte[] Runs = "runs"u8.ToArray();
    public static readonly byte[] FirstRun = "born"u8.ToArray();
    public static readonly byte[] Node = "node"u8.ToArray();
    public static readonly byte[] NeverMetPeer = "unheard"u8.ToArray();

    /// <summary>The announced retries of <see cref="AttemptLog"/>.</summary>
    public static readonly byte[] Retries = "repeats"u8.ToArray();

    /// <summary>The uses of <c>--accept-loss</c> that <see cref="AbandonedRows"/> has handled.</summary>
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
