namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// The metadata that a replica's folder stores about the cluster: the history in which it has run (a recovery or a
/// restore starts a new one), and the gossip state at that time.
/// </summary>
/// <param name="IsHistoryReliable">
/// Whether release 0.4.0 or later wrote <paramref name="History"/>. Release 0.3.0 may fail to update that id after a
/// recovery, even while it stores the members of the new history. So a folder that it wrote may also have run in any
/// later history than the one that it names.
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

        // The stored bytes are the history id and the gossip state. Releases before 0.4.0 wrote fewer fields. So if
        // encoding the state again gives more bytes than were stored, such a release wrote it.
        var encoded = stored.AsSpan(sizeof(ulong));
        var gossipState = GossipState.Read(encoded, self);
        return new FolderMetadata(
            BitConverter.ToUInt64(stored),
            gossipState,
            IsHistoryReliable: encoded.Length >= gossipState.Encode().Length
        );
    }
}
