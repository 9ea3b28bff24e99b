using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Core.Consistency;

/// <summary>
/// Tracks how stale this node's replica can be, for reads that accept a bounded staleness. Say this node asks the
/// leader for a read index at 10:00:00, and then applies the log up to it. It now has every write that was acknowledged
/// before 10:00:00, so at 10:00:02 it is at most two seconds behind.
/// </summary>
public sealed class Freshness(TimeProvider time)
{
    private const long Never = long.MinValue;

    // The timestamp at which the round of the newest applied read index started.
    private long _startedAt = Never;

    /// <summary>How far this replica is behind the leader at most; null while nothing is known.</summary>
    public TimeSpan? Staleness =>
        Volatile.Read(ref _startedAt) is not Never and var startedAt ? time.GetElapsedTime(startedAt) : null;

    /// <summary>Records a read index that has been applied here.</summary>
    public void Record(ReadIndex applied)
    {
        // An atomic maximum, because concurrent reads may finish in any order.
        for (var seen = Volatile.Read(ref _startedAt); seen < applied.StartedAt; seen = Volatile.Read(ref _startedAt))
        {
            _ = Interlocked.CompareExchange(ref _startedAt, applied.StartedAt, seen);
        }
    }
}
