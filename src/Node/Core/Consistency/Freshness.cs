using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Core.Consistency;

/// <summary>
/// Tracks how stale this node's replica can be, for bounded reads. It records when the round of the newest applied read
/// index started. Every write acknowledged before that is here, so the time since then is an upper bound.
/// </summary>
public sealed class Freshness(TimeProvider time)
{
    private const long Never = long.MinValue;

    private long _startedAt = Never;

    /// <summary>How far this replica is behind the leader at most; null while nothing is known.</summary>
    public TimeSpan? Staleness =>
        Volatile.Read(ref _startedAt) is not Never and var startedAt ? time.GetElapsedTime(startedAt) : null;

    /// <summary>Records a read index that has been applied here.</summary>
    public void Record(ReadIndex applied)
    {
        for (var seen = Volatile.Read(ref _startedAt); seen < applied.StartedAt; seen = Volatile.Read(ref _startedAt))
        {
            _ = Interlocked.CompareExchange(ref _startedAt, applied.StartedAt, seen);
        }
    }
}
