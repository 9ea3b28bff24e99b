using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Consistency;

/// <summary>
/// The newest read index that this node has applied. Every write acknowledged before its round
/// began is here, so the time since then is an upper bound of how far behind this copy is.
/// </summary>
public sealed class Freshness(TimeProvider time)
{
    private const long Never = long.MinValue;

    private long _begunAt = Never;

    /// <summary>How far behind the leader this copy is at most; null while nothing is known.</summary>
    public TimeSpan? Staleness => Volatile.Read(ref _begunAt) is not Never and var begunAt ? time.GetElapsedTime(begunAt) : null;

    /// <summary>Notes a read index that has been applied here.</summary>
    public void Note(ReadIndex applied)
    {
        for (var seen = Volatile.Read(ref _begunAt); seen < applied.BegunAt; seen = Volatile.Read(ref _begunAt))
        {
            _ = Interlocked.CompareExchange(ref _begunAt, applied.BegunAt, seen);
        }
    }
}
