using RaftCluster.StateMachine;

namespace RaftCluster.Node.Space;

/// <summary>
/// The bytes of rows that writes replace which were taken and are not applied yet. The disk does not show them, and
/// they may share one entry. For any thread.
/// </summary>
internal sealed class WritesUnderWay
{
    /// <summary>So short a write goes on beside long ones.</summary>
    private const long Short = 16 << 10;

    /// <summary>What these writes add to rows, by the hash of the key. Rows that collide only count for more.</summary>
    private readonly long[] _added = new long[4096];

    private long _bytes;

    /// <summary>Counts a write, if it fits beside the others.</summary>
    /// <param name="bytes">The bytes that it replaces of the rows as they are stored.</param>
    /// <param name="edits">What it does to single rows.</param>
    /// <param name="most">The bytes that may be replaced at once.</param>
    /// <param name="share">Counts until it is disposed.</param>
    public bool TryTake(long bytes, List<RowGrowth> edits, long most, out Share share)
    {
        // A row is written anew with what earlier writes add to it, and a merged one twice.
        bytes += edits.Where(static edit => edit.Rewrites).Sum(edit => 4 * Interlocked.Read(ref AddedTo(edit)));
        var others = Count(bytes, edits, sign: 1) - bytes;

        // The others count twice: an entry keeps their rows in a file for the writes behind them.
        var fits = bytes + (bytes > Short ? 2 * others : 0) <= most;
        share = fits ? new Share(this, bytes, edits) : default;
        if (!fits)
        {
            _ = Count(bytes, edits, sign: -1);
        }

        return fits;
    }

    private long Count(long bytes, List<RowGrowth> edits, int sign)
    {
        edits.ForEach(edit => Interlocked.Add(ref AddedTo(edit), sign * edit.Added));
        return Interlocked.Add(ref _bytes, sign * bytes);
    }

    private ref long AddedTo(RowGrowth edit) => ref _added[edit.KeyHash % (ulong)_added.Length];

    /// <summary>One write's bytes; the default has none.</summary>
    internal readonly struct Share(WritesUnderWay? all, long bytes, List<RowGrowth> edits) : IDisposable
    {
        /// <inheritdoc/>
        public void Dispose() => _ = all?.Count(bytes, edits, sign: -1);
    }
}
