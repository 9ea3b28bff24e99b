namespace RaftCluster.Node.Consensus;

/// <summary>Lets a reader wait until this node's replica is fresh enough for its read.</summary>
public interface IReadIndex
{
    /// <summary>
    /// Confirms the leader (this node, or the one that this follower calls) by a majority that is in its term after
    /// this call. All callers that wait at the same moment share a round.
    /// </summary>
    /// <returns>
    /// The log index that a linearizable read must wait for, and when the round began on this node's monotonic clock;
    /// null when no leader could be confirmed before the deadline.
    /// </returns>
    ValueTask<ReadIndex?> ConfirmLeadershipAsync(CancellationToken cancellation);

    /// <summary>
    /// Asks the voters, for a node without a leader, whether it has applied every change of tokens, roles and issuers
    /// that was committed before this call. Calls must not overlap.
    /// </summary>
    /// <returns>False if no majority has shown that before the cancellation.</returns>
    Task<bool> ConfirmAccessAsync(CancellationToken cancellation) => Task.FromResult(false);

    /// <summary>Waits until the entry at <paramref name="index"/> is applied here.</summary>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    ValueTask WaitForAppliedAsync(long index, CancellationToken cancellation);

    /// <summary>A committed entry as the state machine will get it; null if this node's log does not have it.</summary>
    ReadOnlyMemory<byte>? ReadCommitted(long index) => null;

    /// <summary>Waits until <paramref name="revision"/> is applied here.</summary>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    ValueTask WaitForRevisionAsync(long revision, CancellationToken cancellation);
}

/// <summary>The commit index of a leader that a quorum round has confirmed.</summary>
/// <param name="Index">
/// A read that waits for this index sees every write that was acknowledged before the round began.
/// </param>
/// <param name="StartedAt">When the round began: a <see cref="TimeProvider.GetTimestamp"/> of this node.</param>
public readonly record struct ReadIndex(long Index, long StartedAt);
