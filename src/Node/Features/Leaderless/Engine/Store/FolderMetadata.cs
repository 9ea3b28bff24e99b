namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// The metadata that a replica's folder stores about the cluster: the history in which it has run (a recovery or a
/// restore starts a new one), and the gossip state at that time.
/// </summary>
/// <param name="IsHistoryReliable">
/// False for metadata in the short form, which ends before the abandoned disks. Its writer may have failed to update
/// <paramref name="History"/> after a recovery, even while it stored the members of the new history. So such a folder
/// may also have run in any later history than the one that it names.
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

        // The stored bytes are the history id and the gossip state. If encoding the state again gives more bytes than
        // were stored, it has the short form.
        var encoded = stored.AsSpan(sizeof(ulong));
        var gossipState = GossipState.Read(encoded, self);
        return new FolderMetadata(
            BitConverter.ToUInt64(stored),
            gossipState,
            IsHistoryReliable: encoded.Length >= gossipState.Encode().Length
        );
    }
}
