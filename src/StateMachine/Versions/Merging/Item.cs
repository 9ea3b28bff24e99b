using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Text;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>
/// One element of a set column, or one member of a map column, in a row that is merged column by column. It has the
/// stamps (time and writer) of the concurrent writes that added it, and exists while one of them is left. It stays in
/// the form in which it is stored, because a write or a merge passes most items of a large row on unchanged.
/// <code>
/// item = length:u32, text, count:u16, (time:i64, origin:u64, length:u32, JSON) × count
/// </code>
/// </summary>
/// <param name="source">An array that has the item, which must be valid.</param>
/// <param name="start">The item's offset in it.</param>
internal readonly struct Item(byte[] source, int start, int length)
{
    /// <summary>No stored item is shorter, because each has a write.</summary>
    public const int MinLength = LengthBytes + CountBytes + StampBytes + LengthBytes;

    private const int LengthBytes = sizeof(uint);
    private const int CountBytes = sizeof(ushort);
    private const int StampBytes = 2 * sizeof(long);

    public static ImmutableSortedDictionary<Stamp, ReadOnlyMemory<byte>> NoWrites =>
        ImmutableSortedDictionary<Stamp, ReadOnlyMemory<byte>>.Empty;

    /// <summary>The stored form.</summary>
    public ReadOnlySpan<byte> Bytes => new(source, start, length);

    /// <summary>The element, or the member's name, as JSON in UTF-8.</summary>
    public ReadOnlySpan<byte> Utf8Text => new(source, start + LengthBytes, LengthAt(0));

    /// <summary>The same as a string.</summary>
    public string Text => Encoding.UTF8.GetString(Utf8Text);

    /// <summary>Whether it has writes. An item without any stands for its removal, and is never stored.</summary>
    public bool HasWrites => StartOfWrites < length;

    /// <summary>Its writes, the latest last, each with the member's value, which is empty for an element.</summary>
    public IEnumerable<KeyValuePair<Stamp, ReadOnlyMemory<byte>>> Writes
    {
        get
        {
            for (var at = StartOfWrites; at < length; at = EndOfWrite(at))
            {
                yield return WriteAt(at);
            }
        }
    }

    /// <summary>The latest write, whose value reads show.</summary>
    public KeyValuePair<Stamp, ReadOnlyMemory<byte>> LastWrite
    {
        get
        {
            var at = StartOfWrites;
            while (EndOfWrite(at) is var next && next < length)
            {
                at = next;
            }

            return WriteAt(at);
        }
    }

    private int StartOfWrites => LengthBytes + LengthAt(0) + CountBytes;

    public static Item Of(string text, ImmutableSortedDictionary<Stamp, ReadOnlyMemory<byte>> writes)
    {
        var writer = new ByteWriter();
        writer.LongBytes(Encoding.UTF8.GetBytes(text));
        writer.U16(writes.Count, "an item must not have more writes than the limit of origins per row");
        foreach (var (stamp, value) in writes)
        {
            writer.I64(stamp.Time);
            writer.I64((long)stamp.Origin);
            writer.LongBytes(value.Span);
        }

        var bytes = writer.End();
        return new Item(bytes, start: 0, bytes.Length);
    }

    /// <summary>Advances the reader past an item, and returns its text.</summary>
    /// <exception cref="ExpectationException">The item is damaged.</exception>
    public static ReadOnlySpan<byte> Validate(scoped ref SpanReader reader)
    {
        var text = reader.Utf8Slice(reader.U32("item"), "item");
        var count = reader.U16("write count");
        reader.Require(count > 0, "an item has no write");
        Stamp previous = default;
        for (var at = 0; at < count; at++)
        {
            var stamp = Stamp.At(reader.I64("time"), (ulong)reader.I64("origin"));
            reader.Require(at == 0 || stamp > previous, "writes are out of order");
            _ = reader.Slice(reader.U32("value"), "value");
            previous = stamp;
        }

        return text;
    }

    public static void Skip(ref SpanReader reader)
    {
        _ = reader.Slice(reader.U32("item"), "item");
        for (var left = reader.U16("write count"); left > 0; left--)
        {
            _ = reader.Slice(StampBytes, "stamp");
            _ = reader.Slice(reader.U32("value"), "value");
        }
    }

    /// <summary>Orders the texts of two items, as an ordinal comparison of strings does.</summary>
    public static int Compare(ReadOnlySpan<byte> text, ReadOnlySpan<byte> otherText)
    {
        var at = text.CommonPrefixLength(otherText);
        if (at == text.Length || at == otherText.Length)
        {
            return text.Length.CompareTo(otherText.Length);
        }

        // UTF-16 and UTF-8 have the same order, except among the characters from U+E000 on, which start with 0xEE.
        return text[at] >= 0xEE && otherText[at] >= 0xEE
            ? string.CompareOrdinal(Encoding.UTF8.GetString(text), Encoding.UTF8.GetString(otherText))
            : text[at].CompareTo(otherText[at]);
    }

    private int LengthAt(int offset) => BinaryPrimitives.ReadInt32LittleEndian(Bytes[offset..]);

    private int EndOfWrite(int offset) => offset + StampBytes + LengthBytes + LengthAt(offset + StampBytes);

    private KeyValuePair<Stamp, ReadOnlyMemory<byte>> WriteAt(int offset)
    {
        var time = BinaryPrimitives.ReadInt64LittleEndian(Bytes[offset..]);
        var origin = BinaryPrimitives.ReadUInt64LittleEndian(Bytes[(offset + sizeof(long))..]);
        var value = source.AsMemory(start + offset + StampBytes + LengthBytes, LengthAt(offset + StampBytes));
        return new(Stamp.At(time, origin), value);
    }
}
