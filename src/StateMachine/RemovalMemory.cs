namespace RaftCluster.StateMachine;

/// <summary>
/// Estimates the memory that a row needs while a transaction removes it. The overlay, the change record and the index
/// of leases each hold its key. So an estimate is a fixed number of bytes for their objects, plus several copies of the
/// key. A node uses it to reject a removal that would not fit into memory.
/// </summary>
public static class RemovalMemory
{
    /// <summary>The bytes for a row that is on no lease.</summary>
    public static long OfRow(long keyLength) => 400 + (5 * WeightOf(keyLength));

    /// <summary>The bytes for a row on a lease, which may end with it.</summary>
    public static long OfLeasedRow(long keyLength) => 1200 + (7 * WeightOf(keyLength));

    /// <summary>The bytes for a row's entries in indexes, given their number and size.</summary>
    public static long OfEntries(TableSize entries) => entries.Rows * OfRow(entries.Bytes / Math.Max(1, entries.Rows));

    /// <summary>
    /// The length that counts for a key. Its bytes beyond the usual maximum count three times: such a key fills a
    /// RocksDB block by itself, so a flush copies it into the file's index too.
    /// </summary>
    private static long WeightOf(long keyLength) =>
        keyLength + (2 * Math.Max(0, keyLength - FieldLimits.MaximumKeyLength));
}
