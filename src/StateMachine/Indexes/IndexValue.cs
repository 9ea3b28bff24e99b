using System.Buffers.Binary;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine.Indexes;

/// <summary>
/// Encodes a column's value for the key of an index entry. The bytes sort in the order in which
/// <see cref="JsonValues"/> compares the values, with null first. No encoding is a prefix of another, so the values of
/// several columns can be concatenated.
/// </summary>
/// <remarks>
/// <code>
/// null, false, true, 0   tag
/// string                 tag, UTF-8, end mark
/// other number           tag, decimal magnitude (8 bytes), significant digits, end mark
/// </code>
/// A long string or number is cut, and a hash follows its end mark. It can't be rejected instead, because a write that
/// another site has acknowledged must be applied here, whatever this site has indexed.
/// </remarks>
public static class IndexValue
{
    /// <summary>The bytes of a string, and the digits of a number, that decide its place in the order.</summary>
    public const int MaxOrderedLength = 256;

    private const int HashLength = 16;

    // The end marks of a text that is complete, and of one that was cut.
    private const byte EndOfText = 0;
    private const byte EndOfCutText = 1;

    // The first byte of an encoding, which orders values of different kinds.
    private enum Tag : byte
    {
        Null = 1,
        False,
        True,
        Negative,
        Zero,
        Positive,
        Text,
        Array,
        Object,
    }

    /// <summary>Bytes that sort after null, and before every other value.</summary>
    public static ReadOnlySpan<byte> AfterNull => [(byte)Tag.False];

    public static bool IsNull(ReadOnlySpan<byte> value) => value[0] == (byte)Tag.Null;

    /// <summary>Encodes the value that a query's filter compares with, to find the range of entries to scan.</summary>
    /// <param name="ordered">How many of the bytes sort like the value: all but the hash of a cut one.</param>
    public static byte[] Of(ReadOnlyMemory<byte> json, out int ordered)
    {
        using var parsed = UserJson.TryParse(json);
        var value = Of(parsed?.RootElement ?? default);

        // Only a cut value is longer than its head (the tag, and a number's magnitude), the text and the end mark.
        ordered = value.Length > HeadLengthOf(value) + MaxOrderedLength + 1 ? value.Length - HashLength : value.Length;
        return value;
    }

    /// <summary>
    /// Encodes a value for a sorted list, whose order this defines: null and no value, false, true, numbers, strings,
    /// arrays, objects. All arrays are equal, and so are all objects. It differs from an entry's encoding only in that
    /// it is never cut.
    /// </summary>
    /// <param name="json">One valid value without space around it; empty for none.</param>
    public static byte[] ForSort(ReadOnlySpan<byte> json) =>
        json switch
        {
            [(byte)'[', ..] => [(byte)Tag.Array],
            [(byte)'{', ..] => [(byte)Tag.Object],
            _ => OfValid(json, maxLength: int.MaxValue),
        };

    /// <summary>The part of a result of <see cref="ForSort"/> that the value's encoding in an entry has too.</summary>
    public static ReadOnlySpan<byte> OrderedPart(ReadOnlySpan<byte> value) =>
        value[..Math.Min(value.Length, HeadLengthOf(value) + MaxOrderedLength)];

    internal static byte[] Of(JsonElement value) =>
        OfValid(value.ValueKind == JsonValueKind.Undefined ? default : JsonMarshal.GetRawUtf8Value(value));

    /// <param name="json">One valid value without space around it; empty for none.</param>
    /// <param name="maxLength">The length beyond which a string or a number is cut.</param>
    internal static byte[] OfValid(ReadOnlySpan<byte> json, int maxLength = MaxOrderedLength) =>
        json switch
        {
            [(byte)'f', ..] => [(byte)Tag.False],
            [(byte)'t', ..] => [(byte)Tag.True],
            [(byte)'-' or (>= (byte)'0' and <= (byte)'9'), ..] => OfNumber(json, maxLength),
            [(byte)'"', ..] => Join([(byte)Tag.Text], Utf8Of(json), maxLength),
            _ => [(byte)Tag.Null],
        };

    private static int HeadLengthOf(ReadOnlySpan<byte> value) => value[0] == (byte)Tag.Text ? 1 : 1 + sizeof(long);

    private static ReadOnlySpan<byte> Utf8Of(ReadOnlySpan<byte> text)
    {
        if (!text.Contains((byte)'\\'))
        {
            return text[1..^1];
        }

        var reader = new Utf8JsonReader(text);
        reader.Read();
        return Encoding.UTF8.GetBytes(reader.GetString()!);
    }

    private static byte[] OfNumber(ReadOnlySpan<byte> json, int maxLength)
    {
        Expect.That(DecimalText.TryParse(json, out var number), "a JSON number must be a valid decimal");
        if (number.Sign() == 0)
        {
            return [(byte)Tag.Zero];
        }

        Span<byte> head = stackalloc byte[1 + sizeof(long)];
        head[0] = (byte)(number.Sign() < 0 ? Tag.Negative : Tag.Positive);
        // With its sign bit flipped, a signed number sorts as its bytes do.
        BinaryPrimitives.WriteInt64BigEndian(head[1..], number.Magnitude ^ long.MinValue);
        var value = Join(head, number.SignificantDigits, maxLength);

        // Among negative numbers the larger absolute value comes first, so invert all bytes after the tag.
        for (var at = 1; number.Sign() < 0 && at < value.Length; at++)
        {
            value[at] = (byte)~value[at];
        }

        return value;
    }

    /// <summary>
    /// Appends a text and its end mark to a head. Each byte of the text is raised by one, so that 0 can mark the end
    /// even if the text contains U+0000. That can't overflow, because UTF-8 has no byte 0xFF.
    /// </summary>
    private static byte[] Join(ReadOnlySpan<byte> head, ReadOnlySpan<byte> text, int maxLength)
    {
        byte[] value =
            text.Length <= maxLength
                ? [.. head, .. text, EndOfText]
                : [.. head, .. text[..maxLength], EndOfCutText, .. SHA256.HashData(text).AsSpan(0, HashLength)];
        foreach (ref var letter in value.AsSpan(head.Length, Math.Min(text.Length, maxLength)))
        {
            letter++;
        }

        return value;
    }
}
