using System.Numerics;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Counts the responses of the replicas in one phase of a request. Its task completes when the quorum is reached, or no
/// more responses are expected. Sets of replicas are bit masks.
/// </summary>
/// <param name="quorum">The quorum that is required.</param>
/// <param name="awaited">
/// The index of a replica that is waited for even when enough others have responded; -1 for none.
/// </param>
internal abstract class Round(Quorum quorum, int awaited = -1) : TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously), ICopyWaiter
{
    // One bit for each replica: a cluster has at most 64 members.
    private ulong _ended;
    private ulong _down;
    private ulong _done;

    /// <summary>The replicas that have succeeded.</summary>
    public ulong Done => Volatile.Read(ref _done);

    /// <summary>The replicas that have failed, or that seem down to a sloppy request.</summary>
    public ulong Away => (Volatile.Read(ref _ended) | Volatile.Read(ref _down)) & ~Done;

    /// <summary>The quorum that is required.</summary>
    protected Quorum Quorum => quorum;

    /// <inheritdoc/>
    public abstract void Take(int copy, CopyAnswer? answer);

    /// <inheritdoc/>
    public virtual void Delay(int copy, bool isDown)
    {
        if (isDown && quorum.IsSloppy)
        {
            Interlocked.Or(ref _down, 1ul << copy);
            Decide();
        }
    }

    /// <summary>Makes a token end the wait. The requests continue.</summary>
    public CancellationTokenRegistration EndWith(CancellationToken cancellation) =>
        Task.IsCompleted ? default : cancellation.UnsafeRegister(static round => ((Round)round!).TrySetResult(), this);

    /// <summary>Counts a replica's response. Each replica must be counted only once.</summary>
    /// <returns>How many have succeeded, including this one; 0 if this one has failed.</returns>
    protected int Count(int copy, bool isDone)
    {
        var done = isDone ? BitOperations.PopCount(Interlocked.Or(ref _done, 1ul << copy)) + 1 : 0;
        var endedBefore = Interlocked.Or(ref _ended, 1ul << copy);
        Invariant.Holds((endedBefore & (1ul << copy)) == 0, "a replica counts once in a quorum");
        Decide();
        return done;
    }

    private void Decide()
    {
        var ended = Volatile.Read(ref _ended);
var done = Done;
        // A sloppy request needs one success before it stops waiting for replicas that seem down, unless the table is
        // placed and so has stand-ins.
        var given = done != 0 || quorum.All.IsPlaced ? ended | Volatile.Read(ref _down) : ended;
        var isFinished = quorum.IsReachedBy(done)
            ? awaited < 0 || (ended & (1ul << awaited)) != 0
            : BitOperations.PopCount(given) == quorum.All.Nodes.Length;
        if (isFinished)
        {
            TrySetResult();
        }
    }
}
