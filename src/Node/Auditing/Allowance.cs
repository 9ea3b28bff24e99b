using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Auditing;

/// <summary>So many at once, and then one after each pause. For any thread.</summary>
/// <param name="atOnce">How many after a rest.</param>
/// <param name="pause">How long until there is another one.</param>
/// <param name="time">The clock.</param>
internal sealed class Allowance(int atOnce, TimeSpan pause, TimeProvider time)
{
    private readonly TokenBucket _bucket = new(rate: 1, pause, atOnce, time);
    private int _leftOut;

    /// <summary>Takes one.</summary>
    /// <returns>How many there were none for since the last one; null when there is none now.</returns>
    public int? Take()
    {
        if (_bucket.TryTake(1))
        {
            return Interlocked.Exchange(ref _leftOut, 0);
        }

        Interlocked.Increment(ref _leftOut);
        return null;
    }
}
