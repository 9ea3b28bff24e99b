namespace RaftCluster.Node.Consensus.Transport;

/// <summary>
/// How long each round trip of an attempt to connect to one node may take. It follows what handshakes have taken.
/// </summary>
/// <remarks>
/// A timeout alone does not raise it: after a partition, long attempts that began during it would delay the recovery.
/// Instead, one extra attempt waits for up to <see cref="Longest"/>, and so shows whether the way is only slow.
/// </remarks>
internal sealed class ConnectLimit(TimeSpan usual)
{
    public static readonly TimeSpan Longest = TimeSpan.FromSeconds(15);

    private long _neededTicks;
    private bool _isMeasuring;

    public TimeSpan Value => TimeSpan.FromTicks(Math.Max(usual.Ticks, Volatile.Read(ref _neededTicks)));

    public bool IsRaised => Value > usual;

    /// <summary>Allows twice a handshake's duration. A quick one only halves the limit, as it may be luck.</summary>
    public void RecordHandshake(TimeSpan took) =>
        Volatile.Write(ref _neededTicks, Math.Min(Math.Max(took.Ticks * 2, Value.Ticks / 2), Longest.Ticks));

    /// <summary>Runs the extra attempt, unless one is running.</summary>
    public async Task MeasureAsync(Func<Task> attempt)
    {
        if (!Interlocked.Exchange(ref _isMeasuring, true))
        {
            try
            {
                await attempt();
            }
            finally
            {
                Volatile.Write(ref _isMeasuring, false);
            }
        }
    }
}
