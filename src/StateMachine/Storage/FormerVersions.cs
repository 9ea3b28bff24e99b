using System.Buffers.Binary;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// The rules of <see cref="Family.Former"/>, the RocksDB column family that stores a superseded version under the
/// revision that replaced it. Its keys only increase, so inserts are fast and RocksDB seldom merges its files. A reader
/// finds such a version by stepping back from a newer one: if the current version was written at revision 20, the
/// previous one is stored under 20. Other superseded versions are in <see cref="Family.History"/>, which is ordered by
/// row.
/// </summary>
internal static class FormerVersions
{
    /// <summary>
    /// One in this many versions goes to <see cref="Family.History"/>, which bounds the steps that a reader needs.
    /// </summary>
    public const int Stride = 8;

    /// <summary>Longer rows go to <see cref="Family.History"/> too, because each step reads a whole record.</summary>
    public const int MaxRowLength = 32 << 10;

    /// <summary>
    /// Whether a replaced version belongs in this family. It does only if the next version directly continues the same
    /// row, because a reader must be able to step back from there. So the last version before a delete never does.
    /// </summary>
    /// <param name="before">The version that is replaced.</param>
    /// <param name="after">The version that replaces it.</param>
    /// <param name="length">The length of the first one's key and value.</param>
    public static bool Accepts(in RowMetadata before, in RowMetadata after, int length) =>
        before.Exists
        && after.Created == before.Created
        && after.Version == before.Version + 1
        && before.Version % Stride != 0
        && length <= MaxRowLength;

    /// <summary>
    /// Writes a key into a reusable buffer, which grows as needed: the replacing revision:u64 (big-endian), then the
    /// row's key.
    /// </summary>
    public static ReadOnlySpan<byte> KeyOf(scoped ref byte[] memory, long replacedAt, scoped ReadOnlySpan<byte> rowKey)
    {
        RowKey.EnsureCapacity(ref memory, sizeof(long) + rowKey.Length);
        BinaryPrimitives.WriteInt64BigEndian(memory, replacedAt);
        rowKey.CopyTo(memory.AsSpan(sizeof(long)));
        return memory.AsSpan(0, sizeof(long) + rowKey.Length);
    }
}
