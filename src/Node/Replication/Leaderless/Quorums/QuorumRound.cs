using System.Numerics;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Counts the responses of the replicas in one phase of a request. Its task completes when the quorum is reached, or no
/// more responses are expected. Sets of replicas are bit masks.
/// </summary>
/// <remarks>
/// Only a write with w=1 has an awaited replica: the local one. Otherwise a faster replica could acknowledge the write,
/// and a following read with r=1 on this node would miss it.
/// </remarks>
/// <param name="quorum">The quorum that is required.</param>
/// <param name="awaited">
/// The index of a replica that is waited for even when enough others have responded; -1 for none.
/// </param>
internal abstract class QuorumRound(Quorum quorum, int awaited = -1)
    : TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously),
        IReplicaWaiter
{
    // One bit for each replica: a cluster has at most 64 members.
    private ulong _finished;
    private ulong _down;
    private ulong _succeeded;

    /// <summary>The replicas that have succeeded.</summary>
    public ulong Succeeded => Volatile.Read(ref _succeeded);

    /// <summary>The replicas that have failed, or that seem down to a sloppy request.</summary>
    public ulong Unreachable => (Volatile.Read(ref _finished) | Volatile.Read(ref _down)) & ~Succeeded;

    /// <summary>The quorum that is required.</summary>
    protected Quorum Quorum => quorum;

    /// <inheritdoc/>
    public abstract void OnResponse(int replicaIndex, ReplicaResponse? response);

    /// <inheritdoc/>
    public virtual void OnDelay(int replicaIndex, bool isDown)
    {
        if (isDown && quorum.IsSloppy)
        {
            Interlocked.Or(ref _down, 1ul << replicaIndex);
            CompleteIfFinished();
        }
    }

    /// <summary>Makes a token's cancellation complete this round's task early. The requests continue.</summary>
    public CancellationTokenRegistration CompleteOnCancellation(CancellationToken cancellation) =>
        Task.IsCompleted
            ? default
            : cancellation.UnsafeRegister(static round => ((QuorumRound)round!).TrySetResult(), this);

    /// <summary>Counts a replica's response. Each replica must be counted only once.</summary>
    /// <returns>How many have succeeded, including this one; 0 if this one has failed.</returns>
    protected int Count(int replicaIndex, bool isSuccess)
    {
        var succeeded = 0;
        if (isSuccess)
        {
            var succeededBefore = Interlocked.Or(ref _succeeded, 1ul << replicaIndex);
            succeeded = BitOperations.PopCount(succeededBefore) + 1;
        }

        var endedBefore = Interlocked.Or(ref _finished, 1ul << replicaIndex);
        Invariant.Holds((endedBefore & (1ul << replicaIndex)) == 0, "a replica counts once in a quorum");
        CompleteIfFinished();
        return succeeded;
    }

    /// <summary>
    /// Completes the task if the quorum is reached and the awaited replica has responded, or if no replica is left to
    /// wait for.
    /// </summary>
    private void CompleteIfFinished()
    {
        var ended = Volatile.Read(ref _finished);
        var succeeded = Succeeded;
        // notAwaited is the mask of the replicas from which no response is expected any more. It has nothing to do with
        // the parameter "awaited". It has those that have finished, and for a sloppy request also those that seem down.
        // But a sloppy request keeps waiting for the latter until it has one success, unless the table is placed and
        // can turn to stand-ins instead.
        var notAwaited = succeeded != 0 || quorum.ReplicaSet.IsPlaced ? ended | Volatile.Read(ref _down) : ended;
        var isFinished = quorum.IsReachedBy(succeeded)
            ? awaited < 0 || (ended & (1ul << awaited)) != 0
            : BitOperations.PopCount(notAwaited) == quorum.ReplicaSet.Nodes.Length;
        if (isFinished)
        {
            TrySetResult();
        }
    }
}
