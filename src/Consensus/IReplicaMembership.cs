namespace RaftCluster.Node.Consensus;

/// <summary>What a membership change asks of the leaderless tables, whose rows it moves.</summary>
/// <remarks>
/// Each attempt at a change makes these calls in this order, and stops at the first that says to wait:
/// 1. <see cref="PrepareLeavingAsync"/>, if the member is to be removed.
/// 2. <see cref="PrepareVoteChangeAsync"/> if the voters change, or else <see cref="PrepareRemovalAsync"/> if the
///    member is alive.
/// </remarks>
internal interface IReplicaMembership
{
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
    /// Makes a member transfer its partitions of sharded tables to other members, before it is removed.
    /// </summary>
    /// <inheritdoc cref="PrepareVoteChangeAsync"/>
    ValueTask<RemovalWait?> PrepareLeavingAsync(string node, bool isAlive, CancellationToken cancellation);

    /// <summary>
    /// Gives a leaving member its placement weight back. An unresponsive one stays marked until it responds, or a
    /// leader of 0.8.0 could take it for dead, and lose its rows.
    /// </summary>
    Task<WeightRestoration> CancelLeavingAsync(string node, bool isAlive, CancellationToken cancellation);

    /// <summary>Whether a member has begun to hand its partitions over for its removal, under any leader.</summary>
    bool IsLeaving(string node);

    /// <summary>Names a table of which a dead member may have a row that no reachable one has; null for none.</summary>
    string? TableThatNeeds(string node, IReadOnlyList<string> unreachable);

    /// <summary>The zone that the placement settings give a member. It overrules the option of its node.</summary>
    string? ZoneOf(string node) => null;

    bool HasTables { get; }
}

/// <summary>What became of a member's placement weight when its removal was cancelled.</summary>
internal enum WeightRestoration
{
    Committed,

    /// <summary>The change is not known to be committed. A retry may succeed.</summary>
    Failed,

    /// <summary>The former weight was not recorded, so an operator must set one.</summary>
    NotRecorded,
}

/// <summary>Why a member can't be removed now.</summary>
/// <param name="IsFinal">Whether a retry can't help.</param>
internal sealed record RemovalWait(string Why, bool IsFinal)
{
    /// <inheritdoc cref="MembershipResponse.Rejected.HasBegun"/>
    public bool HasBegun { get; init; }
}
