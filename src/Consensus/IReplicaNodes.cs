using System.Collections.Immutable;

namespace RaftCluster.Node.Consensus;

/// <summary>
/// What leaderless tables need from consensus: which nodes store their replicas, and the links to those nodes.
/// </summary>
internal interface IReplicaNodes
{
    /// <summary>The replica nodes according to the newest committed configuration. Each request reads it.</summary>
    ReplicaNodes Current { get; }

    /// <inheritdoc cref="IClusterStatus.HistoryId"/>
    ulong HistoryId { get; }

    /// <summary>
    /// The revision up to which this node may have lost data that it acknowledged; 0 for none. After a start with an
    /// empty or damaged folder, it is unknown, and so <see cref="long.MaxValue"/>, until the node has caught up.
    /// </summary>
    long LostUpTo { get; }

    /// <summary>The link to another member; null when there is none now.</summary>
    IReplicaLink? LinkTo(string id);

    /// <summary>The handler for the requests of other replicas; null, as at first, for none.</summary>
    IReplicaHandler? ReplicaHandler { set; }
}

/// <summary>The nodes that store the replicas: the voters.</summary>
/// <param name="Configuration">The index of the configuration that lists them.</param>
/// <param name="LocalIndex">This node's position among them; -1 when it stores no replica.</param>
internal sealed record ReplicaNodes(long Configuration, ImmutableArray<string> Nodes, int LocalIndex)
{
    public int Majority => (Nodes.Length / 2) + 1;

    public IEnumerable<string> Others => Nodes.Where((_, at) => at != LocalIndex);

    /// <summary>The members without a vote, except read replicas, which store no rows of these tables.</summary>
    public ImmutableArray<string> Learners { get; init; } = [];
}

internal interface IReplicaLink
{
    /// <summary>
    /// The round trip from which <see cref="Pacing"/> decides how many requests may be in flight on a channel.
    /// </summary>
    TimeSpan PacingOf(PeerChannel channel) => TimeSpan.Zero;

    /// <summary>Sends a request to the other node's replica of the leaderless tables.</summary>
    /// <param name="frame">The complete frame.</param>
    /// <param name="read">Parses the response's body. It must not keep a reference to the bytes.</param>
    /// <param name="limit">How long the other node may be silent.</param>
    /// <exception cref="Transport.PeerUnavailableException">
    /// No response came. The request may have been carried out.
    /// </exception>
    ValueTask<TReply> CallReplicaAsync<TReply>(
        PeerChannel channel,
        ReadOnlyMemory<byte> frame,
        Func<ReadOnlyMemory<byte>, TReply> read,
        TimeSpan limit,
        CancellationToken token
    );
}

/// <summary>A node's replica, which serves the other replicas' frames. Membership changes see only its base.</summary>
internal interface IReplicaHandler : IReplicaMembership
{
    /// <summary>Handles a frame of requests.</summary>
    /// <param name="body">Its body, which stays as it is.</param>
    /// <returns>The complete frame of the response.</returns>
    ValueTask<byte[]> RespondAsync(PeerChannel channel, ReadOnlyMemory<byte> body, CancellationToken token);
}
