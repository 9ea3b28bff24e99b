using System.Text;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// A key of the family <see cref="Family.Rows"/>: table length:u8, table, key (raw, to the end). The length in front
/// keeps tables apart; within a table the order is that of the keys' bytes.
/// </summary>
internal static class RowKey
{
    /// <summary>
    /// The maximum length for a row whose key is within <see cref="FieldLimits.MaximumKeyLength"/>, as nearly all are.
    /// </summary>
    public const int UsualLength = 1 + FieldLimits.MaximumTableLength + FieldLimits.MaximumKeyLength;

    /// <summary>The maximum length of a table's key prefix.</summary>
    public const int MaximumPrefixLength = 1 + FieldLimits.MaximumTableLength;

    /// <summary>Writes the prefix that all keys of a table share.</summary>
    /// <returns>Its length.</returns>
    public static int WritePrefix(Span<byte> target, string table)
    {
        var length = Encoding.UTF8.GetByteCount(table);
        Expect.That(length is >= 1 and <= FieldLimits.MaximumTableLength, "a table's name must be within its limits");
        target[0] = (byte)length;
        Encoding.UTF8.GetBytes(table, target[1..]);
        return 1 + length;
    }

    /// <summary>Writes the prefix that all keys of a table share.</summary>
    /// <returns>Its length.</returns>
    public static int WritePrefix(Span<byte> target, ReadOnlySpan<byte> table)
    {
        target[0] = (byte)table.Length;
        table.CopyTo(target[1..]);
        return 1 + table.Length;
    }

    /// <summary>Writes a row key.</summary>
    /// <returns>Its length.</returns>
    public static int Write(Span<byte> target, ReadOnlySpan<byte> table, ReadOnlySpan<byte> key)
    {
        var prefix = WritePrefix(target, table);
        key.CopyTo(target[prefix..]);
        return prefix + key.Length;
    }

    /// <summary>Writes a row key into a buffer, growing the buffer if necessary.</summary>
    /// <returns>Its length.</returns>
    public static int Write(ref byte[] buffer, ReadOnlySpan<byte> table, ReadOnlySpan<byte> key)
    {
        EnsureCapacity(ref buffer, 1 + table.Length + key.Length);
        return Write(buffer, table, key);
    }

    /// <summary>Grows a buffer if it is too short, preserving its content.</summary>
    public static void EnsureCapacity(ref byte[] buffer, int length)
    {
        if (buffer.Length < length)
        {
            Array.Resize(ref buffer, length);
        }
    }

    /// <summary>The inclusive start and the exclusive end of a range, as row keys.</summary>
    public static (byte[] From, byte[] To) Range(ReadOnlySpan<byte> table, KeyRange range)
    {
        byte[] from = [(byte)table.Length, .. table, .. range.Start.Span];
        byte[] to = [(byte)table.Length, .. table, .. range.End.Span];
        // An empty end means no bound, so the range ends after the table's last key.
        if (range.End.IsEmpty)
        {
            MakeSuccessor(to);
        }

        return (from, to);
    }

    /// <summary>Turns a table's prefix into the first key after all of its keys.</summary>
    public static void MakeSuccessor(Span<byte> prefix)
    {
        Expect.That(prefix[^1] < byte.MaxValue, "a UTF-8 prefix must not end in 0xFF");
        prefix[^1]++;
    }

    public static ReadOnlySpan<byte> TableOf(ReadOnlySpan<byte> rowKey) => rowKey.Slice(1, rowKey[0]);

    /// <summary>The key without its table.</summary>
    public static ReadOnlySpan<byte> KeyOf(ReadOnlySpan<byte> rowKey) => rowKey[(1 + rowKey[0])..];
}
