using System.Collections.Immutable;

namespace RaftCluster.Node.Consensus;

/// <summary>Who holds the copies of leaderless tables, and the way to them.</summary>
internal interface ICopyHolders
{
    /// <summary>The holders by the newest committed configuration. Asked for by each request.</summary>
    CopyHolders Holders { get; }

    /// <inheritdoc cref="IClusterStatus.HistoryId"/>
    ulong HistoryId { get; }

    /// <summary>
    /// Up to which revision this node may have lost what it had acknowledged: until it has caught up after a start with an empty or damaged
    /// folder, nobody knows. 0 for nothing.
    /// </summary>
    long LostUpTo { get; }

    /// <summary>The way to another member; null when there is none now.</summary>
    ICopyLink? LinkTo(string id);

    /// <summary>Who answers the other copies; null, as at first, for nobody.</summary>
    ICopyDuties? CopyDuties { set; }
}

/// <summary>The nodes that hold the copies: the voters.</summary>
/// <param name="Configuration">The index of the configuration that says so.</param>
/// <param name="Nodes">Their names.</param>
/// <param name="Own">The place of this node among them; -1 when it holds none.</param>
internal sealed record CopyHolders(long Configuration, ImmutableArray<string> Nodes, int Own)
{
    /// <summary>How many are more than half of them.</summary>
    public int Majority => (Nodes.Length / 2) + 1;

    /// <summary>The voters but this node.</summary>
    public IEnumerable<string> Others => Nodes.Where((_, at) => at != Own);

    /// <summary>The members without a vote.</summary>
    public ImmutableArray<string> Learners { get; init; } = [];
}

/// <summary>The way to another copy.</summary>
internal interface ICopyLink
{
    /// <summary>Asks the other node's copy of leaderless tables.</summary>
    /// <param name="channel">By which connection.</param>
    /// <param name="frame">The whole frame.</param>
    /// <param name="read">Reads the answer's body, of which it may keep nothing.</param>
    /// <param name="limit">How long the answer may take.</param>
    /// <param name="token">Cancels the call.</param>
    /// <exception cref="Transport.PeerUnavailableException">No answer: perhaps it did what it was asked for.</exception>
    ValueTask<TReply> AskCopyAsync<TReply>(
        PeerChannel channel, ReadOnlyMemory<byte> frame, Func<ReadOnlyMemory<byte>, TReply> read, TimeSpan limit, CancellationToken token);
}

/// <summary>What a node does for the other copies.</summary>
internal interface ICopyDuties
{
    /// <summary>Answers a frame of requests.</summary>
    /// <param name="channel">The connection that it came by.</param>
    /// <param name="body">Its body, which stays as it is.</param>
    /// <param name="token">Ends the wait.</param>
    /// <returns>The whole frame of the answer.</returns>
    ValueTask<byte[]> AnswerAsync(PeerChannel channel, ReadOnlyMemory<byte> body, CancellationToken token);

    /// <summary>Has the copies get ready for a member to gain or lose its vote, and waits a moment for that.</summary>
    /// <param name="node">The member.</param>
    /// <param name="isAlive">Whether it does not count as dead: a dead one delivers nothing.</param>
    /// <param name="cancellation">Ends the wait.</param>
    /// <returns>Why the change must wait; null when it may be made.</returns>
    ValueTask<string?> PrepareVoteChangeAsync(string node, bool isAlive, CancellationToken cancellation);

    /// <summary>Waits a moment for a learner that is alive to deliver its rows, before it is removed.</summary>
    /// <param name="node">The learner.</param>
    /// <param name="cancellation">Ends the wait.</param>
    /// <returns>Why the removal must wait; null when it may be made.</returns>
    ValueTask<string?> PrepareRemovalAsync(string node, CancellationToken cancellation);

    /// <summary>Has a member hand its partitions of placed tables over, before it is removed.</summary>
    /// <inheritdoc cref="PrepareVoteChangeAsync"/>
    ValueTask<RemovalWait?> PrepareLeavingAsync(string node, bool isAlive, CancellationToken cancellation);

    /// <summary>Whether a member has begun to hand its partitions over for its removal, under any leader.</summary>
    bool IsLeaving(string node);

    /// <summary>Whether the cluster has a table without a leader.</summary>
    bool HasTables { get; }
}

/// <summary>Why a member can't be removed now.</summary>
/// <param name="Why">The cause.</param>
/// <param name="IsFinal">Whether asking again can't help.</param>
internal sealed record RemovalWait(string Why, bool IsFinal);
