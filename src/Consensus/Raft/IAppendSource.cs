using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// The role in which an <see cref="AppendStream"/> sends this node's log: as the leader, or as a read replica's feeder.
/// The defaults are a feeder's, which commits and confirms nothing.
/// </summary>
internal interface IAppendSource
{
    long Term { get; }

    bool HasEnded { get; }

    long Committed { get; }

    /// <inheritdoc cref="AppendRequest.OnBehalfOf"/>
    string? OnBehalfOf { get; }

    CancellationToken Ended => CancellationToken.None;

    bool IsStalled => false;

    StateAt State => default;

    long NewestRead => 0;

    long LastIndexFor(PeerMember peer) => Committed;

    void TryCommit() { }

    void CompleteReads() { }
}
