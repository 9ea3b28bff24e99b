namespace RaftCluster.StateMachine;

/// <summary>
/// Estimates the memory that a row needs while a transaction removes it. The overlay, the change record and the index
/// of leases each hold its key.
/// </summary>
public static class RemovalMemory
{
    /// <summary>The bytes for a row that is on no lease.</summary>
    public static long OfRow(long keyLength) => 400 + (5 * WeightOf(keyLength));

    /// <summary>The bytes for a row on a lease, which may end with it.</summary>
    public static long OfLeasedRow(long keyLength) => 1200 + (7 * WeightOf(keyLength));

    /// <summary>The bytes for a row's entries in indexes, given their number and size.</summary>
    public static long OfEntries(TableSize entries) => entries.Rows * OfRow(entries.Bytes / Math.Max(1, entries.Rows));

    /// <summary>A very long key fills a block by itself, so flushes hold it again for their indexes.</summary>
    private static long WeightOf(long keyLength) =>
        keyLength + (2 * Math.Max(0, keyLength - FieldLimits.MaximumKeyLength));
}
