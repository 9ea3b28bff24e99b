namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// The metadata that a replica's folder stores about the cluster: the history in which it has run (a recovery or a
/// restore starts a new one), and the gossip state at that time.
/// </summary>
/// <param name="History">The id of the history.</param>
/// <param name="GossipState">The gossip state: the members, and the progress of tombstone sweeps.</param>
/// <param name="IsHistoryReliable">
/// Whether <paramref name="History"/> is reliable, because 0.4.0 or later wrote it. After a recovery, 0.3.0 may keep
/// naming the former history indefinitely, with the configurations of the new one. So its folder may have run in any
/// later history too.
/// </param>
internal sealed record FolderMetadata(ulong History, GossipState GossipState, bool IsHistoryReliable)
{
    /// <summary>Reads a folder's metadata for the node <paramref name="self"/>; null when it has none.</summary>
    public static FolderMetadata? Of(LocalReplica replica, string self)
    {
        if (replica.StoredGossip is not { } stored)
        {
            return null;
        }

        // The stored bytes are the history id and the gossip state. Versions before 0.4.0 write a shorter state than
        // this version encodes from the same values, which tells who wrote it.
        var encoded = stored.AsSpan(sizeof(ulong));
        var gossipState = GossipState.Read(encoded, self);
        return new FolderMetadata(
            BitConverter.ToUInt64(stored),
            gossipState,
            IsHistoryReliable: encoded.Length >= gossipState.Encode().Length
        );
    }
}
