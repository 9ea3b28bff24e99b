using RaftCluster.Node.Consensus.Log;

namespace RaftCluster.Node.Consensus.Transport;

/// <summary>What a node does for the others.</summary>
internal interface IPeerDuties
{
    /// <summary>Takes a leader's entries, or its heartbeat.</summary>
    /// <param name="leader">Who sent them.</param>
    /// <param name="request">What it says.</param>
    /// <param name="entries">Its entries.</param>
    /// <param name="knowsRecovery">Whether it heeds <see cref="AppendReply.Recovery"/>.</param>
    /// <param name="token">Cancelled when the leader waits no longer.</param>
    ValueTask<AppendReply> AppendAsync(
        string leader, AppendRequest request, LogEntry[] entries, bool knowsRecovery, CancellationToken token);

    /// <summary>A node's connection for entries has ended.</summary>
    void Disconnected(string other);

    /// <summary>Answers a candidate.</summary>
    ValueTask<VoteReply> VoteAsync(string candidate, VoteRequest vote, CancellationToken token);

    /// <summary>Stands for election, since the leader wants it.</summary>
    /// <param name="term">The term that the leader leads in.</param>
    /// <param name="token">Cancelled when the leader waits no longer.</param>
    /// <returns>Why it does not; null when it does.</returns>
    ValueTask<string?> TakeOverAsync(long term, CancellationToken token);

    /// <summary>Proves its own leadership with a round to the majority; null when it can't.</summary>
    ValueTask<ReadIndexReply?> ReadIndexAsync(CancellationToken token);

    /// <summary>Proposes what followers were asked for, if this node leads.</summary>
    /// <returns>For each batch what became of its transactions; null when it was not taken, and the request itself should come.</returns>
    ValueTask<Proposal[]?[]> ProposeAsync(ProposalBatch[] batches, CancellationToken token);

    /// <summary>Answers another copy of leaderless tables.</summary>
    /// <exception cref="InvalidDataException">This node has none, or the request is none.</exception>
    ValueTask<byte[]> AnswerCopyAsync(PeerChannel channel, ReadOnlyMemory<byte> body, CancellationToken token) =>
        throw new InvalidDataException("this node has no replica of leaderless tables");

    /// <summary>Answers a frame of a snapshot.</summary>
    ValueTask<byte[]> ReceiveSnapshotAsync(FrameKind kind, ReadOnlyMemory<byte> body, CancellationToken token);
}
