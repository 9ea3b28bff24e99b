using System.Collections.Immutable;

namespace RaftCluster.Node.Consensus;

/// <summary>
/// What tables without a leader need from consensus: which nodes store their replicas, and the links to those nodes.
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
    /// The round trip from which <see cref="Pacing"/> decides how many requests may be in flight on a channel. It is
    /// zero, which allows only one, if the other node is of an older version that serves one request at a time.
    /// </summary>
    TimeSpan PacingOf(PeerChannel channel) => TimeSpan.Zero;

    /// <summary>Sends a request to the other node's replica of the tables without a leader.</summary>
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

/// <summary>What a node's replica does for the other replicas and for membership changes.</summary>
internal interface IReplicaHandler
{
    /// <summary>Handles a frame of requests.</summary>
    /// <param name="body">Its body, which stays as it is.</param>
    /// <returns>The complete frame of the response.</returns>
    ValueTask<byte[]> RespondAsync(PeerChannel channel, ReadOnlyMemory<byte> body, CancellationToken token);

    /// <summary>Prepares the replicas for a member to gain or lose its vote, and waits briefly for that.</summary>
    /// <param name="isAlive">
    /// Whether the member counts as alive. Only then can it pass its rows on to the other replicas.
    /// </param>
    /// <returns>Why the change must wait; null when it may be made.</returns>
    ValueTask<string?> PrepareVoteChangeAsync(string node, bool isAlive, CancellationToken cancellation);

    /// <summary>Waits a moment for a learner that is alive to deliver its rows, before it is removed.</summary>
    /// <returns>Why the removal must wait; null when it may be made.</returns>
    ValueTask<string?> PrepareRemovalAsync(string node, CancellationToken cancellation);

    /// <summary>
    /// Makes a member transfer its partitions of placed tables to other members, before it is removed.
    /// </summary>
    /// <inheritdoc cref="PrepareVoteChangeAsync"/>
    ValueTask<RemovalWait?> PrepareLeavingAsync(string node, bool isAlive, CancellationToken cancellation);

    /// <summary>
    /// Gives a leaving member its placement weight back. An unresponsive one stays marked until it responds, or the
    /// next attempt could take it for dead, and lose its rows.
    /// </summary>
    /// <returns>Whether that was committed; null if the weight was not recorded.</returns>
    Task<bool?> CancelLeavingAsync(string node, bool isAlive, CancellationToken cancellation);

    /// <summary>Whether a member has begun to hand its partitions over for its removal, under any leader.</summary>
    bool IsLeaving(string node);

    /// <summary>Names a table of which a dead member may have a row that no reachable one has; null for none.</summary>
    string? TableThatNeeds(string node, IReadOnlyList<string> unreachable);

    /// <summary>The zone that the placement settings give a member. It overrules the option of its node.</summary>
    string? ZoneOf(string node) => null;

    bool HasTables { get; }
}

/// <summary>Why a member can't be removed now.</summary>
/// <param name="IsFinal">Whether a retry can't help.</param>
internal sealed record RemovalWait(string Why, bool IsFinal);
