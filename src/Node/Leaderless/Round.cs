using System.Numerics;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Leaderless;

/// <summary>Counts the answers of the copies that one request asks, until enough have come or no more will.</summary>
/// <param name="quorum">The copies to reach.</param>
/// <param name="awaited">A copy that is waited for even when enough others have answered; -1 for none.</param>
internal abstract class Round(Quorum quorum, int awaited = -1) : TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously), ICopyWaiter
{
    // A bit for each copy: a cluster has at most 64 members.
    private ulong _ended;
    private ulong _down;
    private ulong _done;

    /// <summary>The copies that have done what they were asked for.</summary>
    public ulong Done => Volatile.Read(ref _done);

    /// <summary>The copies that have failed, or that seem down to a sloppy request.</summary>
    public ulong Away => (Volatile.Read(ref _ended) | Volatile.Read(ref _down)) & ~Done;

    /// <summary>The copies to reach.</summary>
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

    /// <summary>Has the wait end with a token; the work goes on.</summary>
    public CancellationTokenRegistration EndWith(CancellationToken cancellation) =>
        Task.IsCompleted ? default : cancellation.UnsafeRegister(static round => ((Round)round!).TrySetResult(), this);

    /// <summary>Counts a copy's only answer.</summary>
    /// <returns>How many have done it with this one; 0 when this one has not.</returns>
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
        var (ended, done) = (Volatile.Read(ref _ended), Done);
        // A placed table has stand-ins, so a sloppy request need not wait for a first holder.
        var given = done != 0 || quorum.All.IsPlaced ? ended | Volatile.Read(ref _down) : ended;
        if (quorum.IsReachedBy(done)
            ? awaited < 0 || (ended & (1ul << awaited)) != 0
            : BitOperations.PopCount(given) == quorum.All.Nodes.Length)
        {
            TrySetResult();
        }
    }
}
