namespace RaftCluster.Node.Consensus;

/// <summary>Tells how the cluster stands and who leads. It changes nothing.</summary>
public interface IClusterStatus
{
    /// <summary>This node's view of the cluster, now. Cheap; made anew for each call.</summary>
    ConsensusStatus Status { get; }

    /// <summary>The part of <see cref="Status"/> that every answer carries. Asked for by each request: an implementation may keep it.</summary>
    LeadershipInfo Leadership
    {
        get
        {
            var status = Status;
            return new LeadershipInfo(status.Role, status.Leader, status.Term);
        }
    }

    /// <summary>The state version of <see cref="Status"/> alone, which is cheap enough for each write.</summary>
    int StateVersion { get; }

    /// <summary>
    /// Tells this history from every other one: from that before a restore or a recovery, and from that of a cluster
    /// which began anew with the same members. It is the same on all members, and an upgrade does not change it.
    /// </summary>
    /// <remarks>
    /// It comes with the log, so do not keep it from the node's start. It is final once this node has applied
    /// anything that needs state version 3 or later.
    /// </remarks>
    ulong HistoryId { get; }

    /// <summary>
    /// The random number that the cluster drew before its first write; 0 if it drew none then. It is null on a node
    /// that has no write yet and does not lead, because the number may still come with the log.
    /// </summary>
    ulong? SessionOrigin => 0;

    /// <summary>What it has to say of itself to who measures, now. Made anew for each call; it may read from the log.</summary>
    ConsensusFigures Figures => ConsensusFigures.None;

    /// <summary>
    /// The term in which this node leads and has committed; 0 when it does not lead. Nobody leads a term twice, so who
    /// sees the same term again knows that nobody else led in between.
    /// </summary>
    long LedTerm { get; }

    /// <summary>This machine's clock, as far as the other nodes' agree with it: by it history is given its times, and is measured.</summary>
    TimeProvider Clock => TimeProvider.System;

    /// <summary>Waits until some node, this one or another, is known to lead and to have committed in its own term as far as this node can tell.</summary>
    /// <returns>The leader.</returns>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    ValueTask<Member> WaitForLeaderAsync(CancellationToken cancellation);

    /// <summary>Waits until <see cref="LedTerm"/> is another than <paramref name="known"/>.</summary>
    /// <returns>What it is then.</returns>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    ValueTask<long> WaitForLedTermAsync(long known, CancellationToken cancellation);

    /// <summary>
    /// Whether this node leads, or is about to: elected, it must commit something of its own term before it may answer
    /// anybody. Waits for that.
    /// </summary>
    ValueTask<bool> LeadsSoonAsync(CancellationToken cancellation) => ValueTask.FromResult(false);

    /// <summary>
    /// Cancelled a moment after this node has learned that another member leads in place of this one. Whatever still
    /// waits for its response then gives up.
    /// </summary>
    CancellationToken WhenReplaced(Member leader) => CancellationToken.None;

    /// <summary>Waits until another than <paramref name="known"/> leads, or nobody does, but not longer than <paramref name="limit"/>.</summary>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    ValueTask WaitForChangeAsync(Member? known, TimeSpan limit, CancellationToken cancellation);
}
