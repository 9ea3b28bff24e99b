namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Consecutive rows of a scan that have so many tombstones between them that looking them up is cheaper. Together they
/// can make a gap, although no single move does.
/// </summary>
/// <param name="before">The row before the first tombstone; empty for the scan's bound.</param>
internal sealed class SparseRows(byte[] before)
{
    private int _bytes;

    public byte[] Before => before;

    /// <summary>The rows in the scan's order. The last one ends the gap, and is empty for the scan's bound.</summary>
    public List<byte[]> Keys { get; } = [];

    public long Tombstones { get; private set; }

    /// <summary>Adds a move, unless the rows would be too dense, or leave the gap too little space for inserts.</summary>
    public bool TryAdd(ReadOnlySpan<byte> reached, long tombstones)
    {
        _bytes += GapKeys.SizeOf(reached);
        if (Tombstones + tombstones < (Keys.Count + 1) * GapKeys.StepsPerLookup || _bytes > GapKeys.MaxBytes / 4)
        {
            return false;
        }

        Keys.Add(reached.ToArray());
        Tombstones += tombstones;
        return true;
    }
}
