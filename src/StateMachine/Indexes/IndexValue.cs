using System.Buffers.Binary;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine.Indexes;

/// <summary>
/// Encodes a value as bytes that sort as <see cref="JsonValues"/> compares, with null first. No encoding is the
/// beginning of another, so several can follow each other in a key.
/// </summary>
/// <remarks>
/// A long value is shortened to its beginning and a hash, and not rejected: a write that another site has acknowledged
/// must be applied here, whatever this site has indexed.
/// </remarks>
public static class IndexValue
{
    /// <summary>The bytes of a string, and the digits of a number, that decide its place in the order.</summary>
    public const int MaxOrderedLength = 256;

    private const int HashLength = 16;

    private enum Tag : byte
    {
        Null = 1,
        False,
        True,
        Negative,
        Zero,
        Positive,
        Text,
    }

    /// <summary>Bytes that sort after null, and before every other value.</summary>
    public static ReadOnlySpan<byte> AfterNull => [(byte)Tag.False];

    /// <summary>Whether an encoded value is null.</summary>
    public static bool IsNull(ReadOnlySpan<byte> value) => value[0] == (byte)Tag.Null;

    /// <summary>Encodes the operand of a filter.</summary>
    /// <param name="json">A JSON value.</param>
    /// <param name="ordered">The length of the part that sorts: all of it, unless the value was shortened.</param>
    public static byte[] Of(ReadOnlyMemory<byte> json, out int ordered)
    {
        using var parsed = UserJson.TryParse(json);
        var value = Of(parsed?.RootElement ?? default);
        var head = value[0] == (byte)Tag.Text ? 1 : 1 + sizeof(long);
        ordered = value.Length > head + MaxOrderedLength + 1 ? value.Length - HashLength : value.Length;
        return value;
    }

    internal static byte[] Of(JsonElement value) =>
        value.ValueKind switch
        {
            JsonValueKind.False => [(byte)Tag.False],
            JsonValueKind.True => [(byte)Tag.True],
            JsonValueKind.Number => OfNumber(JsonMarshal.GetRawUtf8Value(value)),
            JsonValueKind.String => Join([(byte)Tag.Text], Utf8Of(value)),
            _ => [(byte)Tag.Null],
        };

    private static ReadOnlySpan<byte> Utf8Of(JsonElement text)
    {
        var raw = JsonMarshal.GetRawUtf8Value(text)[1..^1];
        return raw.Contains((byte)'\\') ? Encoding.UTF8.GetBytes(text.GetString()!) : raw;
    }

    private static byte[] OfNumber(ReadOnlySpan<byte> json)
    {
        Invariant.Holds(DecimalText.TryParse(json, out var number), "a number in JSON is one");
        if (number.Sign() == 0)
        {
            return [(byte)Tag.Zero];
        }

        Span<byte> head = stackalloc byte[1 + sizeof(long)];
        head[0] = (byte)(number.Sign() < 0 ? Tag.Negative : Tag.Positive);
        // With its sign bit flipped, a signed number sorts as its bytes do.
        BinaryPrimitives.WriteInt64BigEndian(head[1..], number.Magnitude ^ long.MinValue);
        var value = Join(head, number.SignificantDigits);
        for (var at = 1; number.Sign() < 0 && at < value.Length; at++)
        {
            value[at] = (byte)~value[at];
        }

        return value;
    }

    /// <summary>UTF-8 has no byte 0xFF, so each byte is raised by one, which frees 0 to mark the end.</summary>
    private static byte[] Join(ReadOnlySpan<byte> head, ReadOnlySpan<byte> text)
    {
        byte[] value =
            text.Length <= MaxOrderedLength
                ? [.. head, .. text, 0]
                : [.. head, .. text[..MaxOrderedLength], 1, .. SHA256.HashData(text).AsSpan(0, HashLength)];
        foreach (ref var letter in value.AsSpan(head.Length, Math.Min(text.Length, MaxOrderedLength)))
        {
            letter++;
        }

        return value;
    }
}
