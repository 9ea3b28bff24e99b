namespace RaftCluster.Node.Consensus.Telemetry;

/// <summary>A thread-safe counter that is never reset.</summary>
public sealed class Tally
{
    private long _count;

    public long Count => Volatile.Read(ref _count);

    /// <summary>Adds to the count.</summary>
    /// <param name="by">How much: at least 0.</param>
    public void Add(long by = 1) => Interlocked.Add(ref _count, by);
}
