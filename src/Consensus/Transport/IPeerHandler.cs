using RaftCluster.Node.Consensus.Log;

namespace RaftCluster.Node.Consensus.Transport;

internal interface IPeerHandler
{
    /// <summary>Handles a leader's entries or heartbeat.</summary>
    /// <param name="token">Cancelled when the leader waits no longer.</param>
    ValueTask<AppendReply> AppendAsync(
        string leader,
        AppendRequest request,
        LogEntry[] entries,
        CancellationToken token
    );

    /// <summary>Called when bytes of a leader's request have arrived, and the rest is still missing.</summary>
    void ReceivingAppend(string leader, long term);

    /// <summary>Called when a node's replication connection has closed.</summary>
    void Disconnected(string other);

    ValueTask<VoteReply> VoteAsync(string candidate, VoteRequest vote, CancellationToken token);

    /// <summary>Starts an election on the leader's order.</summary>
    /// <param name="token">Cancelled when the leader waits no longer.</param>
    /// <returns>The reason to decline; null when it campaigns.</returns>
    ValueTask<string?> TakeOverAsync(long term, CancellationToken token);

    /// <summary>Confirms this node's leadership by a majority; null when it can't.</summary>
    ValueTask<ReadIndexReply?> ReadIndexAsync(Asker asker, CancellationToken token);

    /// <summary>Gets a read index from the leader, for a read replica; null when it can't.</summary>
    ValueTask<ReadIndexReply?> RelayReadIndexAsync(CancellationToken token);

    /// <summary>Follows a leader's order, and returns the replicas that are getting what they lack.</summary>
    string[] Feed(string leader, FeedOrder order);

    /// <summary>Records a member's report on its disk, and tells how this node's disk does.</summary>
    ValueTask<DiskReply> CompareDiskAsync(string member, DiskQuery query, CancellationToken token);

    /// <summary>Proposes the transactions that a follower has forwarded, if this node leads.</summary>
    /// <returns>
    /// For each batch, the outcomes of its transactions; null when it was not accepted, and the follower should forward
    /// the request itself.
    /// </returns>
    ValueTask<Proposal[]?[]> ProposeAsync(ProposalBatch[] batches, CancellationToken token);

    /// <summary>
    /// How far this node has applied. It is added to the response to forwarded proposals, and the follower builds its
    /// clients' session tokens from it.
    /// </summary>
    LeaderMark Mark { get; }

    /// <summary>Handles a request from another replica of the tables without a leader.</summary>
    /// <exception cref="InvalidDataException">This node has no replica, or the request is invalid.</exception>
    ValueTask<byte[]> HandleReplicaRequestAsync(
        PeerChannel channel,
        ReadOnlyMemory<byte> body,
        CancellationToken token
    ) => throw new InvalidDataException("this node has no replica of leaderless tables");

    /// <summary>Handles a frame of a snapshot, and returns the encoded frame of the response.</summary>
    ValueTask<byte[]> ReceiveSnapshotAsync(FrameKind kind, ReadOnlyMemory<byte> body, CancellationToken token);
}
