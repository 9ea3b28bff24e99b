using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Core.Consistency;

/// <summary>The wait that precedes a linearizable read: Raft's read index.</summary>
internal static class ReadBarrier
{
    /// <summary>Confirms the leader, then waits until all that it had committed is applied on this node.</summary>
    /// <returns>The read index; null if no leader was confirmed before the cancellation.</returns>
    /// <exception cref="OperationCanceledException">This node did not catch up before the cancellation.</exception>
    public static ValueTask<ReadIndex?> WaitAsync(IReadIndex consensus, CancellationToken cancellation) =>
        WaitAsync(consensus, cancellation, cancellation);

    /// <summary>The same, with a limit for each of the two steps.</summary>
    public static async ValueTask<ReadIndex?> WaitAsync(
        IReadIndex consensus,
        CancellationToken confirming,
        CancellationToken applying
    )
    {
        if (await consensus.ConfirmLeadershipAsync(confirming) is not { } readIndex)
        {
            return null;
        }

        await consensus.WaitForAppliedAsync(readIndex.Index, applying);
        return readIndex;
    }
}
