using System.Numerics;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Counts the responses of the replicas in one phase of a request. Its task completes when the quorum is reached, or no
/// more responses are expected. <see cref="ReadRound"/> and <see cref="WriteRound"/> derive from it. Sets of replicas
/// are bit masks. A sloppy request is one that makes do with fewer replicas if the others seem down.
/// </summary>
/// <remarks>
/// Only a write with w=1 has a required replica: the local one. Otherwise a faster replica could acknowledge the write,
/// and a following read with r=1 on this node would miss it.
/// </remarks>
/// <param name="requiredReplica">
/// The index of a replica that is waited for even when enough others have responded, or <see cref="NoReplica"/>.
/// </param>
internal abstract class QuorumRound(Quorum quorum, int requiredReplica = QuorumRound.NoReplica)
    : TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously),
        IReplicaWaiter
{
    public const int NoReplica = -1;

    // Each mask has one bit for each replica, by its index: a cluster has at most 64 members. A replica has finished
    // once it has succeeded or failed. One that seems down has not finished yet.
    private ulong _finished;
    private ulong _down;
    private ulong _succeeded;

    public ulong Succeeded => Volatile.Read(ref _succeeded);

    /// <summary>The replicas that have failed, or that seem down to a sloppy request.</summary>
    public ulong Unreachable => (Volatile.Read(ref _finished) | Volatile.Read(ref _down)) & ~Succeeded;

    protected Quorum Quorum => quorum;

    /// <summary>The replica's <c>ReplicaQueue</c> calls this once, on any thread; null if no response comes.</summary>
    public abstract void OnResponse(int replicaIndex, ReplicaResponse? response);

    /// <summary>
    /// Reports that a replica is slow, or seems down. Only a sloppy request, or one with <c>SkipsDown</c>, stops
    /// waiting for one that seems down. Its response may still come.
    /// </summary>
    public virtual void OnDelay(int replicaIndex, bool isDown)
    {
        if (isDown && (quorum.IsSloppy || quorum.SkipsDown))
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
    /// <returns>
    /// How many have succeeded, including this one; 0 if this one has failed. Each positive number is returned only
    /// once, so a caller can act exactly once when it reaches a threshold.
    /// </returns>
    protected int Count(int replicaIndex, bool isSuccess)
    {
        var succeeded = 0;
        if (isSuccess)
        {
            var succeededBefore = Interlocked.Or(ref _succeeded, 1ul << replicaIndex);
            succeeded = BitOperations.PopCount(succeededBefore) + 1;
        }

        // The success is recorded first, so that no other thread sees this replica as finished but failed.
        var finishedBefore = Interlocked.Or(ref _finished, 1ul << replicaIndex);
        Invariant.Holds((finishedBefore & (1ul << replicaIndex)) == 0, "a replica counts once in a quorum");
        CompleteIfFinished();
        return succeeded;
    }

    /// <summary>
    /// Completes the task if the quorum is reached and the required replica has responded, or if no replica is left
    /// to wait for.
    /// </summary>
    private void CompleteIfFinished()
    {
        var finished = Volatile.Read(ref _finished);
        var succeeded = Succeeded;
        var isComplete = quorum.IsReachedBy(succeeded)
            ? !IsWaitingForRequiredReplica(finished)
            : IsNoneLeftToWaitFor(finished, succeeded);
        if (isComplete)
        {
            TrySetResult();
        }
    }

    private bool IsWaitingForRequiredReplica(ulong finished) =>
        requiredReplica != NoReplica && (finished & (1ul << requiredReplica)) == 0;

    /// <summary>Whether each replica has finished, or seems down to a sloppy request that can do without it.</summary>
    private bool IsNoneLeftToWaitFor(ulong finished, ulong succeeded)
    {
        // A sloppy request can do without the replicas that seem down if another one has succeeded. If only some
        // members store the table (IsPlaced), it can also turn to the other members. Otherwise those replicas are its
        // last chance, so it waits for them.
        var maySkipDownReplicas = succeeded != 0 || quorum.ReplicaSet.IsPlaced;
        var finishedOrSkipped = maySkipDownReplicas ? finished | Volatile.Read(ref _down) : finished;
        return BitOperations.PopCount(finishedOrSkipped) == quorum.ReplicaSet.Nodes.Length;
    }
}
