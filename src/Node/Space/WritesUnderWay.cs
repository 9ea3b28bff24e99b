namespace RaftCluster.Node.Space;

/// <summary>
/// The bytes of rows that writes replace which were taken and are not applied yet. The disk does not show them, and
/// they may share one entry. For any thread.
/// </summary>
internal sealed class WritesUnderWay
{
    /// <summary>So short a write goes on beside long ones.</summary>
    private const long Short = 64 << 10;

    private long _bytes;

    /// <summary>Counts a write, if it fits beside the others.</summary>
    /// <param name="bytes">The bytes that it replaces.</param>
    /// <param name="most">The bytes that may be replaced at once.</param>
    /// <param name="share">Counts until it is disposed.</param>
    public bool TryTake(long bytes, long most, out Share share)
    {
        share = default;
        if (bytes <= Short || bytes > most)
        {
            return bytes <= most;
        }

        // The others count twice: an entry keeps their rows in a file for the writes behind them.
        var others = Interlocked.Add(ref _bytes, bytes) - bytes;
        if (bytes + (2 * others) > most)
        {
            Interlocked.Add(ref _bytes, -bytes);
            return false;
        }

        share = new Share(this, bytes);
        return true;
    }

    /// <summary>One write's bytes; the default has none.</summary>
    internal readonly struct Share(WritesUnderWay? all, long bytes) : IDisposable
    {
        /// <inheritdoc/>
        public void Dispose()
        {
            if (all is not null)
            {
                Interlocked.Add(ref all._bytes, -bytes);
            }
        }
    }
}
