using System.Buffers.Binary;
using System.IO.Hashing;

namespace RaftCluster.StateMachine.Replicas;

/// <summary>
/// Builds and parses storage keys, under which a replica stores the rows of tables without a leader: an 8-byte
/// partition id, followed by the row's key. A table's id is the revision that created it, so a table that is recreated
/// under the same name never gets the old one's rows, even those in flight. A table that all voters store is one
/// partition, whose id is the table's. A placed table, whose rows are spread over the members, has an id for each
/// partition: a marker bit, the table's id, and the partition's number.
/// </summary>
/// <remarks>
/// For example, a table that was created at revision 7 has the partition id 7 if all voters store it. If it is placed,
/// its partition number 3 has the id 2^62 + 7 × 1024 + 3.
/// </remarks>
public static class StorageKeys
{
    /// <summary>The length of the partition id before a row's key.</summary>
    public const int PrefixLength = 8;

    public const int MaxPartitions = 1 << NumberBits;

    /// <summary>A placed table must be created below this revision, so that the ids of its partitions fit.</summary>
    public const long PlacedTableIdLimit = (PlacedBit >> NumberBits) - 1;

    private const int NumberBits = 10;
    private const long PlacedBit = 1L << 62;

    public static byte[] Of(long partition, ReadOnlySpan<byte> key)
    {
        var storageKey = new byte[PrefixLength + key.Length];
        BinaryPrimitives.WriteInt64BigEndian(storageKey, partition);
        key.CopyTo(storageKey.AsSpan(PrefixLength));
        return storageKey;
    }

    public static long TableOf(ReadOnlySpan<byte> storageKey) => TableOf(PartitionOf(storageKey));

    public static long TableOf(long partition) =>
        IsPlaced(partition) ? (partition - PlacedBit) >> NumberBits : partition;

    public static long PartitionOf(ReadOnlySpan<byte> storageKey) => BinaryPrimitives.ReadInt64BigEndian(storageKey);

    /// <summary>The id of a placed table's partition.</summary>
    /// <param name="table">The table's id: the revision that created it.</param>
    /// <param name="number">The partition's number, from 0 on.</param>
    public static long Partition(long table, int number) => PlacedBit + (table << NumberBits) + number;

    public static int NumberOf(long partition) => (int)(partition & (MaxPartitions - 1));

    /// <summary>
    /// The number of the partition that a row key hashes to. The count of partitions must be a power of two.
    /// </summary>
    public static int NumberOf(ReadOnlySpan<byte> key, int partitions) =>
        (int)(XxHash3.HashToUInt64(key) & (ulong)(partitions - 1));

    /// <summary>
    /// The key of a replica's metadata about a placed partition. No other metadata key starts with a zero byte.
    /// </summary>
    public static byte[] MetadataKeyOf(long partition) => [0, .. Of(partition, [])];

    public static bool IsPlaced(long partition) => partition >= PlacedBit;
}
