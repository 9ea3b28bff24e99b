namespace RaftCluster.Node.Consensus;

/// <summary>A read-only view of the cluster's status and its leader.</summary>
public interface IClusterStatus
{
    /// <summary>This node's current view of the cluster. It is cheap, and built for each call.</summary>
    ConsensusStatus Status { get; }

    /// <summary>
    /// The part of <see cref="Status"/> that every response carries. Each request reads it, so an implementation may
    /// cache it.
    /// </summary>
    LeadershipInfo Leadership
    {
        get
        {
            var status = Status;
            return new LeadershipInfo(status.Role, status.Leader, status.Term);
        }
    }

    /// <summary>
    /// The newest entry format that may be proposed. It is the same as in <see cref="Status"/>, but cheap enough to
    /// read for each write.
    /// </summary>
    int StateVersion { get; }

    /// <summary>
    /// Why this node takes no write: its data is below <see cref="StateMachine.EntryFormats.Floor"/>. Null otherwise,
    /// and on a node that began with an empty directory and does not know the cluster's version yet.
    /// </summary>
    string? FloorProblem => null;

    /// <summary>
    /// Distinguishes this history from every other: from the one before a restore or a recovery, and from that of a
    /// cluster that was recreated with the same members. It is the same on all members, and an upgrade does not change
    /// it.
    /// </summary>
    /// <remarks>
    /// It comes with the log, so do not cache it at startup. It is final once this node has applied a write.
    /// </remarks>
    ulong HistoryId { get; }

    /// <summary>
    /// The random number that the cluster drew before its first write; 0 if it drew none then. Session tokens depend on
    /// it, so that those of another cluster are recognized. It is null on a node that has no write yet and does not
    /// lead, because the number may still come with the log.
    /// </summary>
    ulong? SessionNonce => 0;

    /// <summary>The current gauges, for metrics. They are built for each call, which may read from the log.</summary>
    ConsensusFigures Figures => ConsensusFigures.None;

    /// <summary>
    /// The term in which this node leads and has committed an entry; 0 when it does not lead. No term is led twice, so
    /// a caller that sees the same term again knows that no other node led in between.
    /// </summary>
    long LedTerm { get; }

    /// <summary>
    /// Cancelled when this node withdraws, because its disk is stalled while a majority of the voters works. Its
    /// clients should then go to another node. A node that has recovered returns a new token.
    /// </summary>
    CancellationToken Withdrawn => CancellationToken.None;

    /// <summary>
    /// Whether this follower's disk is, or recently was, much slower than those of a majority that serves clients. The
    /// node still serves, but clients that have a choice should leave it.
    /// </summary>
    bool IsSlow => false;

    /// <summary>
    /// This machine's clock, as far as the other nodes' clocks agree with it. It gives the history its timestamps, and
    /// measures their age.
    /// </summary>
    TimeProvider Clock => TimeProvider.System;

    /// <summary>The time that a log entry would get now, in microseconds since 1970.</summary>
    long UnixNow => UnixTime.ToMicroseconds(Clock.GetUtcNow());

    /// <summary>
    /// How far another node's <see cref="Clock"/> was certainly ahead at its last report; null if it reported none.
    /// </summary>
    TimeSpan? ClockLeadOf(string node) => null;

    /// <summary>
    /// Waits until some node, this one or another, is known to lead and to have committed in its own term as far as
    /// this node can tell.
    /// </summary>
    /// <returns>The leader.</returns>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    ValueTask<Member> WaitForLeaderAsync(CancellationToken cancellation);

    /// <summary>Waits until <see cref="LedTerm"/> differs from <paramref name="known"/>.</summary>
    /// <returns>The new value.</returns>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    ValueTask<long> WaitForLedTermAsync(long known, CancellationToken cancellation);

    /// <summary>
    /// Whether this node leads. A newly elected leader must commit an entry of its own term before it may serve
    /// requests; this waits for that.
    /// </summary>
    ValueTask<bool> LeadsSoonAsync(CancellationToken cancellation) => ValueTask.FromResult(false);

    /// <summary>
    /// A token that is cancelled shortly after this node learns that another member has replaced this leader. It ends
    /// the waits for the old leader's responses.
    /// </summary>
    CancellationToken WhenReplaced(Member leader) => CancellationToken.None;

    /// <summary>
    /// Waits until the leader is no longer <paramref name="known"/>, but not longer than <paramref name="limit"/>.
    /// </summary>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    ValueTask WaitForChangeAsync(Member? known, TimeSpan limit, CancellationToken cancellation);
}
