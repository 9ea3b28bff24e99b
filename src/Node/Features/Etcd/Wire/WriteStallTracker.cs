namespace RaftCluster.Node.Features.Etcd.Wire;

/// <summary>
/// Tracks how long a write to a connection has been blocked, to detect a client that has stopped reading.
/// </summary>
internal sealed class WriteStallTracker
{
    // When the current write began, in milliseconds of the system's tick count; 0 while none is running.
    private long _since;

    public void Begin() => Volatile.Write(ref _since, Math.Max(1, Environment.TickCount64));

    public void End() => Volatile.Write(ref _since, 0);

    /// <summary>Whether the current write has been blocked for at least this long.</summary>
    public bool Exceeds(TimeSpan limit) =>
        Volatile.Read(ref _since) is > 0 and var since && Environment.TickCount64 - since >= limit.TotalMilliseconds;
}
