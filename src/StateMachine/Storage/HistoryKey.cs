using System.Buffers.Binary;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Encodes the keys of <see cref="Family.History"/>. A key is a group, which all versions of a row share, and the
/// complement of the revision (u64, big-endian), so that newer versions come first. The group is table length:u8,
/// table, the row's key with each 0x00 escaped as 0x00 0xFF, and the terminator 0x00 0x00. The escaping preserves key
/// order, and no group is a prefix of another.
/// </summary>
internal static class HistoryKey
{
    public const int RevisionLength = 8;

    /// <summary>
    /// The maximum length for a row whose key is within <see cref="FieldLimits.MaximumKeyLength"/>, as nearly all are:
    /// the table with its length, the key if every byte is escaped, the terminator, and the revision.
    /// </summary>
    public const int UsualLength =
        1 + FieldLimits.MaximumTableLength + (2 * FieldLimits.MaximumKeyLength) + 2 + RevisionLength;

    /// <summary>The length of a row's history keys, in which each zero takes two bytes.</summary>
    public static int MaxLengthFor(ReadOnlySpan<byte> rowKey) =>
        rowKey.Length + rowKey.Count((byte)0) + 2 + RevisionLength;

    /// <summary>Writes a row's group into a buffer, growing the buffer if necessary.</summary>
    /// <returns>The group's length. The buffer has space for a revision after it.</returns>
    public static int WriteGroup(ref byte[] memory, ReadOnlySpan<byte> rowKey)
    {
        RowKey.EnsureCapacity(ref memory, MaxLengthFor(rowKey));
        return WriteGroup(memory, rowKey);
    }

    /// <summary>Writes a row's group.</summary>
    /// <param name="target">At least <see cref="MaxLengthFor"/> bytes.</param>
    /// <param name="rowKey">The row's key, as <see cref="RowKey"/> writes it.</param>
    /// <returns>Its length.</returns>
    public static int WriteGroup(Span<byte> target, ReadOnlySpan<byte> rowKey)
    {
        var length = WriteBound(target, rowKey);
        target[length++] = 0;
        target[length++] = 0;
        return length;
    }

    /// <summary>
    /// Writes a bound: a row's group without the terminator. It sorts before every version of that row and of all rows
    /// after it.
    /// </summary>
    /// <returns>Its length.</returns>
    public static int WriteBound(Span<byte> target, ReadOnlySpan<byte> rowKey)
    {
        // A row key starts with the table and its length, which are copied unchanged. The rest is escaped.
        var key = RowKey.KeyOf(rowKey);
        var length = rowKey.Length - key.Length;
        rowKey[..length].CopyTo(target);
        while (true)
        {
            var zero = key.IndexOf((byte)0);
            var plain = zero < 0 ? key : key[..zero];
            plain.CopyTo(target[length..]);
            length += plain.Length;
            if (zero < 0)
            {
                return length;
            }

            target[length++] = 0;
            target[length++] = byte.MaxValue;
            key = key[(zero + 1)..];
        }
    }

    /// <summary>The bounds of the history keys of a range of rows.</summary>
    public static (byte[] From, byte[] To) Bounds(ReadOnlySpan<byte> from, ReadOnlySpan<byte> to)
    {
        var bound = new byte[Math.Max(MaxLengthFor(from), MaxLengthFor(to))];
        var lower = bound[..WriteBound(bound, from)];
        return (lower, bound[..WriteBound(bound, to)]);
    }

    /// <summary>Writes the revision after the group.</summary>
    /// <returns>The length of the whole key.</returns>
    public static int WriteRevision(Span<byte> target, int groupLength, long revision)
    {
        BinaryPrimitives.WriteUInt64BigEndian(target[groupLength..], ~(ulong)revision);
        return groupLength + RevisionLength;
    }

    /// <summary>The group of a history key: the key without its revision.</summary>
    public static ReadOnlySpan<byte> GroupOf(ReadOnlySpan<byte> historyKey) => historyKey[..^RevisionLength];

    /// <summary>The revision of the version, or of the tombstone.</summary>
    public static long RevisionOf(ReadOnlySpan<byte> historyKey) =>
        (long)~BinaryPrimitives.ReadUInt64BigEndian(historyKey[^RevisionLength..]);

    /// <summary>Turns a group back into the row's key, without its table.</summary>
    /// <param name="target">At least as long as the group.</param>
    /// <param name="group">What <see cref="WriteGroup(Span{byte}, ReadOnlySpan{byte})"/> wrote.</param>
    /// <returns>The key's length.</returns>
    public static int ReadKey(Span<byte> target, ReadOnlySpan<byte> group)
    {
        // Leave out the length byte, the table and the terminator.
        var escaped = group[(1 + group[0])..^2];
        var length = 0;
        while (true)
        {
            var zero = escaped.IndexOf((byte)0);
            var plain = zero < 0 ? escaped : escaped[..(zero + 1)];
            plain.CopyTo(target[length..]);
            length += plain.Length;
            if (zero < 0)
            {
                return length;
            }

            // The zero was copied. Skip it and the 0xFF that escapes it.
            escaped = escaped[(zero + 2)..];
        }
    }
}
