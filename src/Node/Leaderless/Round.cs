using System.Numerics;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Leaderless;

/// <summary>The copies that one request must reach.</summary>
/// <param name="All">The nodes that hold a copy.</param>
/// <param name="Needed">How many must answer.</param>
/// <param name="IsSloppy">Whether one is enough when the others seem down.</param>
internal readonly record struct Quorum(CopyHolders All, int Needed, bool IsSloppy)
{
    /// <summary>Whether so many answers will do.</summary>
    public bool IsMetBy(int answers) => answers >= Needed || (IsSloppy && answers > 0);

    /// <summary>Whether a copy's rows count. A newcomer may lack a write that all voters before it have, so it counts only in a majority.</summary>
    public bool Trusts(Completeness completeness) => completeness == Completeness.Complete || (completeness == Completeness.Newcomer && Needed >= All.Majority);
}

/// <summary>Counts the answers of the copies that one request asks, until enough have come or no more will.</summary>
/// <param name="quorum">The copies to reach.</param>
/// <param name="awaited">A copy that is waited for even when enough others have answered; -1 for none.</param>
internal abstract class Round(Quorum quorum, int awaited = -1) : TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously), ICopyWaiter
{
    // A bit for each copy: a cluster has at most 64 members.
    private ulong _ended;
    private ulong _down;
    private int _done;

    /// <summary>How many have done what they were asked for.</summary>
    public int Done => Volatile.Read(ref _done);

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
        var done = isDone ? Interlocked.Increment(ref _done) : 0;
        Interlocked.Or(ref _ended, 1ul << copy);
        Decide();
        return done;
    }

    private void Decide()
    {
        var (ended, done) = (Volatile.Read(ref _ended), Done);
        if (done >= quorum.Needed
            ? awaited < 0 || (ended & (1ul << awaited)) != 0
            : BitOperations.PopCount(ended | (done > 0 ? Volatile.Read(ref _down) : 0)) == quorum.All.Nodes.Length)
        {
            TrySetResult();
        }
    }
}
