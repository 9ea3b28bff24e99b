using System.Text.Json;
using System.Text.Unicode;

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// Reads lib0's encoding, which Yjs uses. After the first invalid data, every read returns zero or nothing, so a caller
/// checks <see cref="IsDamaged"/> in its loops and at its end.
/// </summary>
internal ref struct WireReader(ReadOnlySpan<byte> bytes)
{
    /// <summary>The largest integer that JavaScript counts exactly.</summary>
    public const long MaxSafeInteger = (1L << 53) - 1;

    /// <summary>Limits the nesting of values, so that an editor's message can't overflow the stack.</summary>
    private const int MaxDepth = 500;

    private ReadOnlySpan<byte> _rest = bytes;

    public bool IsDamaged { get; private set; }

    /// <summary>Whether all bytes were read, and were valid.</summary>
    public readonly bool IsComplete => !IsDamaged && _rest.IsEmpty;

    public readonly ReadOnlySpan<byte> Rest => _rest;

    /// <summary>Marks the input as damaged unless a condition holds.</summary>
    public void Require(bool holds)
    {
        if (!holds)
        {
            IsDamaged = true;
            _rest = default;
        }
    }

    public byte Byte() => Take(1) is [var one] ? one : (byte)0;

    /// <summary>
    /// Reads an unsigned number of up to 56 bits. Each byte has seven bits of it, the lowest first, and its high bit
    /// says that another byte follows.
    /// </summary>
    /// <param name="maximum">A larger number is damage.</param>
    public long Number(long maximum = MaxSafeInteger)
    {
        var number = 0L;
        for (var shift = 0; shift < 56; shift += 7)
        {
            var next = Byte();
            number |= (long)(next & 0x7f) << shift;
            if (next < 0x80)
            {
                Require(number <= maximum);
                return IsDamaged ? 0 : number;
            }
        }

        Require(false);
        return 0;
    }

    /// <summary>Reads length-prefixed bytes.</summary>
    public ReadOnlySpan<byte> Bytes() => Take(Number());

    /// <summary>Reads length-prefixed UTF-8.</summary>
    public ReadOnlySpan<byte> Text()
    {
        var text = Bytes();
        Require(Utf8.IsValid(text));
        return IsDamaged ? default : text;
    }

    /// <summary>Reads a text that must be JSON.</summary>
    public ReadOnlySpan<byte> Json(bool orUndefined = false)
    {
        var text = Text();
        Require(!IsDamaged && ((orUndefined && text.SequenceEqual("undefined"u8)) || IsJson(text)));
        return text;
    }

    /// <summary>Skips a value of any type.</summary>
    /// <returns>Whether it is an object.</returns>
    public bool SkipValue(int depth = 0)
    {
        Require(depth < MaxDepth);
        var kind = (ValueKind)Byte();
        switch (kind)
        {
            case ValueKind.Undefined or ValueKind.Null or ValueKind.False or ValueKind.True:
                break;
            case ValueKind.Integer:
                // The first byte has the sign and six bits. If its high bit is set, the remaining bits follow as a
                // Number.
                Require(Byte() < 0x80 || Number() <= MaxSafeInteger >> 6);
                break;
            case ValueKind.Float32:
                _ = Take(4);
                break;
            case ValueKind.Float64 or ValueKind.BigInteger:
                _ = Take(8);
                break;
            case ValueKind.Text:
                _ = Text();
                break;
            case ValueKind.Bytes:
                _ = Bytes();
                break;
            case ValueKind.Object or ValueKind.Array:
                for (var left = Number(); left > 0 && !IsDamaged; left--)
                {
                    if (kind == ValueKind.Object)
                    {
                        _ = Text();
                    }

                    _ = SkipValue(depth + 1);
                }

                break;
            default:
                Require(false);
                break;
        }

        return kind == ValueKind.Object;
    }

    /// <summary>Whether a text is exactly one JSON value.</summary>
    private static bool IsJson(ReadOnlySpan<byte> text)
    {
        try
        {
            var json = new Utf8JsonReader(text, new JsonReaderOptions { MaxDepth = MaxDepth });
            return json.Read() && json.TrySkip() && !json.Read();
        }
        catch (JsonException)
        {
            return false;
        }
    }

    private ReadOnlySpan<byte> Take(long length)
    {
        Require(length <= _rest.Length);
        if (IsDamaged)
        {
            return default;
        }

        var taken = _rest[..(int)length];
        _rest = _rest[(int)length..];
        return taken;
    }

    /// <summary>lib0's type tags, which precede each value. They run from 116 to 127.</summary>
    private enum ValueKind : byte
    {
        Bytes = 116,
        Array,
        Object,
        Text,
        True,
        False,
        BigInteger,
        Float64,
        Float32,
        Integer,
        Null,
        Undefined,
    }
}
